# Runs a three-node cluster, which retains every acknowledged write if one node fails. Applications
# can connect to any node as if it were a single Redis server. From the host, use 127.0.0.1 with
# port 6379, 6380 or 6381. From other services, use vega1:6379, vega2:6379 or vega3:6379.
#
# The Go client and vega-client connect to every node. From the host, give them all three addresses:
#
#   vega-client --addr 127.0.0.1:6379,127.0.0.1:6380,127.0.0.1:6381 cluster status
#
# To start and test the cluster:
#
#   docker compose -f packaging/compose-cluster.yaml up --detach --wait
#   docker compose -f packaging/compose-cluster.yaml exec vega1 vega-client cluster status --wait
#   docker compose -f packaging/compose-cluster.yaml kill vega1    # the other two keep serving
#
# No password is set, so set one before you publish a port outside this machine. Because all three
# nodes run on one machine, this file is suitable only for development and testing. See
# docs/deploy.md for a production cluster.
name: vegadb-cluster

x-node: &node
  image: vegadb
  pull_policy: never # the "secret" service builds the image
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
  # The nodes authenticate each other with a shared secret. This service generates the secret the
  # first time it runs, and then exits.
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
