# Alert rules for Prometheus. docs/operations/monitoring.md describes how to load them, and what to do about each alert.
# All targets of one Prometheus job form one cluster.
groups:
  - name: quorid
    rules:
      - alert: QuoridNoLeader
        # A server that does not answer counts as one that does not lead. Without this, there would be no alert if all
        # servers are down.
        expr: >-
          max by (job) (
            quorid_is_leader or on (job, instance) (0 * up and on (job) max_over_time(quorid_term[1d]))
          ) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has no leader and cannot accept changes"
          description: A majority of the servers must be up and connected. Run quorid cluster status to see which are missing.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridnoleader
      - alert: QuoridServerDown
        expr: up == 0 and on (job) max_over_time(quorid_term[1d])
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: The cluster keeps working as long as a majority is up. Check the server's log for why it stopped.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridserverdown
      - alert: QuoridElections
        expr: max by (job) (increase(quorid_elections_total[15m])) > 4
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | printf \"%.0f\" }} elections in 15 minutes"
          description: The timeouts are too short, a disk is slow, or the network is unreliable.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridelections
      - alert: QuoridConnectionsReset
        expr: >-
          increase(quorid_leader_probes_total[15m]) > 4
          and increase(quorid_leader_deaths_total[15m]) == 0
          and increase(quorid_elections_total[15m]) == 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: connections from the leader keep dropping"
          description: Something between the servers, such as a firewall, is resetting them.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridconnectionsreset
      - alert: QuoridStateDiffers
        expr: quorid_state_differs == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: its state differs from that of another server"
          description: There is no majority to decide which state is correct. Take a backup, and compare the servers with quorid cluster verify.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridstatediffers
      - alert: QuoridLogDamaged
        expr: increase(quorid_log_damaged_files_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found corruption in its log"
          description: Keep the server running until it logs log_mended. Then take a backup, and test its disk.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridlogdamaged
      - alert: QuoridClockWrong
        expr: quorid_clock_is_wrong == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the clock is wrong, so this server cannot be the leader"
          description: quorid_clock_ahead_milliseconds shows the offset. Check that time synchronization is working.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridclockwrong
      - alert: QuoridBehind
        expr: >-
          max by (job) (quorid_log_applied_index) - on (job) group_right () quorid_log_applied_index > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} changes behind"
          description: Its disk, CPU or network is too slow, or it is still catching up.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbehind
      - alert: QuoridNoCheckpoint
        expr: quorid_log_applied_index > quorid_checkpoint_index and changes(quorid_checkpoint_index[5m]) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not written a checkpoint for 5 minutes"
          description: Its disk cannot keep up. A restart would take a long time.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridnocheckpoint
      - alert: QuoridBusy
        expr: sum by (job, instance) (rate(quorid_requests_total{code="RESOURCE_EXHAUSTED"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is rejecting {{ $value | printf \"%.1f\" }} requests per second"
          description: It is receiving more requests or password checks than it can handle, or the disks are out of space.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbusy
      - alert: QuoridGuessing
        expr: sum by (job) (rate(quorid_logins_failed_total[5m]) + rate(quorid_logins_held_up_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | printf \"%.1f\" }} failed logins per second"
          description: This is a brute-force attack, or an app is using an old password. The logs show the IP addresses and accounts.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridguessing
      - alert: QuoridDiskLow
        expr: quorid_disk_is_low == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the disk that holds the data directory is almost full"
          description: A server stops when its disk is full. Free up space.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddisklow
      - alert: QuoridCreatesRefused
        expr: max by (job) (quorid_creates_refused) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} is rejecting new accounts, groups and members"
          description: Fewer than a majority of the servers have free disk space.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridcreatesrefused
      - alert: QuoridBackupOld
        expr: time() - (quorid_backup_timestamp_seconds > 0) > 2 * 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the last backup was {{ $value | humanizeDuration }} ago"
          description: The two-day threshold assumes daily backups. Raise it if you back up less often.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbackupold
      - alert: QuoridBackupsInsufficient
        expr: >-
          max by (job) (quorid_backup_remote_timestamp_seconds) < time() - 2 * 86400
          unless count by (job) (quorid_backup_complete_timestamp_seconds > time() - 2 * 86400) >= 2
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has no recent backup that includes the keys and would survive the loss of a host"
          description: Run quorid backup show to see what is missing.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbackupsinsufficient
      - alert: QuoridBackupFailed
        expr: increase(quorid_backup_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: a backup failed"
          description: For the cause, look for the backup_failed event in the server's log.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbackupfailed
      - alert: QuoridArchiveBehind
        expr: time() - max by (job, place) (quorid_backup_recoverable_timestamp_seconds) > 300
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a restore from the {{ $labels.place }} would lose more than five minutes of changes"
          description: For the cause, run quorid backup show.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridarchivebehind
      - alert: QuoridCertificateExpires
        expr: quorid_certificate_expires_timestamp_seconds - time() < 30 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: a certificate expires in {{ $value | humanizeDuration }}"
          description: Nothing can connect to a server whose certificate has expired. Renew it, or renew the CA if that expires first.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridcertificateexpires
      - alert: QuoridPublicCertificateExpires
        expr: (quorid_public_certificate_expires_timestamp_seconds > 0) - time() < 14 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the public certificate expires in {{ $value | humanizeDuration }}"
          description: Browsers will reject the certificate once it expires. Renew it, and copy it to the server.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridpubliccertificateexpires
      - alert: QuoridAuditLogStuck
        expr: quorid_audit_is_stuck == 1 or increase(quorid_audit_lines_lost_total[15m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log"
          description: For the cause, look for the audit_failed event in the server's log. Check whether the disk is full.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridauditlogstuck
      - alert: QuoridDeliveryBehind
        expr: min by (job, app, protocol) (quorid_delivery_lag_seconds) > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Provisioning to {{ $labels.app }} is {{ $value | humanizeDuration }} behind"
          description: Users who left may still have access to the app. For the cause, run quorid provisioning show.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddeliverybehind
      - alert: QuoridDeliveryRefused
        expr: max by (job, app) (quorid_delivery_failed_objects) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.app }} rejected {{ $value }} users, groups or memberships"
          description: For the reasons, run quorid provisioning show.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddeliveryrefused
      - alert: QuoridDeactivationsHeld
        expr: max by (job, app) (quorid_delivery_held_deactivations) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} deactivations in {{ $labels.app }} are waiting for admin approval"
          description: Review them with quorid provisioning plan. Then approve them, or undo the change.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddeactivationsheld
      - alert: QuoridCreationsHeld
        expr: max by (job, app) (quorid_delivery_held_creations) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} new accounts in {{ $labels.app }} are waiting for admin approval"
          description: Review them with quorid provisioning plan. Then approve them, or undo the change.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridcreationsheld
      - alert: QuoridSourceOverdue
        expr: min by (job, source) (quorid_source_overdue) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The sync of source {{ $labels.source }} is overdue"
          description: "Users who left may still have access. For the cause, run: quorid source show {{ $labels.source }}"
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridsourceoverdue
      - alert: QuoridFeatureLevelLow
        expr: min by (job) (quorid_feature_level_supported) > max by (job) (quorid_feature_level)
        for: 2d
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.job }}: all servers support feature level {{ $value }}, but the directory is at a lower level"
          description: The level has not risen automatically. Once you no longer need to roll back, run quorid cluster raise-level.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridfeaturelevellow
