# Mailquorum's images, of Debian 13. docker/build makes them:
#
#   node   mailquorumd (also for a witness), clusterctl, mq-replay and mailfeed. No root
#   lab    for all other containers of docker/compose.yml: also mailguard, Dovecot, Postfix,
#          HAProxy and the link proxy
#
# BASE         any Debian 13. docker/build gives that of docker/base-image.sh
# APT_MIRROR   http://HOST/debian; default: the mirror of the base
# PREBUILT     a directory of the context with programs that were compiled before
ARG BASE=debian:13-slim

FROM ${BASE} AS base
ARG APT_MIRROR=
ENV DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
RUN [ -z "$APT_MIRROR" ] || { rm -f /etc/apt/sources.list.d/* && echo "deb $APT_MIRROR trixie main" >/etc/apt/sources.list; }

FROM base AS runtime
RUN apt-get update -qq && \
    apt-get install -y -qq --no-install-recommends libinih1 libjansson4 liblmdb0 libprotobuf-c1 libraft0 libssl3t64 libuv1t64 \
        libxxhash0 libzstd1 zlib1g libevent-extra-2.1-7t64 libevent-openssl-2.1-7t64 libspf2-2t64 && \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/* && \
    install -d -o 65532 -g 65532 -m 700 /var/lib/mailquorum /run/mailquorum

FROM runtime AS servers
RUN apt-get update -qq && \
    apt-get install -y -qq --no-install-recommends dovecot-core dovecot-imapd dovecot-lmtpd \
        haproxy mount openssl postfix && \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/* /etc/dovecot/conf.d && \
    useradd --system --uid 5000 --user-group --shell /usr/sbin/nologin vmail && \
    useradd --system --user-group --groups postdrop --shell /usr/sbin/nologin mailfeed && \
    install -d -o mailfeed -g mailfeed -m 700 /var/lib/mailfeed && \
    install -d -o vmail -g vmail -m 700 /var/vmail && \
    postconf -F '*/*/chroot = n' && postfix check

FROM base AS build
ARG PREBUILT=
WORKDIR /src
COPY tools/install-deps.sh tools/
RUN [ -n "$PREBUILT" ] || tools/install-deps.sh build
COPY . .
RUN [ -n "$PREBUILT" ] || { cmake --preset release && \
        cmake --build --preset release --target mailquorumd mailfeed mailguard clusterctl \
            mq-replay linkproxy; }
RUN cd "${PREBUILT:-build/release}" && \
    install -D -t /out/bin bin/mailquorumd bin/mailfeed bin/clusterctl bin/mq-replay && \
    install -D -t /out/lab bin/mailguard linkproxy && \
    if command -v strip >/dev/null; then strip --strip-debug /out/*/*; fi
ARG TAG=local
LABEL mailquorum.tag=$TAG

FROM runtime AS node
COPY --from=build /out/bin/ /usr/bin/
ARG TAG=local
LABEL mailquorum.tag=$TAG
USER 65532:65532
EXPOSE 7400
# Healthy: the node answers, hears a majority, and finds nothing red in the cluster (0, 10). No restart brings back a majority that is away: where something
# restarts what is unhealthy, let it not do so with a node.
HEALTHCHECK --interval=30s --timeout=10s --start-period=30s \
    CMD clusterctl --node unix:/run/mailquorum/sock status --local --exit-when-healthy -q --timeout 4s >/dev/null; case $? in 0|10) ;; *) exit 1 ;; esac
CMD ["mailquorumd", "--config", "/etc/mailquorum/mailquorumd.conf"]

FROM servers AS lab
COPY --from=build /out/bin/ /out/lab/ /usr/bin/
COPY docker/lab/ /usr/local/bin/
COPY docker/etc/ /usr/local/etc/
ARG TAG=local
LABEL mailquorum.tag=$TAG
USER 65532:65532
