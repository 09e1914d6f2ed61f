# Alert rules for Prometheus. docs/guides/monitoring.md says how to use them. The test
# integration/programs.TestMonitoring checks each expression against the metrics of a real cluster.
groups:
  - name: ozone
    rules:
      # Everything that "ozone admin status" reports.
      - alert: OzoneError
        expr: max by (kind) (ozone_problem{severity="error"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store reports the error {{ $labels.kind }}"
          description: "`ozone admin status` says what to do: docs/reference/problems.md#{{ $labels.kind }}"
      # A warning that follows from another problem needs no alert of its own. The range bridges a restart.
      - alert: OzoneWarning
        expr: max by (kind) (max_over_time(ozone_problem{severity="warning",cause=""}[1m]))
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "The store warns of {{ $labels.kind }}"
          description: "`ozone admin status` says what to do: docs/reference/problems.md#{{ $labels.kind }}"

      # These rules work while the store has no status.
      - alert: OzoneServerDown
        expr: up{job="ozone"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Restart it. If its disk is lost, replace it: docs/guides/disks.md, or docs/guides/operate.md in a cluster."
      - alert: OzoneNoLeader
        expr: sum(ozone_om_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No metadata server leads, so writes fail"
          description: "A majority of the metadata servers must be up. If they are lost for good: docs/guides/metadata-recovery.md."

      # These rules watch figures that are no problem of the status.
      - alert: OzoneCheckOverdue
        expr: time() - max(ozone_om_check_passed_timestamp_seconds) > 9 * 86400
        for: 192h
        labels: {severity: warning}
        annotations:
          summary: "No check of the store has passed for too long"
          description: "Run `ozone admin check`, and look at mini.om.check.interval."
      - alert: OzoneRequestsFail
        expr: sum(rate(ozone_s3g_requests_total{status="5xx"}[5m])) / sum(rate(ozone_s3g_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the S3 requests fail"
          description: "`ozone admin status` shows the reason."
      - alert: OzoneNoDiskMayFail
        expr: >
          min(ozone_om_may_fail{part="store",domain="disk"}) == 0
          and max(ozone_problem{kind=~"under-replicated|copies-in-doubt|oms-down|oms-behind|journal-copying|disks-lost"})
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Copies are missing, and the next failure of a disk can lose data"
          description: "Stop nothing. `ozone admin status` says what to bring back."
      - alert: OzoneMetadataDiskFull
        expr: ozone_om_disk_free_bytes < 5e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk with the metadata of {{ $labels.instance }} has little space left"
          description: "Free some space. The metadata server refuses writes when there is too little."
      - alert: OzoneBadBlocks
        expr: increase(ozone_datanode_bad_blocks_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged blocks"
          description: "They are repaired from other replicas. If this happens again, replace the disk."
