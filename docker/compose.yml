# The lab: two data centres and a witness. Each data centre has two nodes and a mail host. Routing,
# probes and the mode auto are on, and HAProxy is in front.
#
#   docker/build                                  the images, once
#   docker-compose -f docker/compose.yml up -d    returns when `docker/ctl status` says OK
#
# Ports at 127.0.0.1: 7480 is the console, 1143 is IMAP, and 2501 and 2502 are the MX of Beijing and
# of Shanghai. An empty LAB_CONSOLE, LAB_IMAP, LAB_MX_BEIJING or LAB_MX_SHANGHAI lets Docker choose
# the port. The users are anna and boris @beijing.example, and chen and dong @shanghai.example.
# Their password is `secret`.
#
# Each site has a network that leads nowhere. It reaches another site only through a link proxy,
# which docker/link cuts or slows. Inside its own site the name sh1 is the node; in the other sites
# it is the proxy that leads there. Only the operator and HAProxy stand in several sites.
#
# A container that is down has no name in Docker's DNS, which then asks a server that it cannot
# reach. dns_opt keeps that short. docker-compose 1.29 and docker compose 2 both read this file.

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

x-mail-host: &mail-host
  image: mailquorum-lab:${MAILQUORUM_TAG:-local}
  user: "0:0"
  # These two let it mount its own cgroup, for mailguard. It then gives up SYS_ADMIN.
  cap_add: [SYS_ADMIN]
  security_opt: ["apparmor=unconfined"]
  # As systemd does. With the kernel's 10, a Postfix that logs to a file can deadlock.
  sysctls: {net.unix.max_dgram_qlen: 512}
  tmpfs: ["/run:mode=0755"]
  stop_grace_period: 10s
  restart: unless-stopped
  dns_opt: *dns
  depends_on:
    setup-shards: {condition: service_completed_successfully}

x-operator: &operator
  image: mailquorum-lab:${MAILQUORUM_TAG:-local}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  networks: [beijing, shanghai, witness]
  volumes: ["conf-operator:/etc/mailquorum"]
  stop_grace_period: 0s
  dns_opt: *dns
  depends_on:
    bootstrap: {condition: service_completed_successfully}

services:
  # Makes the certificates and the configuration of each machine, once.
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
      - conf-console:/conf/console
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
  mail-beijing:
    <<: *mail-host
    command: [lab-mail-host, beijing, shanghai]
    hostname: mx.beijing.example
    networks: [beijing]
    volumes: ["conf-mail-beijing:/etc/mailquorum:ro", "disk-beijing:/var"]

  # ---- shanghai ----
  sh1:
    <<: *node
    networks: {shanghai: {aliases: [sh1.node]}}
    volumes: ["conf-sh1:/etc/mailquorum:ro", "data-sh1:/var/lib/mailquorum"]
  sh2:
    <<: *node
    networks: {shanghai: {aliases: [sh2.node]}}
    volumes: ["conf-sh2:/etc/mailquorum:ro", "data-sh2:/var/lib/mailquorum"]
  mail-shanghai:
    <<: *mail-host
    command: [lab-mail-host, shanghai, beijing]
    hostname: mx.shanghai.example
    networks: [shanghai]
    volumes: ["conf-mail-shanghai:/etc/mailquorum:ro", "disk-shanghai:/var"]

  # ---- the third place ----
  wit1:
    <<: *node
    networks: {witness: {aliases: [wit1.node]}}
    volumes: ["conf-wit1:/etc/mailquorum:ro", "data-wit1:/var/lib/mailquorum"]

  # ---- the only ways between them ----
  link-beijing-shanghai:
    <<: *link
    command: [lab-link, beijing, shanghai]
    networks:
      beijing: {aliases: [beijing-to-shanghai, sh1, sh2]}
      shanghai: {aliases: [shanghai-to-beijing, bj1, bj2]}
    sysctls: {net.ipv4.ip_unprivileged_port_start: 0}
  link-beijing-witness:
    <<: *link
    command: [lab-link, beijing, witness]
    networks:
      beijing: {aliases: [beijing-to-witness, wit1]}
      witness: {aliases: [witness-to-beijing, bj1, bj2]}
  link-shanghai-witness:
    <<: *link
    command: [lab-link, shanghai, witness]
    networks:
      shanghai: {aliases: [shanghai-to-witness, wit1]}
      witness: {aliases: [witness-to-shanghai, sh1, sh2]}

  # ---- the administrator, who reaches each node directly ----
  operator:
    <<: *operator
    command: [sleep, infinity]
    restart: unless-stopped
  setup-shards:
    <<: *operator
    command: [lab-setup, shards]
  setup-failover:
    <<: *operator
    command: [lab-setup, failover]
    depends_on: [mail-beijing, mail-shanghai]

  # ---- the one address for clients. It must not start in the mode observe ----
  # The console listens on loopback here, and HAProxy leads to it.
  front:
    image: mailquorum-lab:${MAILQUORUM_TAG:-local}
    command: [sh, -c, "clusterctl --config /etc/mailquorum/console.conf serve &
                       exec haproxy -db -f /usr/local/etc/haproxy.cfg"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    networks: [outside, beijing, shanghai, witness]
    volumes: ["conf-console:/etc/mailquorum:ro"]
    ports:
      - 127.0.0.1:${LAB_CONSOLE-7480}:7481
      - 127.0.0.1:${LAB_IMAP-1143}:1143
      - 127.0.0.1:${LAB_MX_BEIJING-2501}:2501
      - 127.0.0.1:${LAB_MX_SHANGHAI-2502}:2502
    # Docker would ask the name server of this machine for a mail host that is down.
    dns: [127.0.0.1]
    stop_grace_period: 0s
    restart: unless-stopped
    depends_on:
      setup-failover: {condition: service_completed_successfully}

networks:
  beijing: {internal: true}
  shanghai: {internal: true}
  witness: {internal: true}
  outside: {}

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
  conf-console: {}
  data-bj1: {}
  data-bj2: {}
  data-sh1: {}
  data-sh2: {}
  data-wit1: {}
  disk-beijing: {}
  disk-shanghai: {}
