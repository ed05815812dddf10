# Run by `make test-packaging`: promtool test rules vegadb-rules-test.yml
#
# Each check that only Prometheus evaluates has a group here, in which its alert fires and clears.
# The other rules all have the same form, so one of them is tested.
rule_files: [vegadb-rules.yml]
evaluation_interval: 1m

tests:
  # A node restarts in minute 10. No alert may fire.
  - name: healthy
    interval: 1m
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '1x9 0 1x109'}
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="daily"}', values: '0x120'}
      - {series: 'vegadb_health{job="vegadb", instance="b", check="node-down", server="a"}', values: '_x10 1 1 stale'}
      - {series: 'vegadb_health{job="vegadb", instance="b", check="memory-full"}', values: '0x120'}
    promql_expr_test:
      - {eval_time: 2h, expr: 'count_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: []}

  - name: node-down
    interval: 1m
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '1x20'}
      - {series: 'vegadb_health{job="vegadb", instance="a", check="node-down", server="db3"}', values: '1x9 stale'}
      - {series: 'vegadb_health{job="vegadb", instance="b", check="node-down", server="db3"}', values: '1x9 stale'}
    promql_expr_test:
      - {eval_time: 8m, expr: 'count by (alertname, server) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="VegaDBNodeDown", server="db3"}', value: 1}]}
      - {eval_time: 12m, expr: 'ALERTS', exp_samples: []}

  - name: scrape-failing
    interval: 1m
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '0x4 1x5'}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="VegaDBScrapeFailing"}', value: 1}]}
      - {eval_time: 7m, expr: 'ALERTS', exp_samples: []}

  - name: no-targets
    interval: 1m
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '_x5 1x5'}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="VegaDBScrapeFailing"}', value: 1}]}
      - {eval_time: 7m, expr: 'ALERTS', exp_samples: []}

  - name: backup-old
    interval: 1m
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '1x20'}
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="daily"}', values: '-108000x9 600x5'}
    promql_expr_test:
      - {eval_time: 5m, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="VegaDBBackupOld"}', value: 1}]}
      - {eval_time: 12m, expr: 'ALERTS', exp_samples: []}

  # The first backup succeeds after 32 hours.
  - name: backup-never-succeeded
    interval: 5m
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '1x400'}
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="daily"}', values: '_x384 115200x16'}
    promql_expr_test:
      - {eval_time: 29h, expr: 'ALERTS', exp_samples: []}
      - {eval_time: 31h, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="VegaDBBackupOld"}', value: 1}]}
      - {eval_time: 33h, expr: 'ALERTS', exp_samples: []}

  # The chart's job last succeeded after two hours. The other CronJob is not VegaDB's.
  - name: backup-of-the-chart
    interval: 5m
    input_series:
      - {series: 'up{job="vegadb", namespace="shop", pod="vega-0"}', values: '1x400'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="shop", cronjob="vega-backup"}', values: '_x24 7200x376'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="shop", cronjob="mail-backup"}', values: '0x400'}
    promql_expr_test:
      - {eval_time: 31h, expr: 'ALERTS', exp_samples: []}
      - {eval_time: 33h, expr: 'count by (alertname) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="VegaDBBackupOld"}', value: 1}]}
