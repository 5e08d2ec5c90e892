# promtool test rules: the alerts speak when they should, and not before.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'grizzly_is_master{instance="a",node="node1",role="master"}', values: "1x8 stale"}
      - {series: 'grizzly_is_master{instance="b",node="node2",role="replica"}', values: "0x28"}
      - {series: 'grizzly_ready{instance="a",node="node1",role="master"}', values: "1x8 stale"}
      - {series: 'grizzly_ready{instance="b",node="node2",role="replica"}', values: "1x28"}
      - {series: 'up{job="grizzly",instance="a"}', values: "1x8 0x20"}
      - {series: 'grizzly_supervisor_failovers_total{instance="b"}', values: "0x8 1x20"}
      - {series: 'grizzly_supervisor_seen_timestamp_seconds{instance="b"}', values: "0+15x28"}
      - {series: 'grizzly_supervisor_node_up{instance="b",member="node1"}', values: "1x8 0x28"}
      - {series: 'grizzly_write_stalled{instance="b"}', values: "0x8 1x20"}
      - {series: 'grizzly_low_space{node="node2"}', values: "0x8 1x20"}
      - {series: 'grizzly_replication_lag_seconds{node="node2",role="replica"}', values: "0x8 20x20"}
    alert_rule_test:
      - {eval_time: 1m45s, alertname: GrizzlyNoMaster, exp_alerts: []}
      - {eval_time: 1m45s, alertname: GrizzlyFailover, exp_alerts: []}
      - {eval_time: 1m45s, alertname: GrizzlyLowSpace, exp_alerts: []}
      - {eval_time: 1m45s, alertname: GrizzlyWriteStalled, exp_alerts: []}
      - eval_time: 2m15s
        alertname: GrizzlyWriteStalled
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "no write commits: a record has made no progress towards its quorum for 10 s"
              description: "grizzly-supervisor status names the voters that lack it."
      - {eval_time: 5m, alertname: GrizzlySupervisorGone, exp_alerts: []}
      - eval_time: 5m
        alertname: GrizzlyNoMaster
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "no node accepts writes"
              description: "No node is a master with a quorum. grizzly-supervisor status says which nodes are missing (no master: ...)."
      - eval_time: 5m
        alertname: GrizzlyFailover
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "a master was lost and replaced"
              description: "grizzly-supervisor events says why, and how long there was no master."
      - eval_time: 5m
        alertname: GrizzlyLowSpace
        exp_alerts:
          - exp_labels: {severity: critical, node: node2}
            exp_annotations: {summary: "node2 accepts no writes: its disk is almost full"}
      - eval_time: 5m
        alertname: GrizzlyReplicaLags
        exp_alerts:
          - exp_labels: {severity: warning, node: node2, role: replica}
            exp_annotations: {summary: "node2 is 20s behind"}
  - interval: 1m
    input_series: # ends in 100 days, in one day, long ago; without TLS
      - {series: 'grizzly_certificate_expiry_timestamp_seconds{node="node1"}', values: "8640000x20"}
      - {series: 'grizzly_certificate_expiry_timestamp_seconds{node="node2"}', values: "86400x20"}
      - {series: 'grizzly_certificate_expiry_timestamp_seconds{node="node3"}', values: "1x20"}
      - {series: 'grizzly_certificate_expiry_timestamp_seconds{node="node4"}', values: "0x20"}
    alert_rule_test:
      - {eval_time: 5m, alertname: GrizzlyCertificateEnds, exp_alerts: []}
      - eval_time: 15m
        alertname: GrizzlyCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, node: node2}
            exp_annotations:
              summary: "the certificate of node2 ends within two weeks"
              description: "Renew tls.cert_file. After it expires, nodes and clients refuse to connect."
          - exp_labels: {severity: warning, node: node3}
            exp_annotations:
              summary: "the certificate of node3 ends within two weeks"
              description: "Renew tls.cert_file. After it expires, nodes and clients refuse to connect."
  - interval: 1m
    input_series:
      - {series: 'grizzly_catch_up_seconds{node="node2",role="replica"}', values: "30x15"}
      - {series: 'grizzly_catch_up_seconds{node="node3",role="replica"}', values: "+Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf"}
    alert_rule_test:
      - {eval_time: 5m, alertname: GrizzlyReplicaNeverCatchesUp, exp_alerts: []}
      - eval_time: 12m
        alertname: GrizzlyReplicaNeverCatchesUp
        exp_alerts:
          - exp_labels: {severity: warning, node: node3, role: replica}
            exp_annotations:
              summary: "node3 does not get nearer to its master"
              description: "Clients write more than it can take. Compare its disk and processor with the master's."
  - interval: 15s
    input_series: # the supervisor of b dies after 1m, that of d is stopped; the host of node3 dies after 2m
      - {series: 'grizzly_supervisor_seen_timestamp_seconds{instance="a"}', values: "0+15x40"}
      - {series: 'grizzly_supervisor_seen_timestamp_seconds{instance="b"}', values: "0+15x4 60x35"}
      - {series: 'grizzly_supervisor_seen_timestamp_seconds{instance="d"}', values: "0+15x4 stale"}
      - {series: 'grizzly_is_master{instance="d"}', values: "0x40"}
      - {series: 'grizzly_supervisor_node_up{instance="a",member="node3"}', values: "1x8 0x31"}
      - {series: 'grizzly_supervisor_node_up{instance="b",member="node3"}', values: "1x40"}
    alert_rule_test:
      - {eval_time: 1m, alertname: GrizzlySupervisorGone, exp_alerts: []}
      - eval_time: 3m
        alertname: GrizzlySupervisorGone
        exp_alerts:
          - exp_labels: {severity: critical, instance: b}
            exp_annotations:
              summary: "no supervisor runs on the host of b"
              description: &gone "The nodes go on serving, but this host restarts no node and elects no master. Start the supervisor: it takes over the running nodes."
          - exp_labels: {severity: critical, instance: d}
            exp_annotations: {summary: "no supervisor runs on the host of d", description: *gone}
      - {eval_time: 6m, alertname: GrizzlyMemberDown, exp_alerts: []}
      - eval_time: 8m
        alertname: GrizzlyMemberDown
        exp_alerts:
          - exp_labels: {severity: warning, member: node3}
            exp_annotations: &down
              summary: "node3 is not up"
              description: "If another node is lost, there may be no quorum. grizzly-supervisor status says what is wrong with this one."
  - interval: 15s
    input_series: # three clusters: one is well, one has no master, one is not scraped
      - {series: 'grizzly_is_master{cluster="well",instance="a"}', values: "1x40"}
      - {series: 'grizzly_ready{cluster="well",instance="a"}', values: "1x40"}
      - {series: 'grizzly_supervisor_seen_timestamp_seconds{cluster="well",instance="a"}', values: "0+15x40"}
      - {series: 'grizzly_supervisor_node_up{cluster="well",instance="a",member="node3"}', values: "1x40"}
      - {series: 'grizzly_is_master{cluster="ill",instance="b"}', values: "0x40"}
      - {series: 'grizzly_ready{cluster="ill",instance="b"}', values: "1x40"}
      - {series: 'grizzly_supervisor_seen_timestamp_seconds{cluster="ill",instance="b"}', values: "0+15x40"}
      - {series: 'grizzly_supervisor_node_up{cluster="ill",instance="b",member="node3"}', values: "0x40"}
      - {series: 'grizzly_supervisor_failovers_total{cluster="ill",instance="b"}', values: "0x8 1x31"}
      - {series: 'grizzly_supervisor_node_restarts_total{cluster="ill",instance="b",member="node3"}', values: "0+1x40"}
      - {series: 'up{job="grizzly",cluster="dark",instance="c"}', values: "0x40"}
    alert_rule_test:
      - eval_time: 1m
        alertname: GrizzlyNoMaster
        exp_alerts:
          - exp_labels: {severity: critical, cluster: ill}
            exp_annotations: &no_master
              summary: "no node accepts writes"
              description: "No node is a master with a quorum. grizzly-supervisor status says which nodes are missing (no master: ...)."
          - {exp_labels: {severity: critical, cluster: dark}, exp_annotations: *no_master}
      - eval_time: 8m
        alertname: GrizzlyMemberDown
        exp_alerts: [{exp_labels: {severity: warning, cluster: ill, member: node3}, exp_annotations: *down}]
      - eval_time: 8m
        alertname: GrizzlyMemberRestarts
        exp_alerts:
          - exp_labels: {severity: warning, cluster: ill, member: node3}
            exp_annotations: {summary: "node3 ends again and again"}
      - eval_time: 8m
        alertname: GrizzlyFailover
        exp_alerts:
          - exp_labels: {severity: warning, cluster: ill}
            exp_annotations:
              summary: "a master was lost and replaced"
              description: "grizzly-supervisor events says why, and how long there was no master."
  - interval: 1m
    input_series: # node1 repairs a page; node2 is damaged from its start, and stays so; node3 is well, and does not scrub
      - {series: 'grizzly_pages_damaged_total{node="node1",role="master"}', values: "0x9 1x90"}
      - {series: 'grizzly_pages_repaired_total{node="node1",role="master"}', values: "0x10 1x89"}
      - {series: 'grizzly_scrub_age_seconds{node="node1",role="master"}', values: "86400+60x100"}
      - {series: 'grizzly_pages_damaged_total{node="node2",role="replica"}', values: "2x100"}
      - {series: 'grizzly_pages_repaired_total{node="node2",role="replica"}', values: "1x100"}
      - {series: 'grizzly_scrub_age_seconds{node="node2",role="replica"}', values: "259000+60x100"}
      - {series: 'grizzly_pages_damaged_total{node="node3",role="replica"}', values: "0x100"}
      - {series: 'grizzly_pages_repaired_total{node="node3",role="replica"}', values: "0x100"}
    alert_rule_test:
      - {eval_time: 3m, alertname: GrizzlyPagesNotRepaired, exp_alerts: []}
      - {eval_time: 3m, alertname: GrizzlyScrubOverdue, exp_alerts: []}
      - eval_time: 20m
        alertname: GrizzlyPagesDamaged
        exp_alerts:
          - exp_labels: {severity: warning, node: node1}
            exp_annotations: {summary: "node1 found damaged pages: check its disk"}
          - exp_labels: {severity: warning, node: node2}
            exp_annotations: {summary: "node2 found damaged pages: check its disk"}
      - {eval_time: 90m, alertname: GrizzlyPagesDamaged, exp_alerts: []}
      - eval_time: 20m
        alertname: GrizzlyPagesNotRepaired
        exp_alerts:
          - exp_labels: {severity: critical, node: node2}
            exp_annotations:
              summary: "node2 has damaged pages that are not repaired"
              description: "A repair needs another node with an intact copy. Check grizzly-supervisor status and this node's log."
      - eval_time: 20m
        alertname: GrizzlyScrubOverdue
        exp_alerts:
          - exp_labels: {severity: warning, node: node2}
            exp_annotations: {summary: "node2 has not completed a scrub for three days: damage may go unnoticed"}
  - interval: 1m
    input_series: # crm fails and falls behind; search has a burst, and one failed batch
      - {series: 'grizzly_sink_failing{node="node1",role="master",sink="crm"}', values: "0x2 1x20"}
      - {series: 'grizzly_sink_lag_events{node="node1",role="master",sink="crm"}', values: "0+50000x22"}
      - {series: 'grizzly_sink_failing{node="node1",role="master",sink="search"}', values: "0x14 1 0x7"}
      - {series: 'grizzly_sink_lag_events{node="node1",role="master",sink="search"}', values: "900x12 2000000x5 900x4"}
    alert_rule_test:
      - {eval_time: 6m, alertname: GrizzlySinkFails, exp_alerts: []}
      - {eval_time: 9m, alertname: GrizzlySinkLags, exp_alerts: []}
      - eval_time: 15m
        alertname: GrizzlySinkFails
        exp_alerts:
          - exp_labels: {severity: warning, sink: crm}
            exp_annotations: {summary: "the sink crm does not deliver: SHOW SINKS says why"}
      - eval_time: 15m
        alertname: GrizzlySinkLags
        exp_alerts:
          - exp_labels: {severity: warning, sink: crm}
            exp_annotations: {summary: "the sink crm is far behind, and may miss events when they are pruned"}
  - interval: 1m
    input_series: # a has a lasting problem; b restarts a node
      - {series: 'grizzly_problems{cluster="a"}', values: "0 1x5 2x10"}
      - {series: 'grizzly_problems{cluster="b"}', values: "0x12 1x3"}
    alert_rule_test:
      - eval_time: 15m
        alertname: GrizzlyProblems
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a}
            exp_annotations: {summary: "the cluster has problems: grizzly-supervisor status lists them with their remedies"}
  - interval: 15s
    input_series:
      - {series: 'grizzly_http_replies_total{instance="a",class="2xx"}', values: "0+100x28"}
      - {series: 'grizzly_requests_failed_total{instance="a",code="TIMEOUT"}', values: "0+10x28"}
      - {series: 'grizzly_http_replies_total{instance="b",class="2xx"}', values: "0+100x28"}
      - {series: 'grizzly_requests_failed_total{instance="b",code="OVERLOADED"}', values: "0+10x28"}
      - {series: 'grizzly_http_replies_total{instance="c",class="2xx"}', values: "0+100x28"}
      - {series: 'grizzly_requests_failed_total{instance="c",code="NO_QUORUM"}', values: "0+10x28"}
      - {series: 'grizzly_http_replies_total{instance="d",class="2xx"}', values: "0+100x28"}
      - {series: 'grizzly_requests_failed_total{instance="d",code="CONSTRAINT"}', values: "0+10x28"}
    alert_rule_test:
      - eval_time: 5m
        alertname: GrizzlyErrors
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "more than one in twenty answers of a is an error of the server"}
          - exp_labels: {severity: critical, instance: b}
            exp_annotations: {summary: "more than one in twenty answers of b is an error of the server"}
          - exp_labels: {severity: critical, instance: c}
            exp_annotations: {summary: "more than one in twenty answers of c is an error of the server"}
  - interval: 1m
    input_series:
      - {series: 'grizzly_setup_finding{cluster="shop",code="not_restorable"}', values: "1x10"}
      - {series: 'grizzly_setup_finding{cluster="blog",code="reload_pending"}', values: "1x10"}
    alert_rule_test:
      - {eval_time: 4m, alertname: GrizzlyNotRestorable, exp_alerts: []}
      - eval_time: 6m
        alertname: GrizzlyNotRestorable
        exp_alerts:
          - exp_labels: {severity: critical, cluster: shop}
            exp_annotations:
              summary: "a restore from the bucket would not give this cluster: grizzly-supervisor status says why"
