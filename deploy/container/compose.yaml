# Three regions on one machine, one node each. See docs/reference/installation.md#compose.
#   make dist && docker compose --file deploy/container/compose.yaml up --build --detach
name: atoll

x-container: &container
  image: atoll:0.2.0
  # `setup` builds the image if it is missing, or with --build. Never take one of this name from a registry.
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  command: [node, --config, /var/lib/atoll/config/node.yaml]
  depends_on:
    setup: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 30s
  sysctls: [net.ipv4.tcp_slow_start_after_idle=0]
  ulimits:
    nofile: 65536
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:7480/readyz"]
    interval: 5s
    timeout: 10s
    start_period: 2m

services:
  # Creates the CA and the nodes' directories at the first start, and then exits.
  setup:
    <<: *container
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    # New volumes belong to root.
    user: "0:0"
    cap_add: [CHOWN, DAC_OVERRIDE]
    network_mode: none
    entrypoint: [/bin/sh, /setup.sh]
    command: [us-east-1, eu-central-1, ap-northeast-1]
    volumes:
      - ./setup.sh:/setup.sh:ro
      - authority:/volumes/authority
      - client:/volumes/client
      - us-east-1:/volumes/us-east-1
      - eu-central-1:/volumes/eu-central-1
      - ap-northeast-1:/volumes/ap-northeast-1

  us-east-1:
    <<: *node
    volumes: ["us-east-1:/var/lib/atoll"]
    ports: ["127.0.0.1:7443:7443", "127.0.0.1:7490:7490"]

  eu-central-1:
    <<: *node
    volumes: ["eu-central-1:/var/lib/atoll"]
    ports: ["127.0.0.1:7444:7443", "127.0.0.1:7491:7490"]

  ap-northeast-1:
    <<: *node
    volumes: ["ap-northeast-1:/var/lib/atoll"]
    ports: ["127.0.0.1:7445:7443", "127.0.0.1:7492:7490"]

  # The command line, with the admin token: docker compose run --rm cli status
  cli:
    <<: *container
    profiles: [cli]
    command: [status]
    depends_on:
      us-east-1: {condition: service_healthy}
    environment:
      ATOLL_ENDPOINT: https://us-east-1:7443
      ATOLL_CA_FILE: /client/ca.pem
      ATOLL_TOKEN_FILE: /client/admin-token
    volumes: ["client:/client:ro"]

volumes:
  authority:
  client:
  us-east-1:
  eu-central-1:
  ap-northeast-1:
