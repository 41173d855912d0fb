# Run with `promtool test rules alerts.test.yml`. Samples are a minute apart; each alert is checked before and after it fires.
rule_files:
  - alerts.yml
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="atoll", instance="a"}'
        values: 1x9 0x90
      - series: 'up{job="atoll", instance="b"}'
        values: 1x99
      - series: 'up{job="other", instance="c"}'
        values: 0x99
    alert_rule_test:
      - {alertname: AtollScrapeFailing, eval_time: 11m, exp_alerts: []}
      - alertname: AtollScrapeFailing
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a}
            exp_annotations: {summary: "Prometheus cannot scrape a."}

  - interval: 1m
    input_series:
      - series: 'up{job="atoll", instance="a"}'
        values: 0x99
      - series: 'up{job="atoll", instance="b"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: AtollClusterUnreachable, eval_time: 11m, exp_alerts: []}
      - alertname: AtollClusterUnreachable
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll}
            exp_annotations: {summary: "Prometheus cannot scrape any node of atoll."}

  - interval: 1m
    input_series:
      - series: 'atoll_groups_without_quorum{job="atoll", instance="a", kind="volume"}'
        values: 2x99
      - series: 'atoll_groups_without_quorum{job="atoll", instance="b", kind="volume"}'
        values: 0x9 2x90
    alert_rule_test:
      - {alertname: AtollQuorumLost, eval_time: 10m, exp_alerts: []}
      - alertname: AtollQuorumLost
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, kind: volume}
            exp_annotations: {summary: "2 Raft groups of kind volume have lost their majority."}

  - interval: 1m
    input_series:
      - series: 'atoll_content_at_risk{job="atoll", instance="a", kind="volume", filesystem="vo-1", state="unreachable"}'
        values: _x10 1x89
      - series: 'atoll_content_at_risk{job="atoll", instance="a", kind="volume", filesystem="vo-2", state="single_copy"}'
        values: 1x99
    alert_rule_test:
      - {alertname: AtollContentUnreachable, eval_time: 10m, exp_alerts: []}
      - alertname: AtollContentUnreachable
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, filesystem: vo-1}
            exp_annotations: {summary: "No reachable node has some of the content of vo-1."}

  - interval: 1m
    input_series:
      - series: 'atoll_replicas_leaderless{job="atoll", instance="a", kind="catalog"}'
        values: 0x3 1 0x4 1x90
    alert_rule_test:
      - {alertname: AtollNoLeader, eval_time: 11m, exp_alerts: []}
      - alertname: AtollNoLeader
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a, kind: catalog}
            exp_annotations: {summary: "1 replicas of kind catalog on a have no leader."}

  - interval: 1m
    input_series:
      - series: 'atoll_groups_degraded{job="atoll", instance="a", kind="nfs"}'
        values: 0x9 3x90
    alert_rule_test:
      - {alertname: AtollGroupsDegraded, eval_time: 24m, exp_alerts: []}
      - alertname: AtollGroupsDegraded
        eval_time: 26m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, kind: nfs}
            exp_annotations: {summary: "3 Raft groups of kind nfs have a voter down."}

  - interval: 1m
    input_series:
      - series: 'atoll_member_alive{job="atoll", instance="a", peer_name="c"}'
        values: 1x9 0x90
      - series: 'atoll_member_alive{job="atoll", instance="b", peer_name="c"}'
        values: 1x9 0x90
      - series: 'atoll_member_alive{job="atoll", instance="c", peer_name="c"}'
        values: 1x99
      - series: 'atoll_member_alive{job="atoll", instance="a", peer_name="a"}'
        values: 1x99
      - series: 'atoll_member_alive{job="atoll", instance="b", peer_name="a"}'
        values: 1x99
      - series: 'atoll_member_alive{job="atoll", instance="c", peer_name="a"}'
        values: 1x9 0x90
    alert_rule_test:
      - {alertname: AtollMemberDown, eval_time: 14m, exp_alerts: []}
      - alertname: AtollMemberDown
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, peer_name: c}
            exp_annotations: {summary: "Node c is down or cut off."}

  - interval: 1m
    input_series:
      - series: 'atoll_uptime_seconds{job="atoll", instance="a"}'
        values: 10+60x4 10+60x4 10+60x4 10+60x20
    alert_rule_test:
      - {alertname: AtollNodeRestarting, eval_time: 14m, exp_alerts: []}
      - alertname: AtollNodeRestarting
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a}
            exp_annotations: {summary: "a has restarted 3 times in 30 minutes."}

  - interval: 1m
    input_series:
      - series: 'atoll_groups_halted{job="atoll", instance="a"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: AtollReplicaHalted, eval_time: 9m, exp_alerts: []}
      - alertname: AtollReplicaHalted
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a}
            exp_annotations: {summary: "1 replicas on a have halted."}

  - interval: 1m
    input_series:
      - series: 'atoll_replication_lag_seconds{job="atoll", instance="a", region="eu"}'
        values: 200x9 600x90
      - series: 'atoll_replication_lag_seconds{job="atoll", instance="b", region="eu"}'
        values: 0x99
    alert_rule_test:
      - {alertname: AtollReplicationLagging, eval_time: 14m, exp_alerts: []}
      - alertname: AtollReplicationLagging
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, region: eu}
            exp_annotations: {summary: "Region eu is 10m 0s behind."}

  - interval: 1m
    input_series:
      - series: 'atoll_replication_lag_entries{job="atoll", instance="a", peer_name="c"}'
        values: 100x9 6000x90
      - series: 'atoll_replication_lag_entries{job="atoll", instance="b", peer_name="c"}'
        values: 6000x99
    alert_rule_test:
      - {alertname: AtollLogLagging, eval_time: 19m, exp_alerts: []}
      - alertname: AtollLogLagging
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, peer_name: c}
            exp_annotations: {summary: "Node c is 12000 log entries behind."}

  - interval: 1m
    input_series:
      - series: 'atoll_disk_free_bytes{job="atoll", instance="a"}'
        values: 200x9 100x90
      - series: 'atoll_disk_size_bytes{job="atoll", instance="a"}'
        values: 1000x99
    alert_rule_test:
      - {alertname: AtollDiskSpaceLow, eval_time: 19m, exp_alerts: []}
      - alertname: AtollDiskSpaceLow
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a}
            exp_annotations: {summary: "a has 10% of its disk free."}

  - interval: 1m
    input_series:
      - series: 'atoll_disk_free_bytes{job="atoll", instance="a"}'
        values: 5x9 0x90
      - series: 'atoll_disk_full{job="atoll", instance="a"}'
        values: 0x99
      - series: 'atoll_disk_free_bytes{job="atoll", instance="b"}'
        values: 5x99
      - series: 'atoll_disk_full{job="atoll", instance="b"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: AtollDiskFull, eval_time: 10m, exp_alerts: []}
      - alertname: AtollDiskFull
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a}
            exp_annotations: {summary: "a refuses writes because its disk is full."}
          - exp_labels: {severity: critical, job: atoll, instance: b}
            exp_annotations: {summary: "b refuses writes because its disk is full."}

  - interval: 1m
    input_series:
      - series: 'atoll_storage_metrics_stale{job="atoll", instance="a"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: AtollDiskUnresponsive, eval_time: 11m, exp_alerts: []}
      - alertname: AtollDiskUnresponsive
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a}
            exp_annotations: {summary: "The disk of a does not respond."}

  - interval: 1m
    input_series:
      # A series exists only during its fault. Those of b end before their alerts fire.
      - series: 'atoll_partial_fault{job="atoll", instance="a", kind="stalled_disk"}'
        values: _x10 1x90
      - series: 'atoll_partial_fault{job="atoll", instance="b", kind="stalled_disk"}'
        values: _x10 1 stale
      - series: 'atoll_partial_fault{job="atoll", instance="a", kind="cut_link", peer="c"}'
        values: _x10 1x90
      - series: 'atoll_partial_fault{job="atoll", instance="b", kind="cut_link", peer="c"}'
        values: _x10 1x3 stale
      - series: 'atoll_partial_fault{job="atoll", instance="d", kind="wrong_clock"}'
        values: _x10 1x90
      - series: 'atoll_partial_fault{job="atoll", instance="d", kind="slow_disk"}'
        values: _x10 1x90
      - series: 'atoll_partial_fault{job="atoll", instance="d", kind="flapping_link", peer="c"}'
        values: _x10 1x90
    alert_rule_test:
      - {alertname: AtollDiskStalled, eval_time: 10m, exp_alerts: []}
      - alertname: AtollDiskStalled
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a, kind: stalled_disk}
            exp_annotations: {summary: "The disk of a is stalled."}
      - {alertname: AtollDiskSlow, eval_time: 14m, exp_alerts: []}
      - alertname: AtollDiskSlow
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: d, kind: slow_disk}
            exp_annotations: {summary: "The disk of d is much slower than those of other nodes."}
      - {alertname: AtollClockWrong, eval_time: 14m, exp_alerts: []}
      - alertname: AtollClockWrong
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: d, kind: wrong_clock}
            exp_annotations: {summary: "The clock of d differs from those of other nodes."}
      - {alertname: AtollLinkFlapping, eval_time: 14m, exp_alerts: []}
      - alertname: AtollLinkFlapping
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: d, kind: flapping_link, peer: c}
            exp_annotations: {summary: "d keeps losing its connection to c."}
      - {alertname: AtollLinkCut, eval_time: 14m, exp_alerts: []}
      - alertname: AtollLinkCut
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a, kind: cut_link, peer: c}
            exp_annotations: {summary: "a cannot connect to the live node c."}

  - interval: 1m
    input_series:
      - series: 'atoll_chunks_quarantined{job="atoll", instance="a"}'
        values: 0x9 4x90
    alert_rule_test:
      - {alertname: AtollChunksQuarantined, eval_time: 69m, exp_alerts: []}
      - alertname: AtollChunksQuarantined
        eval_time: 71m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a}
            exp_annotations: {summary: "4 corrupt chunks on a have not been repaired."}

  - interval: 1m
    input_series:
      - series: 'atoll_certificate_expiry_timestamp_seconds{job="atoll", instance="a", certificate="node"}'
        values: 2592600x99
    alert_rule_test:
      - {alertname: AtollCertificateExpiring, eval_time: 9m, exp_alerts: []}
      - alertname: AtollCertificateExpiring
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a, certificate: node}
            exp_annotations: {summary: "The node certificate of a expires within 30 days."}

  - interval: 1m
    input_series:
      - series: 'atoll_certificate_expiry_timestamp_seconds{job="atoll", instance="a", certificate="ca"}'
        values: 605400x99
    alert_rule_test:
      - {alertname: AtollCertificateExpiryImminent, eval_time: 9m, exp_alerts: []}
      - alertname: AtollCertificateExpiryImminent
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a, certificate: ca}
            exp_annotations: {summary: "The ca certificate of a expires within 7 days, or has expired."}

  - interval: 1m
    input_series:
      - series: 'atoll_requests_total{job="atoll", instance="a", result="server_error"}'
        values: 0x9 60+60x90
      - series: 'atoll_requests_total{job="atoll", instance="a", result="success"}'
        values: 0+180x99
      - series: 'atoll_requests_total{job="atoll", instance="b", result="server_error"}'
        values: 0+1x99
      - series: 'atoll_requests_total{job="atoll", instance="b", result="success"}'
        values: 0+180x99
    alert_rule_test:
      - {alertname: AtollRequestsFailing, eval_time: 18m, exp_alerts: []}
      - alertname: AtollRequestsFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a}
            exp_annotations: {summary: "a answers 25% of HTTP requests with a server error."}

  - interval: 1m
    input_series:
      - series: 'atoll_operation_duration_seconds_bucket{job="atoll", instance="a", operation="stat", le="2.5"}'
        values: 0+60x9 540x90
      - series: 'atoll_operation_duration_seconds_bucket{job="atoll", instance="a", operation="stat", le="5.0"}'
        values: 0+60x99
      - series: 'atoll_operation_duration_seconds_bucket{job="atoll", instance="a", operation="stat", le="+Inf"}'
        values: 0+60x99
      - series: 'atoll_operation_duration_seconds_bucket{job="atoll", instance="b", operation="commit", le="2.5"}'
        values: 0+60x9 540x90
      - series: 'atoll_operation_duration_seconds_bucket{job="atoll", instance="b", operation="commit", le="5.0"}'
        values: 0+60x99
      - series: 'atoll_operation_duration_seconds_bucket{job="atoll", instance="b", operation="commit", le="+Inf"}'
        values: 0+60x99
    alert_rule_test:
      - {alertname: AtollOperationsSlow, eval_time: 23m, exp_alerts: []}
      - alertname: AtollOperationsSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: atoll, instance: a}
            exp_annotations: {summary: "More than 1% of metadata operations on a take over 2.5 s."}

  - interval: 1m
    input_series:
      - series: 'atoll_audit_failing{job="atoll", instance="a"}'
        values: 0x9 1x90
      - series: 'atoll_audit_lost_lines_total{job="atoll", instance="b"}'
        values: 0x9 1x90
    alert_rule_test:
      - {alertname: AtollAuditLogFailing, eval_time: 9m, exp_alerts: []}
      - alertname: AtollAuditLogFailing
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a}
            exp_annotations: {summary: "a cannot write its audit log."}
          - exp_labels: {severity: critical, job: atoll, instance: b}
            exp_annotations: {summary: "b cannot write its audit log."}

  - interval: 1m
    input_series:
      - series: 'atoll_object_store_failing{job="atoll", instance="a"}'
        values: 0x9 1x90
      - series: 'atoll_object_store_failing{job="atoll", instance="b"}'
        values: 0x11 1 0x80
    alert_rule_test:
      - {alertname: AtollObjectStoreFailing, eval_time: 11m, exp_alerts: []}
      - alertname: AtollObjectStoreFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: atoll, instance: a}
            exp_annotations: {summary: "Requests from a to its bucket are failing."}
