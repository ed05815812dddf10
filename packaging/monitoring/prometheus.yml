# Prometheus configuration for the cluster described in docs/deploy.md, which uses TLS and
# authentication.
#
#   prometheus --config.file=prometheus.yml
#
# Put three files in the same directory as this one: vegadb-rules.yml, the cluster's ca.crt, and
# prometheus.password, which contains the password of the prometheus user. That user needs only the
# +info permission.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - vegadb-rules.yml

scrape_configs:
  - job_name: vegadb
    # For nodes without admin-tls, remove these two lines.
    scheme: https
    tls_config: {ca_file: ca.crt}
    # For nodes without users, remove this line.
    basic_auth: {username: prometheus, password_file: prometheus.password}
    static_configs:
      # The nodes' admin addresses. A host name must be in the node's certificate and in admin-hosts.
      - targets: ["10.0.0.1:8343", "10.0.0.2:8343", "10.0.0.3:8343"]
