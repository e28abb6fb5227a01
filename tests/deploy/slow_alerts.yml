# For `promtool test rules`: the alerts that need days to fire.
rule_files:
  - ../../deploy/monitoring/alerts.yml
evaluation_interval: 1h

tests:
  - interval: 1h
    input_series:
      - { series: 'steadfast_build_info{job="never"}', values: 1x72 }
      - { series: 'steadfast_build_info{job="stopped"}', values: 1x72 }
      - { series: 'steadfast_last_backup_timestamp_seconds{job="stopped"}', values: 0x72 }
      # This cluster made a backup after 40 hours, and restarted.
      - { series: 'steadfast_build_info{job="restarted"}', values: 1x72 }
      - { series: 'steadfast_last_backup_timestamp_seconds{job="restarted"}', values: _x40 144000 stale }
    promql_expr_test:
      - { expr: 'ALERTS{alertname="SteadfastBackupMissing"}', eval_time: 47h, exp_samples: [] }
      - expr: count by (job) (ALERTS{alertname="SteadfastBackupMissing", alertstate="firing"})
        eval_time: 60h
        exp_samples:
          - { labels: '{job="never"}', value: 1 }
          - { labels: '{job="stopped"}', value: 1 }

  - interval: 1h
    input_series:
      # They expire after 15 and 8 days.
      - { series: 'steadfast_certificate_expires_timestamp_seconds{use="peer"}', values: 1296000x48 }
      - { series: steadfast_api_key_expires_timestamp_seconds, values: 691200x48 }
    promql_expr_test:
      - { expr: 'ALERTS{alertname=~".*Expires"}', eval_time: 23h, exp_samples: [] }
      - expr: count(ALERTS{alertname=~".*Expires", alertstate="firing"})
        eval_time: 27h
        exp_samples: [{ labels: "{}", value: 2 }]
