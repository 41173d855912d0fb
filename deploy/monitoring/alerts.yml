# Prometheus alerting rules for Atoll. docs/guides/monitor.md says what to do about each alert.
# Rules that combine nodes group by `job`, so give each cluster its own job.
groups:
  - name: atoll
    rules:
      - alert: AtollScrapeFailing
        expr: up{job=~"atoll.*"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."

      - alert: AtollClusterUnreachable
        expr: max by (job) (up{job=~"atoll.*"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape any node of {{ $labels.job }}."

      - alert: AtollQuorumLost
        expr: min by (job, kind) (atoll_groups_without_quorum) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} Raft groups of kind {{ $labels.kind }} have lost their majority."

      - alert: AtollContentUnreachable
        expr: max by (job, filesystem) (atoll_content_at_risk{state=~"unreachable|lost"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No reachable node has some of the content of {{ $labels.filesystem }}."

      - alert: AtollNoLeader
        expr: atoll_replicas_leaderless > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} replicas of kind {{ $labels.kind }} on {{ $labels.instance }} have no leader."

      - alert: AtollGroupsDegraded
        expr: min by (job, kind) (atoll_groups_degraded) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} Raft groups of kind {{ $labels.kind }} have a voter down."

      - alert: AtollMemberDown
        expr: avg by (job, peer_name) (atoll_member_alive) <= 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.peer_name }} is down or cut off."

      - alert: AtollNodeRestarting
        expr: resets(atoll_uptime_seconds[30m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes."

      - alert: AtollReplicaHalted
        expr: atoll_groups_halted > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} have halted."

      - alert: AtollReplicationLagging
        expr: max by (job, region) (atoll_replication_lag_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Region {{ $labels.region }} is {{ $value | humanizeDuration }} behind."

      - alert: AtollLogLagging
        expr: sum by (job, peer_name) (atoll_replication_lag_entries) > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.peer_name }} is {{ $value }} log entries behind."

      - alert: AtollDiskSpaceLow
        expr: atoll_disk_free_bytes / atoll_disk_size_bytes < 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk free."

      - alert: AtollDiskFull
        expr: atoll_disk_free_bytes == 0 or atoll_disk_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses writes because its disk is full."

      - alert: AtollDiskUnresponsive
        expr: atoll_storage_metrics_stale == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} does not respond."

      - alert: AtollDiskStalled
        expr: atoll_partial_fault{kind="stalled_disk"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is stalled."

      - alert: AtollDiskSlow
        expr: atoll_partial_fault{kind="slow_disk"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is much slower than those of other nodes."

      - alert: AtollClockWrong
        expr: atoll_partial_fault{kind="wrong_clock"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from those of other nodes."

      - alert: AtollLinkFlapping
        expr: atoll_partial_fault{kind="flapping_link"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps losing its connection to {{ $labels.peer }}."

      - alert: AtollLinkCut
        expr: atoll_partial_fault{kind="cut_link"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot connect to the live node {{ $labels.peer }}."

      - alert: AtollChunksQuarantined
        expr: atoll_chunks_quarantined > 0
        for: 60m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} corrupt chunks on {{ $labels.instance }} have not been repaired."

      - alert: AtollCertificateExpiring
        expr: atoll_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 30 days."

      - alert: AtollCertificateExpiryImminent
        expr: atoll_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 7 days, or has expired."

      - alert: AtollRequestsFailing
        expr: |-
          sum by (job, instance) (rate(atoll_requests_total{result="server_error"}[5m]))
            / sum by (job, instance) (rate(atoll_requests_total[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} answers {{ $value | humanizePercentage }} of HTTP requests with a server error."

      - alert: AtollOperationsSlow
        expr: |-
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(atoll_operation_duration_seconds_bucket{operation=~"stat|lookup|list|open|create|remove|rename|setattr"}[5m])
          )) > 2.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of metadata operations on {{ $labels.instance }} take over 2.5 s."

      - alert: AtollAuditLogFailing
        expr: atoll_audit_failing == 1 or increase(atoll_audit_lost_lines_total[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log."

      - alert: AtollObjectStoreFailing
        expr: atoll_object_store_failing == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Requests from {{ $labels.instance }} to its bucket are failing."
