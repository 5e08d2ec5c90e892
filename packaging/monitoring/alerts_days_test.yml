# Tests of the alerts that look back for days. They need a longer evaluation interval than alerts_test.yml.
rule_files: [alerts.yml]
evaluation_interval: 30m
tests:
  - interval: 30m
    input_series: # neither cluster makes a backup, but only the first one has writes
      - {series: 'grizzly_backup_age_seconds{instance="a",node="node1",role="master"}', values: "0+1800x100"}
      - {series: 'grizzly_archived_lsn{instance="a",node="node1",role="master"}', values: "0+5x100"}
      - {series: 'grizzly_backup_age_seconds{instance="b",node="node1",role="master"}', values: "0+1800x100"}
      - {series: 'grizzly_archived_lsn{instance="b",node="node1",role="master"}', values: "7x100"}
    alert_rule_test:
      - {eval_time: 47h, alertname: GrizzlyBackupOld, exp_alerts: []}
      - eval_time: 49h
        alertname: GrizzlyBackupOld
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, node: node1, role: master}
            exp_annotations: {summary: "the newest backup in the bucket is more than two days old, although there were writes"}
