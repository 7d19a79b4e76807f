# Alerts for a Quorate cluster that is scraped as the job "quorate". `critical` means that clients
# are affected now; `warning` means that they will be affected unless an operator intervenes.
groups:
  - name: quorate
    rules:
      - alert: QuorateNodesDown
        expr: count by (job) (up{job="quorate"} == 0) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} nodes are down: some keys cannot be read or written at QUORUM."
          action: Restart the nodes, beginning with the quickest to recover.

      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is down; other replicas serve its keys."
          action: Restart it within 3 hours, before its hints expire and it needs anti-entropy repair.

      # Service discovery drops a pod that has no address, so its `up` series disappears instead of
      # becoming 0. QuorateNodeDown and QuorateNodesCannotMeet cover the excluded cases.
      - alert: QuorateNodeMissing
        expr: |
          count by (namespace, peer) (quorate_peer_up == 0)
            unless on (namespace, peer) label_replace(quorate_info, "peer", "$1", "node", "(.+)")
            unless on (namespace) up{job="quorate"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is in the ring, but is neither reachable nor a scrape target."
          action: Restore it within 3 hours, before its hints expire. On Kubernetes, `kubectl describe pod {{ $labels.peer }}` shows why it is pending.

      - alert: QuorateAllNodesMissing
        expr: absent(up{job="quorate"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus discovers no Quorate node.
          action: Check whether the pods are pending, then check the scrape configuration.

      - alert: QuorateCallsFail
        expr: |
          sum by (instance) (rate(quorate_failed_requests_total[5m]))
            > 0.01 * sum by (instance) (rate(quorate_requests_total[5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "More than 1% of requests to {{ $labels.instance }} fail with server errors."
          action: Look up the error code, `sum by (outcome) (rate(quorate_requests_total[5m]))`, in docs/reference/errors.md.

      - alert: QuorateClockWrong
        expr: quorate_clock_apart == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The clock of {{ $labels.instance }} is skewed by more than 250 ms, so the node rejects writes."
          action: Correct the clock and check NTP, for example with `chronyc tracking`.

      - alert: QuorateNodeNotReady
        expr: quorate_ready == 0 unless quorate_clock_apart == 1 unless on (instance) quorate_storage_unhealthy == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is running but not ready."
          action: Check its latest log entries for the cause.

      - alert: QuorateNodesCannotMeet
        expr: |
          quorate_peer_up == 0
            and on (peer) label_replace(quorate_info, "peer", "$1", "node", "(.+)")
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }}, although both are running."
          action: Run `quorate status -s {{ $labels.instance }}` for the reason, then check the network and the firewall between the two.

      - alert: QuorateStorageUnhealthy
        expr: quorate_storage_unhealthy == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The storage of {{ $labels.instance }} is {{ $labels.problem }}, so the node refuses client writes."
          action: Check its log and its disk. The node recovers by itself from a stalled or slow disk. If its file system is read-only or failing, repair it and restart the node; if its data directory was replaced, restore the volume and restart it.

      - alert: QuorateDiskFull
        expr: quorate_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full: the node serves reads and deletes but rejects other writes."
          action: Free disk space, raise the disk quota or delete keys; writes resume without a restart.

      - alert: QuorateTombstoneGcOverdue
        expr: quorate_tombstone_gc_overdue_seconds > 3600
        labels:
          severity: warning
        annotations:
          summary: "Tombstone GC on {{ $labels.instance }} has been blocked for over an hour, so deleted and expired keys accumulate."
          action: Run `quorate status`, which names the cause and the remedy. Usually a replica is down or has a slow disk.

      - alert: QuorateDiskFillsUp
        expr: |
          quorate_disk_free_bytes < 0.15 * quorate_disk_size_bytes
            or (quorate_disk_free_bytes < 0.2 * quorate_disk_size_bytes
              and predict_linear(quorate_disk_free_bytes[6h], 24 * 3600) < 0)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left."
          action: Expand the volume or remove unrelated files.

      - alert: QuorateNodeStaysBehind
        expr: |
          (quorate_hint_age_seconds > 1800 or quorate_dirty_tokens > 0)
            and on (instance, peer) quorate_peer_up == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is up, but its repair backlog on {{ $labels.instance }} is not draining."
          action: Check that the disk of {{ $labels.peer }} is not full and that all nodes are up, since anti-entropy repair needs all other replicas.

      - alert: QuorateRecordsDamaged
        expr: quorate_damaged_keys > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} records on the disk of {{ $labels.instance }} are corrupt."
          action: Start any stopped nodes, since repair needs all other replicas. If corruption recurs, replace the disk.

      - alert: QuorateZookeeperLost
        expr: quorate_membership_current == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach ZooKeeper; data requests are unaffected."
          action: Restore ZooKeeper; nodes re-register automatically.

      - alert: QuorateAnswersNotRead
        expr: rate(quorate_refused_answers_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is rejecting requests because unread responses fill its memory quota."
          action: Search its log for `clients were cut off` to identify the clients, and reduce their concurrency.

      - alert: QuorateMemoryRunsOut
        expr: min_over_time(nodejs_heap_size_used_bytes{job="quorate"}[10m]) > 0.8 * nodejs_heap_size_limit_bytes{job="quorate"}
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses more than 80% of its heap limit and may run out of memory."
          action: Restart it with a larger heap, for example NODE_OPTIONS=--max-old-space-size=8192 for 8 GiB.

      - alert: QuorateFilesRunOut
        expr: process_open_fds{job="quorate"} > 0.9 * process_max_fds{job="quorate"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open file descriptors, over 90% of its limit."
          action: Raise the limit (`ulimit -n`, or LimitNOFILE in systemd) and restart the node.

      - alert: QuorateCertificateEnds
        expr: (quorate_certificate_end_timestamp_seconds - time()) / 86400 < 30 unless quorate_certificate_renewal_timestamp_seconds > time()
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | printf \"%.0f\" }} days; clients will then reject the node."
          action: Run `quorate certificates` and install the new file; the node reloads it automatically.

      # Every node reports the warnings of all nodes. The excluded kinds are fully covered by other alerts.
      # A disk that only falls behind the writes raises this alert, and not QuorateStorageUnhealthy.
      - alert: QuorateStatusWarning
        expr: max by (job, namespace, kind) (quorate_warning{kind!~"certificate|gc|missing-users|overload"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The cluster has a warning of kind {{ $labels.kind }}."
          action: Run `quorate status` against any node, which names the cause and the remedy.

      - alert: QuorateNodeWithoutUsers
        expr: max by (job, namespace) (quorate_warning{kind="missing-users"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A node runs without --users while others have users, so it serves all data to anyone.
          action: Run `quorate status` to find the node, and restart it with --users. If you are turning users on or off, finish the restarts.

      - alert: QuorateOverloaded
        expr: rate(quorate_overload_refusals_total{cause!="responses"}[5m]) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} keeps refusing clients at its limit for {{ $labels.cause }}."
          action: Run `quorate status` for the remedy. Usually, reduce client concurrency or add nodes.

      - alert: QuorateLogLinesDropped
        expr: increase(quorate_log_lines_dropped_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped log lines, which may include audit events."
          action: Check the log collector and the disk that holds the log, or audit fewer prefixes.

      - alert: QuorateQuorumUnavailable
        expr: |
          quorate_level_available{level="QUORUM"} == 0
            and on (instance) quorate_ready == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot serve every key at QUORUM."
          action: Run `quorate status` against it to see whether replicas, disks or clocks are the cause.

      - alert: QuorateRequestKindFailing
        expr: |
          quorate_requests_failing == 1
            and on (instance) quorate_level_available{level="QUORUM"} == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.kind }} requests keep failing through {{ $labels.instance }}, although it has a quorum."
          action: Run `quorate status` for the error code, then check the log of the node.

      - alert: QuorateClocksSetBack
        expr: quorate_version_clock_lead_seconds > 3600
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Versions on {{ $labels.instance }} are over an hour ahead of the wall clock, which delays tombstone GC."
          action: Watch disk use. If the lead is too large to wait out, export the data and import it into a new cluster with --as-new.

      - alert: QuorateTombstoneGcSuspended
        expr: |
          predict_linear(quorate_disk_free_bytes[1h], 24 * 3600) < 0
            and on (instance) max_over_time(quorate_peer_up[1h]) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Tombstone GC is suspended while a node is down, and the disk of {{ $labels.instance }} will fill within a day."
          action: Restore the missing node. If it is lost, follow the advice of quorate status.

  # The backup CronJob of the Helm chart. These rules need kube-state-metrics, and are silent without it.
  - name: quorate-backup-job
    rules:
      # Before the first success, the CronJob's creation time is used instead.
      - record: cronjob:backup_success_timestamp_seconds:max
        expr: |
          max by (namespace, cronjob) (kube_cronjob_status_last_successful_time{cronjob=~".*quorate.*-backup"})
            or max by (namespace, cronjob) (kube_cronjob_created{cronjob=~".*quorate.*-backup"})

      # Kubernetes keeps a failed Job after later ones succeed, so compare the times.
      - alert: QuorateBackupJobFailed
        expr: |
          max by (namespace, cronjob) (label_replace(
            kube_job_status_start_time and on (namespace, job_name) kube_job_failed{condition="true"} == 1,
            "cronjob", "$1", "job_name", "(.+)-[0-9]+"
          )) > cronjob:backup_success_timestamp_seconds:max
        labels:
          severity: warning
        annotations:
          summary: "The latest Job of {{ $labels.namespace }}/{{ $labels.cronjob }} failed."
          action: Run `kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/component=backup` to find the cause.

      # Raise the limit if backup.schedule is less frequent than daily.
      - alert: QuorateBackupJobOverdue
        expr: time() - cronjob:backup_success_timestamp_seconds:max > 26 * 3600
        labels:
          severity: warning
        annotations:
          summary: "No Job of {{ $labels.namespace }}/{{ $labels.cronjob }} has succeeded for 26 hours."
          action: Check whether the CronJob is suspended or its pod is pending.
