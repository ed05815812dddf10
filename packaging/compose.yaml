# Runs a single VegaDB node. Connect to 127.0.0.1:6379 from the host, or to vega:6379 from other
# services.
#
#   docker compose -f packaging/compose.yaml up --detach --wait
#   docker compose -f packaging/compose.yaml exec vega redis-cli
#
# No password is set, so set one before you publish the port outside this machine.
name: vegadb

services:
  vega:
    image: vegadb
    build: ..
    # You can pass Redis's flags as well as the flags in docs/configuration.md, for example:
    # command: --requirepass secret --maxmemory 1gb
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data:/data"]
    restart: unless-stopped
    stop_grace_period: 20s # longer than shutdown-timeout

volumes:
  data:
