# Alert rules for Prometheus. docs/guides/monitoring.md says how to use them. The test
# integration/programs.TestMonitoring checks each expression against the metrics of a real cluster.
groups:
  - name: ozone
    rules:
      - alert: OzoneServerDown
        expr: up{job="ozone"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Restart it. If its disk is lost, replace it: docs/guides/operate.md."
      - alert: OzoneNoLeader
        expr: sum(ozone_om_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No metadata server leads, so writes fail"
          description: "A majority of the metadata servers must be up. If they are lost for good: docs/guides/metadata-recovery.md."
      - alert: OzoneObjectsMissing
        expr: max(ozone_om_missing_objects) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} objects cannot be read"
          description: "`ozone admin container report` lists them, and the datanodes that may have their data."
      - alert: OzoneCheckFailed
        expr: max(ozone_om_check_failed) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The check of the store does not pass"
          description: "`ozone admin check` names the affected objects: docs/guides/check.md."
      - alert: OzoneDeletionsStopped
        expr: max(ozone_om_deletions_stopped) > 0
        labels: {severity: critical}
        annotations:
          summary: "The metadata contradicts itself or the datanodes, so no bytes are deleted"
          description: "`ozone admin check` names the affected objects: docs/guides/check.md."
      - alert: OzoneCheckOverdue
        expr: time() - max(ozone_om_check_passed_timestamp_seconds) > 9 * 86400
        for: 192h
        labels: {severity: warning}
        annotations:
          summary: "No check of the store has passed for too long"
          description: "Run `ozone admin check`, and look at mini.om.check.interval."
      - alert: OzoneErrors
        expr: sum(rate(ozone_s3g_requests_total{status="5xx"}[5m])) / sum(rate(ozone_s3g_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the S3 requests fail"
          description: "`ozone admin status` shows the reason."
      - alert: OzoneDatanodeDead
        expr: max(ozone_om_datanodes{health="DEAD"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} datanodes are dead"
          description: "Their data is copied to others. `ozone admin datanode list` shows them."
      - alert: OzoneDiskFailed
        expr: ozone_datanode_disk_failed == 1
        labels: {severity: warning}
        annotations:
          summary: "The disk with {{ $labels.dir }} on {{ $labels.instance }} failed"
          description: "Replace it: docs/guides/operate.md."
      - alert: OzoneDiskSlow
        expr: max by (host, dir) (ozone_om_datanode_slow) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk with {{ $labels.dir }} on {{ $labels.host }} is far slower than the others"
          description: "Check the disk, its cable and the network link of its machine: docs/internals/overload.md."
      - alert: OzoneRedundancyLow
        expr: max(ozone_om_redundancy_low) > 0 or max(ozone_om_may_fail_unknown) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Data or metadata have had too few confirmed copies for 30 minutes"
          description: "`ozone admin status` shows why they are not repaired."
      - alert: OzoneNoDiskMayFail
        expr: min(ozone_om_may_fail{part="store",domain="disk"}) == 0 and max(ozone_om_redundancy_low) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Copies are missing, and the next failure of a disk can lose data"
          description: "Stop nothing. `ozone admin status` says what to bring back."
      - alert: OzoneNoSpareDisk
        expr: max(ozone_om_containers_without_spare) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Shards of {{ $value }} encoded containers cannot be rebuilt, because no disk is free for them"
          description: "Replace the lost disk, or add a datanode: docs/guides/erasure-coding.md."
      - alert: OzoneShardsInOnePlace
        expr: max(ozone_om_exposed_containers) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} encoded containers cannot be read if one machine or rack fails"
          description: "Add machines or racks, or choose the scheme auto: docs/guides/erasure-coding.md."
      - alert: OzoneDisksFillUp
        expr: >
          max(ozone_om_near_full) > 0
          or predict_linear((max(ozone_om_usable_bytes{kind="free"}) > 0)[1d:10m], 7 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The store is almost full, or will be within a week"
          description: "Add a disk or a datanode: docs/guides/operate.md."
      - alert: OzoneMetadataDiskFull
        expr: ozone_om_disk_full == 1 or ozone_om_disk_free_bytes < 5e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk with the metadata of {{ $labels.instance }} has little space left"
          description: "Free some space. The metadata server refuses writes when there is too little."
      - alert: OzoneMassChange
        expr: ozone_om_history_mass_changes > 0
        labels: {severity: critical}
        annotations:
          summary: "Much of a bucket was deleted or overwritten"
          description: "ozone admin status names the bucket and the user. If it was not intended, run ozone undo BUCKET."
      - alert: OzoneCopyBehind
        expr: ozone_om_late_jobs > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The backup or a replication has fallen behind"
          description: "ozone admin status says which one, how far, and why."
      - alert: OzoneClockWrong
        expr: ozone_om_clock_good == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong"
          description: "Check its time service. Until then this metadata server deletes nothing by date."
      - alert: OzoneBadBlocks
        expr: increase(ozone_datanode_bad_blocks_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged blocks"
          description: "They are repaired from other replicas. If this happens again, replace the disk."
      - alert: OzoneCertificateExpires
        expr: ozone_s3g_certificate_expires_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the files of mini.s3g.tls.cert.file and mini.s3g.tls.key.file."
