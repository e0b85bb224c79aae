# Copied from deploy/prometheus by deploy/helm/generate.sh.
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
          summary: "{{ $labels.job }}: no server leads, so nothing can be changed"
          description: A majority of the servers has to be up and connected. quorid cluster status says who is missing.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridnoleader
      - alert: QuoridServerDown
        expr: up == 0 and on (job) max_over_time(quorid_term[1d])
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: The cluster goes on as long as a majority is left. The log of the server says why it ended.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridserverdown
      - alert: QuoridElections
        expr: max by (job) (increase(quorid_elections_total[15m])) > 4
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | printf \"%.0f\" }} elections within 15 minutes"
          description: The time-outs are too short, a disk is slow, or the network is bad.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridelections
      - alert: QuoridConnectionsReset
        expr: >-
          increase(quorid_leader_probes_total[15m]) > 4
          and increase(quorid_leader_deaths_total[15m]) == 0
          and increase(quorid_elections_total[15m]) == 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: connections from the leader end again and again"
          description: Something between the servers resets them, such as a firewall.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridconnectionsreset
      - alert: QuoridStateDiffers
        expr: quorid_state_differs == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the state of another server is not the same"
          description: No majority tells which state is right. Make a backup, and compare the servers by quorid cluster verify.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridstatediffers
      - alert: QuoridLogDamaged
        expr: increase(quorid_log_damaged_files_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found damage in its log"
          description: Keep it running until it logs log_mended. Then make a backup, and test its disk.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridlogdamaged
      - alert: QuoridClockWrong
        expr: quorid_clock_is_wrong == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the clock is wrong, so that this server does not lead"
          description: quorid_clock_ahead_milliseconds says by how much. Is its time synchronised?
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridclockwrong
      - alert: QuoridBehind
        expr: >-
          max by (job) (quorid_log_applied_index) - on (job) group_right () quorid_log_applied_index > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} changes behind"
          description: Its disk, its processor or its network is too slow, or it is still catching up.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbehind
      - alert: QuoridNoCheckpoint
        expr: quorid_log_applied_index > quorid_checkpoint_index and changes(quorid_checkpoint_index[5m]) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has written no checkpoint for 5 minutes"
          description: Its disk cannot keep up. A restart would take long.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridnocheckpoint
      - alert: QuoridBusy
        expr: sum by (job, instance) (rate(quorid_requests_total{code="RESOURCE_EXHAUSTED"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | printf \"%.1f\" }} requests a second"
          description: There are more requests or passwords than it can handle, or no room on the disks.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbusy
      - alert: QuoridGuessing
        expr: sum by (job) (rate(quorid_logins_failed_total[5m]) + rate(quorid_logins_held_up_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | printf \"%.1f\" }} logins fail each second"
          description: Somebody guesses passwords, or a program has an old one. The logs name addresses and accounts.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridguessing
      - alert: QuoridDiskLow
        expr: quorid_disk_is_low == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the disk of the data directory is nearly full"
          description: A server whose disk is full stops. Make room on it.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddisklow
      - alert: QuoridCreatesRefused
        expr: max by (job) (quorid_creates_refused) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} takes no new accounts, groups and members"
          description: No majority of the servers has free space on its disk.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridcreatesrefused
      - alert: QuoridBackupOld
        expr: time() - (quorid_backup_timestamp_seconds > 0) > 2 * 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} made its last backup {{ $value | humanizeDuration }} ago"
          description: Two days are right for a backup a day. Change the number if yours are made less often.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbackupold
      - alert: QuoridBackupsInsufficient
        expr: >-
          max by (job) (quorid_backup_remote_timestamp_seconds) < time() - 2 * 86400
          unless count by (job) (quorid_backup_complete_timestamp_seconds > time() - 2 * 86400) >= 2
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has no recent backup with the keys that outlives the loss of a machine"
          description: quorid backup show says what is missing.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbackupsinsufficient
      - alert: QuoridBackupFailed
        expr: increase(quorid_backup_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} could not make a backup"
          description: Its log says why, with the event backup_failed.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridbackupfailed
      - alert: QuoridArchiveBehind
        expr: time() - max by (job, place) (quorid_backup_recoverable_timestamp_seconds) > 300
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a restore from the {{ $labels.place }} would lose more than five minutes"
          description: quorid backup show has the reason.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridarchivebehind
      - alert: QuoridCertificateExpires
        expr: quorid_certificate_expires_timestamp_seconds - time() < 30 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: a certificate expires in {{ $value | humanizeDuration }}"
          description: Nobody connects to a server whose certificate has expired. Renew it, or the authority if that ends first.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridcertificateexpires
      - alert: QuoridPublicCertificateExpires
        expr: (quorid_public_certificate_expires_timestamp_seconds > 0) - time() < 14 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the public certificate expires in {{ $value | humanizeDuration }}"
          description: Browsers refuse the server after that. Renew the certificate, and copy it to the server.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridpubliccertificateexpires
      - alert: QuoridAuditLogStuck
        expr: quorid_audit_is_stuck == 1 or increase(quorid_audit_lines_lost_total[15m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log"
          description: Its log says why, with the event audit_failed. Is the disk full?
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridauditlogstuck
      - alert: QuoridDeliveryBehind
        expr: min by (job, app, protocol) (quorid_delivery_lag_seconds) > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.app }} has lacked a change for {{ $value | humanizeDuration }}"
          description: People who have left may still be in the app. See the cause by quorid provisioning show.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddeliverybehind
      - alert: QuoridDeliveryRefused
        expr: max by (job, app) (quorid_delivery_failed_objects) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.app }} refuses {{ $value }} users, groups or memberships"
          description: See its reasons by quorid provisioning show.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddeliveryrefused
      - alert: QuoridDeactivationsHeld
        expr: max by (job, app) (quorid_delivery_held_deactivations) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} deactivations at {{ $labels.app }} wait for an operator"
          description: Read them by quorid provisioning plan. Then undo the change, or approve them.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoriddeactivationsheld
      - alert: QuoridCreationsHeld
        expr: max by (job, app) (quorid_delivery_held_creations) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} new accounts at {{ $labels.app }} wait for an operator"
          description: Read them by quorid provisioning plan. Then undo the change, or approve them.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridcreationsheld
      - alert: QuoridSourceOverdue
        expr: min by (job, source) (quorid_source_overdue) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The sync of the source {{ $labels.source }} is overdue"
          description: "Users who left may still have access. For the cause, run: quorid source show {{ $labels.source }}"
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridsourceoverdue
      - alert: QuoridFeatureLevelLow
        expr: min by (job) (quorid_feature_level_supported) > max by (job) (quorid_feature_level)
        for: 1d
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.job }}: all servers support feature level {{ $value }}, and the directory is below it"
          description: When no server will go back to the old version, raise it by quorid cluster raise-level.
          runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridfeaturelevellow
