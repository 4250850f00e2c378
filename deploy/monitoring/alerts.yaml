# Alert rules for Prometheus. Each cluster is one job. docs/operate/monitor.md has the scrape configuration.
# critical: objects cannot be read or written now. warning: this can wait until the morning.
# The label code names the finding that an alert stands for. AshlarFinding reports the findings that have no alert above it.
groups:
  - name: ashlar
    rules:
      # After a restart, Prometheus discovers no servers of a dead cluster. So this rule reads its own last result.
      # To forget a cluster that you have retired, put its job in place of RETIRED.
      - record: job:ashlar_known:group
        expr: group by (job) (up{ashlar_role="metaserver"} or last_over_time(job:ashlar_known:group{job!~"RETIRED"}[30d]))
      - alert: AshlarAllMetaserversDown
        expr: job:ashlar_known:group unless on (job) up{ashlar_role="metaserver"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No metaserver answers Prometheus. Start them, or restore the metadata if their folders are lost.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/restore.md
      - alert: AshlarNotScraped
        expr: absent(up{ashlar_role="metaserver"}) unless on () ALERTS{alertname="AshlarAllMetaserversDown"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus knows no metaserver, so no other alert of Ashlar can fire.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/monitor.md#scrape-the-metrics
      - alert: AshlarQuorumLost
        expr: max by (job) (ashlar_meta_raft_has_leader) == 0
        for: 1m
        labels: {severity: critical, code: no-leader}
        annotations:
          summary: The metaservers have no leader, so nothing can be read or written.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/quorum.md
      - alert: AshlarNotServing
        expr: max by (job, code) (ashlar_meta_findings{code="not-serving"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The metadata was rolled back, and the cluster does not serve it.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/restore.md#after-a-restore-from-vm-snapshots
      - record: instance:ashlar_up:last
        expr: |-
          label_replace(
            up{ashlar_role!=""} or last_over_time(up{ashlar_role!=""}[3d]) unless on (job) up{ashlar_role!=""},
            "ashlar_host", "$1", "instance", "(.+):[0-9]+"
          )
      # The next alert reports a dead machine, and a disk that has taken a metaserver with it.
      - alert: AshlarMetaserverDown
        expr: |-
          instance:ashlar_up:last{ashlar_role="metaserver"} == 0
          unless on (job, ashlar_host) max by (job, ashlar_host) (instance:ashlar_up:last{ashlar_role="blockserver"}) == 0
          unless on (job) (
            ashlar_meta_findings{code="metaserver-silent",cause="blockserver-silent"}
            unless on (job) ashlar_meta_findings{code="metaserver-silent",cause!="blockserver-silent"}
          )
        for: 5m
        labels: {severity: warning, code: metaserver-silent}
        annotations:
          summary: Metaserver {{ $labels.instance }} does not respond.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/machine.md#replace-a-metaserver
      - alert: AshlarBlockserverDown
        expr: instance:ashlar_up:last{ashlar_role="blockserver"} == 0
        for: 5m
        labels: {severity: warning, code: blockserver-silent}
        annotations:
          summary: Node {{ $labels.ashlar_node }} at {{ $labels.instance }} does not respond. Its machine or its disk may have failed.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/machine.md#see-what-is-missing
      - alert: AshlarServerUnreachable
        expr: |-
          max by (job, code) (ashlar_meta_findings{code=~"metaserver-silent|blockserver-silent|machine-silent|zone-silent",cause=""}) > 0
          unless on (job) (up{ashlar_role!=""} == 0 or ashlar_meta_findings{code="disk-failed",cause="blockserver-silent"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A server answers Prometheus, but not the leader. Check the network and the addresses.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/machine.md#change-the-ip-addresses
      - alert: AshlarCannotWrite
        expr: max by (job, code) (ashlar_meta_findings{code="no-write-quorum"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Too few blockservers take new blocks.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/machine.md#see-what-is-missing
      - alert: AshlarObjectsUnreadable
        expr: max by (job, code) (ashlar_meta_findings{code=~"blocks-lost|blocks-unreadable"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Some blocks have no good copy that answers.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/heal.md
      - alert: AshlarRedundancyLow
        expr: max by (job) (ashlar_meta_at_risk_blocks) > 0 and on (job) max_over_time(ashlar_meta_findings{code="blocks-at-risk"}[5m]) > 0
        for: 1h
        labels: {severity: warning, code: blocks-at-risk}
        annotations:
          summary: "{{ $value }} blocks have had too few copies for an hour."
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/machine.md#remove-a-lost-node
      - alert: AshlarStripesDegraded
        expr: max by (job) (ashlar_meta_degraded_stripes) > 0
        for: 1h
        labels: {severity: warning, code: stripes-degraded}
        annotations:
          summary: "{{ $value }} stripes have lacked shards for an hour."
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/use/erasure-coding.md#when-nodes-fail
      - alert: AshlarCodeDoesNotFit
        expr: max by (job, code) (ashlar_meta_findings{code=~"code-needs-nodes|code-needs-zones"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The nodes or zones are too few for the erasure code of a bucket, so its blocks are not coded.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/use/erasure-coding.md#choose-a-code
      - alert: AshlarDiskFailed
        expr: ashlar_blockserver_disk_failed == 1 or ashlar_blockserver_missing_disks > 0
        for: 1m
        labels: {severity: warning, code: disk-failed}
        annotations:
          summary: A disk of node {{ $labels.ashlar_node }} at {{ $labels.instance }} has failed or is missing.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/disk.md#replace-a-disk
      - alert: AshlarDiskSlow
        expr: ashlar_blockserver_disk_slow_seconds > 0
        for: 5m
        labels: {severity: warning, code: disk-slow}
        annotations:
          summary: Disk {{ $labels.disk }} of node {{ $labels.ashlar_node }} at {{ $labels.instance }} takes {{ $value | humanizeDuration }} for one read or sync.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/disk.md#a-disk-is-slow
      - alert: AshlarDiskFull
        expr: |-
          label_replace(ashlar_blockserver_disk_full == 1 unless on (job, instance) ashlar_blockserver_disk_full == 0, "code", "blockserver-full", "", "")
          or ignoring (code) label_replace(ashlar_blockserver_disk_full == 1, "code", "disk-full", "", "")
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A disk of node {{ $labels.ashlar_node }} takes no new blocks.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/disk.md#a-disk-is-full
      - alert: AshlarSpaceLow
        expr: sum by (job) (ashlar_blockserver_disk_free_bytes) / sum by (job) (ashlar_blockserver_disk_capacity_bytes) < 0.15
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Only {{ $value | humanizePercentage }} of the space is free.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/scale.md#add-a-disk-or-a-machine
      - alert: AshlarBitRot
        expr: increase(ashlar_blockserver_scrub_bad_total[6h]) > 0
        labels: {severity: warning, code: copies-bad}
        annotations:
          summary: Node {{ $labels.ashlar_node }} has found corrupt copies. Its disk, cable or memory may be failing.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/disk.md#find-and-repair-bit-rot
      - alert: AshlarScrubLate
        expr: max by (job, code) (ashlar_meta_findings{code=~"scrub-late|scrub-stuck|inventory-late|inventory-stuck",cause=""}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A node does not verify its blocks in time.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/disk.md#find-and-repair-bit-rot
      - alert: AshlarMetadataDiskFull
        expr: ashlar_meta_disk_short == 1 and on (job) ashlar_meta_findings{code="metadata-full"} > 0
        for: 1m
        labels: {severity: critical, code: metadata-full}
        annotations:
          summary: Metaserver {{ $labels.instance }} is short of space, and new objects are refused.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/disk.md#a-metaservers-disk-is-full
      - alert: AshlarMetadataDiskLow
        expr: |-
          (ashlar_meta_disk_free_bytes < 2 * 2^30 or ashlar_meta_disk_free_bytes and ashlar_meta_disk_short == 1)
          unless (ashlar_meta_disk_short == 1 and on (job) ashlar_meta_findings{code="metadata-full"} > 0)
        for: 15m
        labels: {severity: warning, code: metaserver-full}
        annotations:
          summary: Metaserver {{ $labels.instance }} is short of space or inodes, with {{ $value | humanize1024 }}B free.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/disk.md#move-a-metaserver-to-a-larger-disk
      - alert: AshlarBackupLate
        expr: max by (job, code) (ashlar_meta_findings{code=~"backup-old|backup-missing|backup-unusable|backup-holds-garbage",cause=""}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The metadata is not backed up in time.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/restore.md#back-up-the-metadata
      - alert: AshlarExportLate
        expr: max by (job, code) (ashlar_meta_findings{code="export-old"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Regular exports have stopped or keep failing.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/export.md#monitor-exports
      - alert: AshlarExportProblem
        expr: max by (job, code) (ashlar_meta_findings{code=~"export-failed|export-damaged|bucket-shrunk"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: An export has failed, or has found damaged files or a bucket that lost most of its objects.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/export.md#monitor-exports
      - alert: AshlarNoRecoveryKey
        expr: max by (job, code) (ashlar_meta_findings{code=~"no-recovery-key|root-key-only|backup-without-secrets"}) > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: A restore would not bring back the certificates and access keys.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/restore.md#keep-the-recovery-key
      - alert: AshlarWorkPaused
        expr: max by (job, code) (ashlar_meta_findings{code=~"paused|scrub-paused"} or ashlar_machine_findings{scope="paused"}) > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: Garbage collection, repair, the scrub, lifecycle rules or the move from MinIO have been paused for a day. `ashlar doctor` says how to resume them.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/recover/restore.md#check-then-resume-garbage-collection
      - alert: AshlarCertificateExpires
        expr: |-
          (
            ashlar_meta_certificate_expiry_timestamp_seconds
            or ashlar_blockserver_certificate_expiry_timestamp_seconds
            or ashlar_s3_certificate_expiry_timestamp_seconds
          ) - time() < 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ or $labels.gateway $labels.instance }} ends in {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/tls.md#certificate-renewal
      - alert: AshlarS3Errors
        expr: |-
          sum by (job) (rate(ashlar_s3_requests_total{code=~"InternalError|ServiceUnavailable|InsufficientStorage"}[5m]))
          / sum by (job) (rate(ashlar_s3_requests_total[5m])) > 0.05
          unless on (job) ALERTS{code=~"no-leader|not-serving|only-reads|no-write-quorum|metadata-full|blocks-lost|blocks-unreadable|gateway-cut-off"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the S3 requests fail."
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/monitor.md#follow-a-request
      - alert: AshlarBucketNearlyFull
        expr: max by (job, bucket) (ashlar_meta_bucket_quota_used_ratio) > 0.9
        for: 15m
        labels: {severity: warning, code: bucket-nearly-full}
        annotations:
          summary: Bucket {{ $labels.bucket }} uses {{ $value | humanizePercentage }} of its quota.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/use/buckets.md#set-a-quota
      - alert: AshlarOwnerNearlyFull
        expr: max by (job, owner) (ashlar_meta_owner_quota_used_ratio) > 0.9
        for: 15m
        labels: {severity: warning, code: owner-nearly-full}
        annotations:
          summary: Owner {{ $labels.owner }} uses {{ $value | humanizePercentage }} of its quota.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/tenants.md#set-a-quota
      - alert: AshlarReplicationLag
        expr: time() - (max by (job, bucket) (ashlar_meta_second_site_current_timestamp_seconds) > 0) > 900
        for: 5m
        labels: {severity: warning, code: replica-behind}
        annotations:
          summary: Bucket {{ $labels.bucket }} is {{ $value | humanizeDuration }} behind its source.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/second-site.md#watch-the-lag
      - alert: AshlarFirstCopyStalled
        expr: >-
          max by (job, bucket) (ashlar_meta_second_site_current_timestamp_seconds) == 0
          unless max by (job, bucket) (changes(ashlar_meta_second_site_pending_bytes[15m]) + changes(ashlar_meta_second_site_pending_changes[15m])) > 0
        for: 30m
        labels: {severity: warning, code: replica-behind}
        annotations:
          summary: The first copy of bucket {{ $labels.bucket }} to the second site makes no progress.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/second-site.md#watch-the-lag
      - alert: AshlarReplicationFailed
        expr: max by (job, bucket) (ashlar_meta_second_site_failed) == 1
        for: 5m
        labels: {severity: warning, code: replica-failed}
        annotations:
          summary: The replication of bucket {{ $labels.bucket }} needs an operator.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/operate/second-site.md#watch-the-lag
      - alert: AshlarWebhookBehind
        expr: max by (job, webhook) (ashlar_meta_webhook_lag_seconds) > 900
        for: 5m
        labels: {severity: warning, code: webhook-behind}
        annotations:
          summary: Events have waited {{ $value | humanizeDuration }} for webhook {{ $labels.webhook }}.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/use/webhooks.md#when-a-receiver-fails
      # These are the causes that a metaserver or a machine reports, unless an alert above stands for the cause or for a
      # symptom. RedundancyLow and StripesDegraded stand for no cause, because they wait an hour for the repair.
      # A machine explains what is wrong with a server in its own words, so it counts only if nobody else sees such a fault.
      - record: job_code:ashlar_findings:without_alert
        expr: |-
          max by (job, severity, code) (
            ashlar_meta_findings{severity=~"warning|critical",cause=""}
            or ashlar_machine_findings{severity=~"warning|critical",scope!="server"}
            or ashlar_machine_findings{severity=~"warning|critical",scope="server"} unless on (job) (
              up{ashlar_role!=""} == 0
              or ashlar_meta_raft_has_leader == 0
              or ashlar_meta_findings{severity!="note",code=~".+-(silent|unreachable|out-of-reach|cut-off|full)|disk-.+|not-serving|only-reads"}
            )
          )
          unless on (job, severity, code) ALERTS{alertname!="AshlarFinding"}
          unless on (job, code) label_replace(group by (job) (ALERTS{alertname=~"AshlarDiskFull|AshlarSpaceLow"}), "code", "work-waits-for-space", "", "")
          unless on (job, severity, code) label_replace(
            max by (job, severity, cause) (
              ashlar_meta_findings{cause!=""}
              and on (job, severity, code) ALERTS{alertname!~"Ashlar(Finding|RedundancyLow|StripesDegraded)"}
            ), "code", "$1", "cause", "(.+)"
          )
      - alert: AshlarFinding
        expr: job_code:ashlar_findings:without_alert{severity="critical"}
        for: 2m
        labels: {severity: critical}
        annotations: &finding
          summary: >-
            The cluster has the finding {{ $labels.code }}. Run `ashlar doctor`
            {{- range printf "ashlar_machine_findings{job=%q,code=%q}" $labels.job $labels.code | query }} on {{ .Labels.machine }}{{ end }}.
          runbook_url: https://github.com/ashlar/ashlar/blob/main/docs/reference/findings.md
      - alert: AshlarFinding
        expr: job_code:ashlar_findings:without_alert{severity="warning"}
        for: 5m
        labels: {severity: warning}
        annotations: *finding
