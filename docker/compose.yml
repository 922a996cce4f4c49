# The lab: two data centres of two nodes each, a witness elsewhere, real mail in both data centres.
#
#   docker/build                                          the images, once
#   docker-compose -f docker/compose.yml up -d            docker/ctl status
#
# Three networks, one a site, none of which leads anywhere: a site reaches another only through the link proxy between them (10 ms each
# way), which docker/link cuts, slows and makes one-way while everything runs. Inside its own site the name sh1 is the node; in the other
# sites it is the proxy that leads there. Only the operator stands in all three.
# A container that is down has no name in Docker's DNS, which then asks where nobody answers: dns_opt keeps that short.
# Written for docker-compose 1.29 and docker compose 2 alike.

x-node: &node
  image: mailquorum-node:${MAILQUORUM_TAG:-local}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: ["/run/mailquorum:uid=65532,gid=65532,mode=0700"]
  stop_grace_period: 30s
  restart: unless-stopped
  dns_opt: &dns ["timeout:1", "attempts:1"]
  depends_on:
    bootstrap: {condition: service_completed_successfully}

x-link: &link
  image: mailquorum-lab:${MAILQUORUM_TAG:-local}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: ["/run/mailquorum:uid=65532,gid=65532,mode=0700"]
  stop_grace_period: 0s
  restart: unless-stopped
  dns_opt: *dns

x-mail: &mail
  image: mailquorum-host:${MAILQUORUM_TAG:-local}
  stop_grace_period: 10s
  restart: unless-stopped
  dns_opt: *dns

services:
  # Bootstraps the cluster, once: certificates, bootstrap file and configurations, each machine's into its own volume.
  bootstrap:
    image: mailquorum-lab:${MAILQUORUM_TAG:-local}
    command: [lab-bootstrap]
    user: "0:0"
    network_mode: none
    read_only: true
    tmpfs: [/tmp]
    volumes:
      - ./topology.ini:/topology.ini:ro
      - conf-bj1:/conf/bj1
      - conf-bj2:/conf/bj2
      - conf-sh1:/conf/sh1
      - conf-sh2:/conf/sh2
      - conf-wit1:/conf/wit1
      - conf-mail-beijing:/conf/mail-beijing
      - conf-mail-shanghai:/conf/mail-shanghai
      - conf-operator:/conf/operator
      - ca:/conf/ca

  # ---- beijing ----
  bj1:
    <<: *node
    networks: {beijing: {aliases: [bj1.node]}}
    volumes: ["conf-bj1:/etc/mailquorum:ro", "data-bj1:/var/lib/mailquorum"]
  bj2:
    <<: *node
    networks: {beijing: {aliases: [bj2.node]}}
    volumes: ["conf-bj2:/etc/mailquorum:ro", "data-bj2:/var/lib/mailquorum"]
  dovecot-beijing:
    <<: *mail
    command: [/usr/local/lib/mailquorum/run, dovecot, beijing]
    networks: [beijing]
    volumes: ["mail-beijing:/srv/mail", "dovecot-beijing:/run/dovecot"]
  postfix-beijing:
    <<: *mail
    command: [/usr/local/lib/mailquorum/run, postfix, beijing]
    networks: [beijing]
    volumes: ["queue-beijing:/var/spool/postfix"]
  feed-beijing:
    <<: *mail
    command: [/usr/local/lib/mailquorum/run, feed, beijing]
    networks: [beijing]
    volumes:
      - conf-mail-beijing:/etc/mailquorum:ro
      - feed-beijing:/var/lib/mailfeed
      - mail-beijing:/srv/mail
      - dovecot-beijing:/run/dovecot
      - queue-beijing:/var/spool/postfix
    depends_on:
      bootstrap: {condition: service_completed_successfully}

  # ---- shanghai ----
  sh1:
    <<: *node
    networks: {shanghai: {aliases: [sh1.node]}}
    volumes: ["conf-sh1:/etc/mailquorum:ro", "data-sh1:/var/lib/mailquorum"]
  sh2:
    <<: *node
    networks: {shanghai: {aliases: [sh2.node]}}
    volumes: ["conf-sh2:/etc/mailquorum:ro", "data-sh2:/var/lib/mailquorum"]
  dovecot-shanghai:
    <<: *mail
    command: [/usr/local/lib/mailquorum/run, dovecot, shanghai]
    networks: [shanghai]
    volumes: ["mail-shanghai:/srv/mail", "dovecot-shanghai:/run/dovecot"]
  postfix-shanghai:
    <<: *mail
    command: [/usr/local/lib/mailquorum/run, postfix, shanghai]
    networks: [shanghai]
    volumes: ["queue-shanghai:/var/spool/postfix"]
  feed-shanghai:
    <<: *mail
    command: [/usr/local/lib/mailquorum/run, feed, shanghai]
    networks: [shanghai]
    volumes:
      - conf-mail-shanghai:/etc/mailquorum:ro
      - feed-shanghai:/var/lib/mailfeed
      - mail-shanghai:/srv/mail
      - dovecot-shanghai:/run/dovecot
      - queue-shanghai:/var/spool/postfix
    depends_on:
      bootstrap: {condition: service_completed_successfully}

  # ---- the third place ----
  wit1:
    <<: *node
    networks: {witness: {aliases: [wit1.node]}}
    volumes: ["conf-wit1:/etc/mailquorum:ro", "data-wit1:/var/lib/mailquorum"]

  # ---- the only ways between them ----
  link-beijing-shanghai:
    <<: *link
    command: [lab-link, "bj1=7401", "bj2=7402", "sh1=7403", "sh2=7404"]
    networks: {beijing: {aliases: [sh1, sh2]}, shanghai: {aliases: [bj1, bj2]}}
  link-beijing-witness:
    <<: *link
    command: [lab-link, "bj1=7401", "bj2=7402", "wit1=7405"]
    networks: {beijing: {aliases: [wit1]}, witness: {aliases: [bj1, bj2]}}
  link-shanghai-witness:
    <<: *link
    command: [lab-link, "sh1=7403", "sh2=7404", "wit1=7405"]
    networks: {shanghai: {aliases: [wit1]}, witness: {aliases: [sh1, sh2]}}

  # The administrator, who reaches every node by itself, as over a network of their own.
  operator:
    image: mailquorum-lab:${MAILQUORUM_TAG:-local}
    command: [lab-operator]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    tmpfs: [/tmp]
    networks: [beijing, shanghai, witness]
    volumes: ["conf-operator:/etc/mailquorum:ro"]
    stop_grace_period: 2s
    restart: unless-stopped
    dns_opt: *dns
    depends_on:
      bootstrap: {condition: service_completed_successfully}

networks:
  beijing: {internal: true}
  shanghai: {internal: true}
  witness: {internal: true}

volumes:
  ca: {}
  conf-bj1: {}
  conf-bj2: {}
  conf-sh1: {}
  conf-sh2: {}
  conf-wit1: {}
  conf-mail-beijing: {}
  conf-mail-shanghai: {}
  conf-operator: {}
  data-bj1: {}
  data-bj2: {}
  data-sh1: {}
  data-sh2: {}
  data-wit1: {}
  mail-beijing: {}
  mail-shanghai: {}
  dovecot-beijing: {}
  dovecot-shanghai: {}
  feed-beijing: {}
  feed-shanghai: {}
  queue-beijing: {}
  queue-shanghai: {}
