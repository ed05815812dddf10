# A cluster of three nodes, which keeps every acknowledged write when one of them fails. Applications can use any node as
# if it were a single Redis server: 127.0.0.1:6379, 6380 or 6381, or vega1:6379 and so on from other services.
#
#   docker compose -f packaging/compose-cluster.yaml up --detach --wait
#   docker compose -f packaging/compose-cluster.yaml exec vega1 vega-client cluster status --wait
#   docker compose -f packaging/compose-cluster.yaml kill vega1    # the other two go on
#
# Clients need no password. Set one before you publish a port beyond this machine. All three nodes share one machine, so
# this is for development and tests; docs/deploy.md describes a cluster for production.
name: vegadb-cluster

x-node: &node
  image: vegadb
  pull_policy: never # the service "secret" builds it
  depends_on:
    secret: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 20s # longer than shutdown-timeout
  environment:
    VEGA_PEER_ADDR: 0.0.0.0:8344
    VEGA_JOIN: vega1:8344,vega2:8344,vega3:8344
    VEGA_CLUSTER_SECRET_FILE: /secret/cluster.secret
    # VEGA_REQUIREPASS: secret

services:
  # The nodes authenticate each other with a shared secret. This service generates it at the first start, and exits.
  secret:
    image: vegadb
    build: ..
    command:
      - sh
      - -ec
      - |
        cd /secret
        test -s cluster.secret || (umask 077 && openssl rand -hex 32 > cluster.secret)
        chown redis: cluster.secret
    volumes: ["secret:/secret"]
    healthcheck: {disable: true}

  vega1:
    <<: *node
    hostname: vega1
    command: --advertise-addr vega1:6379 --advertise-peer-addr vega1:8344
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data1:/data", "secret:/secret:ro"]

  vega2:
    <<: *node
    hostname: vega2
    command: --advertise-addr vega2:6379 --advertise-peer-addr vega2:8344
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["data2:/data", "secret:/secret:ro"]

  vega3:
    <<: *node
    hostname: vega3
    command: --advertise-addr vega3:6379 --advertise-peer-addr vega3:8344
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["data3:/data", "secret:/secret:ro"]

volumes:
  secret:
  data1:
  data2:
  data3:
