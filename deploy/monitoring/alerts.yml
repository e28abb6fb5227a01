# Each job whose name begins with `steadfast` is one cluster.
groups:
  - name: steadfast-availability
    rules:
      - alert: SteadfastMajorityLost
        expr: max by (job) (steadfast_has_majority) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} reaches a majority. The cluster serves nothing."
      - alert: SteadfastNoLeader
        expr: max by (job) (steadfast_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has no leader. The cluster serves nothing."
      - alert: SteadfastNoMetrics
        expr: max by (job) (up{job=~"steadfast.*"}) == 0 or absent(up{job=~"steadfast.*"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus scrapes no node. The cluster is down, or the scrape's key or CA is wrong."
      - alert: SteadfastNodeDown
        expr: up{job=~"steadfast.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
      - alert: SteadfastVoterUnreachable
        expr: max by (job) (steadfast_voters - steadfast_reachable_voters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A voter of {{ $labels.job }} is dead or cut off. The next failure may stop the cluster."
      - alert: SteadfastNodeNotReady
        expr: steadfast_ready == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} serves no calls, or has not caught up."
      - alert: SteadfastLeaderChangesOften
        expr: max by (job) (increase(steadfast_leader_changes_total[15m])) > 6
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The leader of {{ $labels.job }} changes often. Check disks, CPU limits and round trips."

  - name: steadfast-storage
    rules:
      - alert: SteadfastDiskLow
        expr: steadfast_disk_low == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full. The node refuses new work."
      - alert: SteadfastDiskFills
        expr: >-
          predict_linear(steadfast_disk_free_bytes[4h], 4 * 3600) < 0
          and steadfast_disk_free_bytes / steadfast_disk_size_bytes < 0.4
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within four hours."
      - alert: SteadfastMergeLacksRoom
        expr: steadfast_merge_lacking_bytes > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value | humanize1024 }}B to merge its files. Enlarge the disk."
      - alert: SteadfastDiskSlow
        expr: histogram_quantile(0.99, rate(steadfast_log_fsync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One in a hundred syncs of {{ $labels.instance }} takes more than half a second."
      - alert: SteadfastStatesDiffer
        expr: max by (job) (steadfast_states_differ) > 0
        labels: { severity: critical }
        annotations:
          summary: "The nodes of {{ $labels.job }} hold different states."
      - alert: SteadfastFilesHealed
        expr: time() - steadfast_last_healing_timestamp_seconds < 86400 and steadfast_last_healing_timestamp_seconds > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has healed damaged files. Check its disk."
      # A restart clears the time of the last backup, so the rule looks back. A new cluster gets two days.
      - alert: SteadfastBackupMissing
        expr: >-
          max by (job) (steadfast_build_info offset 2d)
          unless time() - max by (job) (max_over_time(steadfast_last_backup_timestamp_seconds[2d])) < 2 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "No node of {{ $labels.job }} has sent a backup for two days."
      - alert: SteadfastPackBacklog
        expr: max by (job) (steadfast_pack_backlog_age_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Closed runs of {{ $labels.job }} wait for the object store. Workflows go on, but the disks fill."
      - alert: SteadfastObjectLost
        expr: increase(steadfast_object_losses_total[15m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "A read of {{ $labels.instance }} met a damaged or missing object. Its log names the object."

  # Each job whose name begins with `follow-steadfast` is one `steadfast backup --follow`.
  - name: steadfast-follower
    rules:
      - alert: SteadfastFollowerBehind
        expr: steadfast_follow_age_seconds > 30
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup {{ $labels.job }} lacks the last {{ $value | humanizeDuration }}. Read its log."
      - alert: SteadfastFollowerDown
        expr: up{job=~"follow-steadfast.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup {{ $labels.job }} does not run, or Prometheus cannot scrape it."
      - alert: SteadfastFollowerLacksBackup
        expr: steadfast_follow_restorable == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The newest log of {{ $labels.job }} cannot be restored, because no backup has finished."
      # A restart clears the time of the last gap, so the rule looks back.
      - alert: SteadfastFollowerGap
        expr: time() - max by (job) (max_over_time(steadfast_follow_last_gap_timestamp_seconds[1d]) > 0) < 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has a gap. `steadfast verify-backup` lists the times that can be restored."

  - name: steadfast-work
    rules:
      - alert: SteadfastPanic
        expr: increase(steadfast_panics_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} met a bug. Please report the line of its log."
      - alert: SteadfastExecutionsQuarantined
        expr: max by (job) (steadfast_quarantined_executions) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} executions of {{ $labels.job }} met a bug and wait for their release."
      - alert: SteadfastCallsFail
        expr: >-
          sum by (job) (rate(service_errors{job=~"steadfast.*"}[5m]))
          / sum by (job) (rate(service_requests{job=~"steadfast.*"}[5m])) > 0.01
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.job }} fail by the server's fault."
      - alert: SteadfastOverloaded
        expr: rate(steadfast_overloaded_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses work because too much is in progress."
      - alert: SteadfastTimersLate
        expr: steadfast_due_lag_microseconds > 5e6 and steadfast_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last timer of {{ $labels.job }} fired more than five seconds late."
      - alert: SteadfastBacklogOld
        expr: max by (job, namespace, taskqueue, task_type) (approximate_backlog_age_seconds{job=~"steadfast.*"}) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Tasks of {{ $labels.taskqueue }} in {{ $labels.namespace }} wait more than five minutes. Check its workers."
      - alert: SteadfastConnectionsNearLimit
        expr: steadfast_connections / steadfast_connections_limit > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.port }} port of {{ $labels.instance }} nears its limit. Raise the limit of open files."

  - name: steadfast-access
    rules:
      - alert: SteadfastCertificateExpires
        expr: steadfast_certificate_expires_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.use }} certificate of {{ $labels.instance }} expires within 14 days."
      - alert: SteadfastApiKeyExpires
        expr: min by (job) (steadfast_api_key_expires_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "An API key of {{ $labels.job }} expires within 7 days. Replace it, then revoke it."
      - alert: SteadfastReloadFails
        expr: steadfast_reload_errors > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read {{ $labels.file }} again, and keeps the old contents."
