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

  - interval: 1h
    input_series:
      - { series: 'steadfast_follow_age_seconds{job="idle"}', values: 0.5x30 }
      - { series: 'steadfast_follow_restorable{job="idle"}', values: 0 1x29 }
      - { series: 'steadfast_follow_last_gap_timestamp_seconds{job="idle"}', values: 0x30 }
      # Its store was down for two hours, the backup after the gap took two more, and it restarted.
      - { series: 'steadfast_follow_age_seconds{job="cut"}', values: 1 3600 7200 1x27 }
      - { series: 'steadfast_follow_restorable{job="cut"}', values: 1 1 1 0 0 1x25 }
      - { series: 'steadfast_follow_last_gap_timestamp_seconds{job="cut"}', values: 0 0 0 10800 10800 0x25 }
    promql_expr_test:
      - expr: &follower count by (alertname, job) (ALERTS{alertname=~"SteadfastFollower.*", alertstate="firing"})
        eval_time: 2h
        exp_samples: [{ labels: '{alertname="SteadfastFollowerBehind", job="cut"}', value: 1 }]
      - expr: *follower
        eval_time: 4h
        exp_samples:
          - { labels: '{alertname="SteadfastFollowerLacksBackup", job="cut"}', value: 1 }
          - { labels: '{alertname="SteadfastFollowerGap", job="cut"}', value: 1 }
      - expr: *follower
        eval_time: 26h
        exp_samples: [{ labels: '{alertname="SteadfastFollowerGap", job="cut"}', value: 1 }]
      - { expr: *follower, eval_time: 28h, exp_samples: [] }

  - interval: 10m
    input_series:
      - { series: 'steadfast_pack_backlog_age_seconds{job="slow"}', values: 0+600x12 0x6 }
      - { series: 'steadfast_pack_backlog_age_seconds{job="well"}', values: 600x18 }
      - { series: 'steadfast_object_losses_total{job="slow"}', values: 0x11 1x7 }
      - { series: 'steadfast_object_losses_total{job="well"}', values: 0x18 }
    promql_expr_test:
      - expr: &store count by (alertname, job) (ALERTS{alertname=~".*(PackBacklog|ObjectLost)", alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="SteadfastPackBacklog", job="slow"}', value: 1 }
          - { labels: '{alertname="SteadfastObjectLost", job="slow"}', value: 1 }
      - { expr: *store, eval_time: 3h, exp_samples: [] }
