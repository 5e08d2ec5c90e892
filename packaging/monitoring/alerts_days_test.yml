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
  - interval: 1m
    input_series: # both tokens expire after an hour, and the second one is revoked before that
      - {series: 'grizzly_token_expiry_timestamp_seconds{node="node1",token="shop"}', values: "3600x1600"}
      - {series: 'grizzly_token_expiry_timestamp_seconds{node="node2",token="shop"}', values: "3600x1600"}
      - {series: 'grizzly_token_expiry_timestamp_seconds{node="node1",token="old"}', values: "3600x20 stale"}
    alert_rule_test:
      - eval_time: 30m
        alertname: GrizzlyTokenEnds
        exp_alerts: &shop
          - exp_labels: {severity: warning, token: shop}
            exp_annotations:
              summary: "the token shop ends at 1970-01-01 01:00:00 +0000 UTC"
              description: "Give its clients a new token, and revoke this one."
      - {eval_time: 24h, alertname: GrizzlyTokenEnds, exp_alerts: *shop}
      - {eval_time: 26h, alertname: GrizzlyTokenEnds, exp_alerts: []}
