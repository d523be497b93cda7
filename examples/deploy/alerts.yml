# Prometheus rules for one cluster, scraped as the job "millrace".
groups:
  - name: millrace
    rules:
      - alert: MillraceBrokerDown
        expr: up{job="millrace"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
      - alert: MillraceUnhealthy
        expr: millrace_healthy{job="millrace"} == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has failed: see its log."
      - alert: MillraceNotReady
        expr: millrace_ready{job="millrace"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready: /readyz says why."
      - alert: MillraceNoFigures
        expr: millrace_scrape_failed{job="millrace"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A core of {{ $labels.instance }} is stuck, or its start does not end: its other alerts are silent."
      - alert: MillraceNoController
        expr: (sum(kafka_controller_kafkacontroller_activecontrollercount{job="millrace"}) or vector(0)) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No broker says that it is the controller. Does a majority of the voters run?"
      - alert: MillraceControllerChurn
        expr: max(changes(millrace_raft_term{job="millrace"}[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "The metadata quorum elects again and again."
      - alert: MillraceClockOffset
        expr: abs(millrace_clock_offset_seconds{job="millrace"}) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from those of most brokers."
      - alert: MillraceOfflinePartitions
        expr: sum(kafka_controller_kafkacontroller_offlinepartitionscount{job="millrace"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader."
      - alert: MillraceUnderMinISR
        expr: kafka_server_replicamanager_underminisrpartitioncount{job="millrace"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} refuse acks=all."
      - alert: MillraceUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions{job="millrace"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have a replica out of sync."
      - alert: MillraceISRChurn
        expr: increase(kafka_server_replicamanager_isrshrinks_total{job="millrace"}[5m]) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Followers of {{ $labels.instance }} keep falling out of sync."
      - alert: MillraceReplicaLag
        expr: millrace_replica_max_lag_seconds{job="millrace"} > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A follower of {{ $labels.instance }} stays behind."
      - alert: MillraceUncleanElection
        # A broker that is back may be elected before its first scrape.
        expr: >-
          increase(kafka_controller_controllerstats_uncleanleaderelections_total{job="millrace"}[15m]) > 0
          or (kafka_controller_controllerstats_uncleanleaderelections_total{job="millrace"} > 0
            unless kafka_controller_controllerstats_uncleanleaderelections_total{job="millrace"} offset 15m
            and on (instance) millrace_uptime_seconds{job="millrace"} < 900)
        labels: {severity: critical}
        annotations:
          summary: "A replica that was not in sync became leader: records may be lost."
      - alert: MillracePartitionsSetAside
        expr: millrace_partitions_set_aside{job="millrace"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the files of {{ $value }} partitions."
      - alert: MillraceDiskLow
        expr: millrace_disk_free_bytes{job="millrace"} / millrace_disk_total_bytes{job="millrace"} < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less than 15 % of its disk free."
      - alert: MillraceStorageWaits
        expr: max by (instance) (millrace_storage_waiting{job="millrace"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} waits for room on a disk, or for one that hangs."
      - alert: MillraceJournalBacklog
        expr: millrace_journal_backlog_bytes{job="millrace"} / millrace_journal_limit_bytes{job="millrace"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} does not keep up."
      - alert: MillraceCoreBusy
        expr: rate(millrace_core_busy_seconds_total{job="millrace"}[5m]) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Core {{ $labels.core }} of {{ $labels.instance }} has no time to spare."
