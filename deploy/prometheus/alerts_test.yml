# Tests that each alert fires when it should, and not earlier: promtool test rules deploy/prometheus/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  # This series contains all metrics of the rules, with normal events: one failover, a wrong password now and then,
  # one backup a day.
  - name: a healthy cluster has no alert at any time
    interval: 1m
    input_series:
      - { series: 'quorid_delivery_lag_seconds{job="quorid", instance="n1", app="wiki", protocol="scim"}', values: '1x1500' }
      - { series: 'quorid_delivery_failed_objects{job="quorid", instance="n1", app="wiki", protocol="scim"}', values: '0x1500' }
      - { series: 'quorid_delivery_held_deactivations{job="quorid", instance="n1", app="wiki", protocol="scim"}', values: '0x1500' }
      - { series: 'quorid_delivery_held_creations{job="quorid", instance="n1", app="wiki", protocol="scim"}', values: '0x1500' }
      - { series: 'quorid_source_overdue{job="quorid", instance="n1", source="ad"}', values: '0x1500' }
      - { series: 'up{job="quorid", instance="n1"}', values: '1x1500' }
      - { series: 'up{job="quorid", instance="n2"}', values: '1x1500' }
      - { series: 'quorid_term{job="quorid", instance="n1"}', values: '3x100 4x1400' }
      - { series: 'quorid_term{job="quorid", instance="n2"}', values: '3x100 4x1400' }
      - { series: 'quorid_is_leader{job="quorid", instance="n1"}', values: '1x100 0x1400' }
      - { series: 'quorid_is_leader{job="quorid", instance="n2"}', values: '0x100 1x1400' }
      - { series: 'quorid_elections_total{job="quorid", instance="n1"}', values: '3x100 4x1400' }
      - { series: 'quorid_elections_total{job="quorid", instance="n2"}', values: '3x100 4x1400' }
      - { series: 'quorid_leader_probes_total{job="quorid", instance="n1"}', values: '0x100 6x1400' }
      - { series: 'quorid_leader_deaths_total{job="quorid", instance="n1"}', values: '0x100 1x1400' }
      - { series: 'quorid_state_differs{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_clock_is_wrong{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_clock_ahead_milliseconds{job="quorid", instance="n1"}', values: '20x1500' }
      - { series: 'quorid_log_applied_index{job="quorid", instance="n1"}', values: '20000+50x1500' }
      - { series: 'quorid_log_applied_index{job="quorid", instance="n2"}', values: '19990+50x1500' }
      - { series: 'quorid_checkpoint_index{job="quorid", instance="n1"}', values: '19900+50x1500' }
      - { series: 'quorid_checkpoint_index{job="quorid", instance="n2"}', values: '19900+50x1500' }
      - { series: 'quorid_logins_failed_total{job="quorid", instance="n1"}', values: '0+6x1500' }
      - { series: 'quorid_logins_held_up_total{job="quorid", instance="n1"}', values: '0+6x1500' }
      - { series: 'quorid_disk_is_low{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_creates_refused{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_backup_timestamp_seconds{job="quorid", instance="n1"}', values: '0+60x1500' }
      - { series: 'quorid_backup_complete_timestamp_seconds{job="quorid", instance="n1"}', values: '0+60x1500' }
      - { series: 'quorid_backup_remote_timestamp_seconds{job="quorid", instance="n1"}', values: '0+60x1500' }
      - { series: 'quorid_backup_failures_total{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_backup_recoverable_timestamp_seconds{job="quorid", instance="n1", place="bucket"}', values: '0+60x1500' }
      - { series: 'quorid_log_damaged_files_total{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_certificate_expires_timestamp_seconds{job="quorid", instance="n1"}', values: '9000000x1500' }
      - { series: 'quorid_public_certificate_expires_timestamp_seconds{job="quorid", instance="n1"}', values: '9000000x1500' }
      - { series: 'quorid_public_certificate_expires_timestamp_seconds{job="quorid", instance="n2"}', values: '0x1500' }
      - { series: 'quorid_audit_is_stuck{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_audit_lines_lost_total{job="quorid", instance="n1"}', values: '0x1500' }
      - { series: 'quorid_feature_level_supported{job="quorid", instance="n1"}', values: '5x1500' }
      - { series: 'quorid_feature_level{job="quorid", instance="n1"}', values: '5x1500' }
      - { series: 'quorid_requests_total{job="quorid", instance="n1", code="OK"}', values: '0+5400x1500' }
      - { series: 'quorid_requests_total{job="quorid", instance="n1", code="RESOURCE_EXHAUSTED"}', values: '0+6x1500' }
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[25h]))
        eval_time: 25h
        exp_samples: []
      - expr: count(quorid_term)
        eval_time: 25h
        exp_samples: [{ labels: '{}', value: 2 }]

  - name: nobody leads, and one server is down
    interval: 10s
    input_series:
      - { series: 'up{job="quorid", instance="n1"}', values: '1x30' }
      - { series: 'up{job="quorid", instance="n2"}', values: '1x6 0x24' }
      - { series: 'up{job="another", instance="n2"}', values: '0x30' }
      - { series: 'quorid_term{job="quorid", instance="n1"}', values: '3x30' }
      - { series: 'quorid_is_leader{job="quorid", instance="n1"}', values: '0x30' }
      - { series: 'quorid_is_leader{job="quorid", instance="n2"}', values: '1x6 stale' }
    alert_rule_test:
      - { alertname: QuoridNoLeader, eval_time: 1m, exp_alerts: [] }
      - alertname: QuoridNoLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, job: quorid }
            exp_annotations:
              summary: "quorid has no leader and cannot accept changes"
              description: A majority of the servers must be up and connected. Run quorid cluster status to see which are missing.
              runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridnoleader
      - alertname: QuoridServerDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: warning, job: quorid, instance: n2 }
            exp_annotations:
              summary: n2 is not responding
              description: The cluster keeps working as long as a majority is up. Check the server's log for why it stopped.
              runbook_url: https://github.com/quorid/quorid/blob/main/docs/operations/monitoring.md#quoridserverdown

  - name: all servers are down
    interval: 10s
    input_series:
      - { series: 'up{job="quorid", instance="n1"}', values: '1x6 0x30' }
      - { series: 'quorid_term{job="quorid", instance="n1"}', values: '3x6 stale' }
      - { series: 'quorid_is_leader{job="quorid", instance="n1"}', values: '1x6 stale' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="QuoridNoLeader"}', value: 1 }
          - { labels: '{alertname="QuoridServerDown"}', value: 1 }

  - name: elections again and again
    interval: 10s
    input_series:
      - { series: 'quorid_elections_total{job="quorid", instance="n1"}', values: '0+1x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="QuoridElections"}', value: 1 }]

  - name: connections from the leader that end while it lives
    interval: 10s
    input_series:
      - { series: 'quorid_leader_probes_total{job="quorid", instance="n1"}', values: '0+1x90' }
      - { series: 'quorid_leader_deaths_total{job="quorid", instance="n1"}', values: '2x90' }
      - { series: 'quorid_elections_total{job="quorid", instance="n1"}', values: '3x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="QuoridConnectionsReset"}', value: 1 }]

  - name: states that differ
    interval: 10s
    input_series:
      - { series: 'quorid_state_differs{job="quorid", instance="n1"}', values: '0x6 1x24' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridStateDiffers"}', value: 1 }]

  - name: a wrong clock
    interval: 10s
    input_series:
      - { series: 'quorid_clock_is_wrong{job="quorid", instance="n1"}', values: '0x6 1x24' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridClockWrong"}', value: 1 }]

  - name: a disk that takes no checkpoint
    interval: 10s
    input_series:
      - { series: 'quorid_log_applied_index{job="quorid", instance="n1"}', values: '100+100x90' }
      - { series: 'quorid_checkpoint_index{job="quorid", instance="n1"}', values: '50x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{alertname="QuoridNoCheckpoint"}', value: 1 }]

  - name: requests that are refused
    interval: 10s
    input_series:
      - { series: 'quorid_requests_total{job="quorid", instance="n1", code="RESOURCE_EXHAUSTED"}', values: '0+50x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{alertname="QuoridBusy"}', value: 1 }]

  - name: guessed passwords
    interval: 10s
    input_series:
      - { series: 'quorid_logins_failed_total{job="quorid", instance="n1"}', values: '0+10x90' }
      - { series: 'quorid_logins_held_up_total{job="quorid", instance="n1"}', values: '0+90x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{alertname="QuoridGuessing"}', value: 1 }]

  - name: a disk without room
    interval: 10s
    input_series:
      - { series: 'quorid_disk_is_low{job="quorid", instance="n1"}', values: '0x6 1x24' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridDiskLow"}', value: 1 }]

  - name: no majority with room
    interval: 10s
    input_series:
      - { series: 'quorid_creates_refused{job="quorid", instance="n1"}', values: '0x6 1x24' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridCreatesRefused"}', value: 1 }]

  - name: an old backup
    interval: 10s
    input_series:
      - { series: 'quorid_backup_timestamp_seconds{job="quorid", instance="n1"}', values: '60x20000' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 49h
        exp_samples: [{ labels: '{alertname="QuoridBackupOld"}', value: 1 }]

  - name: backups on one machine, on two, and in a bucket
    interval: 10s
    input_series:
      - { series: 'quorid_backup_complete_timestamp_seconds{job="one", instance="n1"}', values: '0+10x20000' }
      - { series: 'quorid_backup_remote_timestamp_seconds{job="one", instance="n1"}', values: '0x20000' }
      - { series: 'quorid_backup_complete_timestamp_seconds{job="two", instance="n1"}', values: '0+10x20000' }
      - { series: 'quorid_backup_complete_timestamp_seconds{job="two", instance="n2"}', values: '0+10x20000' }
      - { series: 'quorid_backup_remote_timestamp_seconds{job="two", instance="n1"}', values: '0x20000' }
      - { series: 'quorid_backup_remote_timestamp_seconds{job="bucket", instance="n1"}', values: '0+10x20000' }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 50h
        exp_samples: [{ labels: '{alertname="QuoridBackupsInsufficient", job="one"}', value: 1 }]

  - name: a damaged file of the log
    interval: 10s
    input_series:
      - { series: 'quorid_log_damaged_files_total{job="quorid", instance="n1"}', values: '0x6 1x24' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridLogDamaged"}', value: 1 }]

  - name: a backup that failed
    interval: 10s
    input_series:
      - { series: 'quorid_backup_failures_total{job="quorid", instance="n1"}', values: '0x6 1x24' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridBackupFailed"}', value: 1 }]

  - name: a bucket that gets no log, beside a directory that does
    interval: 10s
    input_series:
      - { series: 'quorid_backup_recoverable_timestamp_seconds{job="quorid", instance="n1", place="bucket"}', values: '60x60' }
      - { series: 'quorid_backup_recoverable_timestamp_seconds{job="quorid", instance="n1", place="directory"}', values: '0+10x60' }
    promql_expr_test:
      - expr: count by (alertname, place) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: count by (alertname, place) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="QuoridArchiveBehind", place="bucket"}', value: 1 }]

  - name: a certificate that ends
    interval: 10s
    input_series:
      - { series: 'quorid_certificate_expires_timestamp_seconds{job="quorid", instance="n1"}', values: '2000000x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridCertificateExpires"}', value: 1 }]

  - name: a public certificate that ends
    interval: 10s
    input_series:
      - { series: 'quorid_public_certificate_expires_timestamp_seconds{job="quorid", instance="n1"}', values: '1000000x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridPublicCertificateExpires"}', value: 1 }]

  - name: an audit log without room
    interval: 10s
    input_series:
      - { series: 'quorid_audit_is_stuck{job="quorid", instance="n1"}', values: '0x6 1x24' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="QuoridAuditLogStuck"}', value: 1 }]

  - name: apps that fall behind, refuse objects, and have a brake that holds
    interval: 10s
    input_series:
      - { series: 'quorid_delivery_lag_seconds{job="quorid", instance="n1", app="wiki", protocol="scim"}', values: '0+10x120' }
      - { series: 'quorid_delivery_lag_seconds{job="quorid", instance="n1", app="chat", protocol="scim"}', values: '1x120' }
      - { series: 'quorid_delivery_failed_objects{job="quorid", instance="n1", app="chat", protocol="scim"}', values: '2x120' }
      - { series: 'quorid_delivery_held_deactivations{job="quorid", instance="n1", app="git", protocol="scim"}', values: '40x120' }
      - { series: 'quorid_delivery_held_creations{job="quorid", instance="n1", app="crm", protocol="scim"}', values: '30x120' }
    promql_expr_test:
      - expr: count by (alertname, app) (ALERTS{alertstate="firing"})
        eval_time: 17m
        exp_samples:
          - { labels: '{alertname="QuoridDeliveryBehind", app="wiki"}', value: 1 }
          - { labels: '{alertname="QuoridDeliveryRefused", app="chat"}', value: 1 }
          - { labels: '{alertname="QuoridDeactivationsHeld", app="git"}', value: 1 }
          - { labels: '{alertname="QuoridCreationsHeld", app="crm"}', value: 1 }

  - name: a source that is overdue, and one that only a stale server sees as overdue
    interval: 10s
    input_series:
      - { series: 'quorid_source_overdue{job="quorid", instance="n1", source="hr"}', values: '0x6 1x24' }
      - { series: 'quorid_source_overdue{job="quorid", instance="n2", source="hr"}', values: '0x6 1x24' }
      - { series: 'quorid_source_overdue{job="quorid", instance="n1", source="ad"}', values: '0x30' }
      - { series: 'quorid_source_overdue{job="quorid", instance="n2", source="ad"}', values: '1x30' }
    promql_expr_test:
      - expr: count by (alertname, source) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="QuoridSourceOverdue", source="hr"}', value: 1 }]

  - name: a feature level that was forgotten
    interval: 10s
    input_series:
      - { series: 'quorid_feature_level_supported{job="quorid", instance="n1"}', values: '5x18000' }
      - { series: 'quorid_feature_level{job="quorid", instance="n1"}', values: '4x18000' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 49h
        exp_samples: [{ labels: '{alertname="QuoridFeatureLevelLow"}', value: 1 }]

  - name: a server that is behind
    interval: 10s
    input_series:
      - { series: 'quorid_log_applied_index{job="quorid", instance="n1"}', values: '20000+500x90' }
      - { series: 'quorid_log_applied_index{job="quorid", instance="n2"}', values: '15000x90' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - labels: 'ALERTS{alertname="QuoridBehind", alertstate="firing", instance="n2", job="quorid", severity="warning"}'
            value: 1
