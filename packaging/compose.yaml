# One node of VegaDB. Applications reach it at 127.0.0.1:6379, or at vega:6379 from other services.
#
#   docker compose -f packaging/compose.yaml up --detach --wait
#   docker compose -f packaging/compose.yaml exec vega redis-cli
#
# It has no password. Set one before you publish the port beyond this machine.
name: vegadb

services:
  vega:
    image: vegadb
    build: ..
    # Redis's flags work here, and so do those of docs/configuration.md:
    # command: --requirepass secret --maxmemory 1gb
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data:/data"]
    restart: unless-stopped
    stop_grace_period: 20s # longer than shutdown-timeout

volumes:
  data:
