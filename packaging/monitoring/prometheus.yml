# Prometheus watches the nodes of a VegaDB cluster. Put the rules file beside this one.
#
#   prometheus --config.file=prometheus.yml
#
# The targets are the nodes' admin addresses (--admin-addr). A node that runs with a users file asks for
# a password there too: add basic_auth with a user who may run INFO.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - vegadb-rules.yml

scrape_configs:
  - job_name: vegadb
    static_configs:
      - targets: ["127.0.0.1:8343"]
