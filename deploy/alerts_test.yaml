# promtool test rules deploy/alerts_test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  # Nodes n1 and n2 die after 30 s. The third one has no quorum.
  - name: two of three nodes are dead
    interval: 15s
    input_series:
      - {series: 'up{job="anode", instance="n1"}', values: '1x2 0x40'}
      - {series: 'up{job="anode", instance="n2"}', values: '1x2 0x40'}
      - {series: 'up{job="anode", instance="n3"}', values: '1x42'}
      - {series: 'anode_replica_serving{job="anode", instance="n1", shard="0"}', values: '1x2 stale'}
      - {series: 'anode_replica_serving{job="anode", instance="n2", shard="0"}', values: '0x2 stale'}
      - {series: 'anode_replica_serving{job="anode", instance="n3", shard="0"}', values: '0x42'}
      - {series: 'anode_problems{job="anode", instance="n3", cause="no_quorum", severity="failure"}', values: '_x3 1x39'}
    alert_rule_test:
      - {eval_time: 30s, alertname: AnodeNoLeader}
      - eval_time: 90s
        alertname: AnodeNoLeader
        exp_alerts:
          - exp_labels: {severity: page, job: anode, shard: "0"}
            exp_annotations:
              summary: "Shard 0 has no leader: nothing is read or written there"
              description: "`anode status` says why. Start the nodes that do not answer. Do not restart the others."
      - eval_time: 3m
        alertname: AnodeFailure
        exp_alerts:
          - exp_labels: {severity: page, job: anode, instance: n3, cause: no_quorum}
            exp_annotations:
              summary: "n3 is not ready: no_quorum"
              description: "`anode health` on the node says what to do."
      - eval_time: 3m
        alertname: AnodeNodeDown
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, instance: n1}
            exp_annotations:
              summary: "n1 does not answer"
              description: "Its shards go on as long as more than half of their replicas run. Start the node."
          - exp_labels: {severity: ticket, job: anode, instance: n2}
            exp_annotations:
              summary: "n2 does not answer"
              description: "Its shards go on as long as more than half of their replicas run. Start the node."

  - name: a sick node and a bad link are named
    interval: 15s
    input_series:
      - {series: 'anode_member_problems{job="anode", instance="n1", cause="sick", member="n2"}', values: '1x3 stale'}
      - {series: 'anode_member_problems{job="anode", instance="n1", cause="bad_link", member="n3"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: AnodeNodeSick
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, member: n2}
            exp_annotations:
              summary: "n2 serves much worse than the other nodes"
              description: "Others lead its shards if they can. `anode status` and their logs say what was measured."
      - eval_time: 3m
        alertname: AnodeLinkBad
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, instance: n1, member: n3}
            exp_annotations:
              summary: "The link between n1 and n3 is cut, slow, or loses packets"
              description: "`anode status` says which. Look at cables, firewalls and routes."
      - {eval_time: 15m, alertname: AnodeNodeSick}

  # Nobody reports that a shard has no leader.
  - name: all nodes of a shard are dead
    interval: 15s
    input_series:
      - {series: 'up{job="anode", instance="n1"}', values: '1x2 0x400'}
      - {series: 'up{job="anode", instance="n2"}', values: '1x402'}
      - {series: 'anode_replica_serving{job="anode", instance="n1", shard="0"}', values: '1x2 stale'}
      - {series: 'anode_replica_serving{job="anode", instance="n2", shard="1"}', values: '1x402'}
    alert_rule_test:
      - eval_time: 95m
        alertname: AnodeNoLeader
        exp_alerts:
          - exp_labels: {severity: page, job: anode, shard: "0"}
            exp_annotations:
              summary: "Shard 0 has no leader: nothing is read or written there"
              description: "`anode status` says why. Start the nodes that do not answer. Do not restart the others."

  # One pod loses its host after 30 s, and the last one after 20 minutes.
  - name: pods are pending
    interval: 15s
    input_series:
      - {series: 'up{job="anode", instance="n1"}', values: '1x2 stale'}
      - {series: 'up{job="anode", instance="n2"}', values: '1x80 stale'}
      - {series: 'anode_replica_serving{job="anode", instance="n2", shard="0"}', values: '1x80 stale'}
      - {series: 'anode_problems{job="anode", instance="n2", cause="silent", severity="warning"}', values: '_x3 1x77 stale'}
    alert_rule_test:
      - eval_time: 17m
        alertname: AnodeWarning
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, instance: n2, cause: silent}
            exp_annotations:
              summary: "n2 is ready, and warns: silent"
              description: "`anode health` on the node says what to do before it becomes a failure."
      - {eval_time: 17m, alertname: AnodeNoTargets}
      - eval_time: 23m
        alertname: AnodeNoTargets
        exp_alerts:
          - exp_labels: {severity: page, job: anode}
            exp_annotations:
              summary: "All nodes of anode are gone from the targets of Prometheus"
              description: "On Kubernetes, `kubectl describe pods` says why they do not run."
      - {eval_time: 85m, alertname: AnodeNoTargets}

  # The old leader was scraped after the change, and the new one before it. So for one interval, no
  # node seems to lead.
  - name: a change of leader
    interval: 15s
    input_series:
      - {series: 'up{job="anode", instance="n1"}', values: '1x40'}
      - {series: 'up{job="anode", instance="n2"}', values: '1x40'}
      - {series: 'anode_replica_serving{job="anode", instance="n1", shard="0"}', values: '1x4 0x36'}
      - {series: 'anode_replica_serving{job="anode", instance="n2", shard="0"}', values: '0x5 1x35'}
      - {series: 'anode_problems{job="anode", instance="n1", cause="electing", severity="passing"}', values: '_x4 1 stale'}
    alert_rule_test:
      - {eval_time: 75s, alertname: AnodeNoLeader}
      - {eval_time: 90s, alertname: AnodeNoLeader}
      - {eval_time: 5m, alertname: AnodeNoLeader}
      - {eval_time: 5m, alertname: AnodeFailure}
      - {eval_time: 5m, alertname: AnodeNodeDown}

  - name: a node is out of memory
    interval: 15s
    input_series:
      - {series: 'anode_requests_refused_total{job="anode", instance="n1", shard="0", reason="out_of_memory"}', values: '0+30x60'}
      - {series: 'anode_requests_refused_total{job="anode", instance="n1", shard="0", reason="not_leader"}', values: '0+30x60'}
    alert_rule_test:
      - eval_time: 12m
        alertname: AnodeRequestsRefused
        exp_alerts:
          - exp_labels: {severity: page, job: anode, instance: n1, reason: out_of_memory}
            exp_annotations:
              summary: "n1 refuses requests: out_of_memory"
              description: "A limit is reached. Clients get the error \"overloaded\", or wait."

  # Shard 0 starts cold at second 600, and its node restarts later. An operator accepts the loss of
  # shard 1. Shard 2 counts a split. Shard 3 loses nothing.
  - name: losses of data
    interval: 1m
    input_series:
      - {series: 'anode_data_loss_timestamp_seconds{job="anode", instance="n1", shard="0"}', values: '0x4 _x5 600x5 0x100'}
      - {series: 'anode_accepted_loss_may_split_timestamp_seconds{job="anode", instance="n1", shard="0"}', values: '0x115'}
      - {series: 'anode_accepted_loss_may_split_timestamp_seconds{job="anode", instance="n1", shard="1"}', values: '0x9 600x105'}
      - {series: 'anode_transactions_split_total{job="anode", instance="n1", shard="2"}', values: '0x9 1x105'}
      - {series: 'anode_data_loss_timestamp_seconds{job="anode", instance="n1", shard="3"}', values: '0x115'}
    alert_rule_test:
      - {eval_time: 9m, alertname: AnodeDataLoss}
      - {eval_time: 9m, alertname: AnodeTransactionsSplit}
      - eval_time: 30m
        alertname: AnodeDataLoss
        exp_alerts:
          - exp_labels: {severity: page, job: anode, shard: "0"}
            exp_annotations:
              summary: "Shard 0 has lost data, and serves again"
              description: "After a power cut, the writes of the last moment may be missing. The logs of its nodes say more: look for \"data loss\"."
      - eval_time: 30m
        alertname: AnodeTransactionsSplit
        exp_alerts:
          - exp_labels: {severity: page, job: anode, shard: "1"}
            exp_annotations:
              summary: "Shard 1 can lack its part of transactions that other shards have"
              description: "Check what your data must add up to, or restore a backup into an empty cluster."
          - exp_labels: {severity: page, job: anode, shard: "2"}
            exp_annotations:
              summary: "Shard 2 can lack its part of transactions that other shards have"
              description: "Check what your data must add up to, or restore a backup into an empty cluster."
      - {eval_time: 80m, alertname: AnodeDataLoss}
      - {eval_time: 80m, alertname: AnodeTransactionsSplit}

  # Shard 1 waits for its turn while a node copies shard 0. The copy stops after 20 minutes.
  - name: a change of members stops
    interval: 1m
    input_series:
      - {series: 'anode_members_wanted{job="anode", instance="n1", shard="1"}', values: '3x60'}
      - {series: 'anode_configuration{job="anode", instance="n1", shard="1"}', values: '0x60'}
      - {series: 'anode_learner_copied_bytes{job="anode", instance="n4", shard="0"}', values: '0+1000x20 20000x40'}
    alert_rule_test:
      - {eval_time: 30m, alertname: AnodeChangeStuck}
      - eval_time: 40m
        alertname: AnodeChangeStuck
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode}
            exp_annotations:
              summary: "A change of members makes no progress"
              description: "`anode status` says what it waits for. `anode rebalance --cancel` ends it."

  - name: slots stop moving after 20 minutes
    interval: 1m
    input_series:
      - {series: 'anode_slots_awaited{job="anode", instance="n1", shard="1"}', values: '8192-100x20 6192x40'}
      - {series: 'anode_slots_owned{job="anode", instance="n1", shard="1"}', values: '0+100x20 2000x40'}
    alert_rule_test:
      - {eval_time: 30m, alertname: AnodeMoveStuck}
      - eval_time: 40m
        alertname: AnodeMoveStuck
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode}
            exp_annotations:
              summary: "A change of the number of shards makes no progress"
              description: "`anode status` says what it waits for. `anode rebalance --cancel` ends it."

  # The leader's node is drained, hands its shard to n2, and is switched off.
  - name: a node retires
    interval: 15s
    input_series:
      - {series: 'up{job="anode", instance="n1"}', values: '1x4 0x80'}
      - {series: 'up{job="anode", instance="n2"}', values: '1x85'}
      - {series: 'anode_node_drained{job="anode", instance="n1"}', values: '0 1x3 stale'}
      - {series: 'anode_replica_serving{job="anode", instance="n1", shard="0"}', values: '1x2 stale'}
      - {series: 'anode_replica_serving{job="anode", instance="n2", shard="0"}', values: '0x2 1x82'}
      - {series: 'anode_members_wanted{job="anode", instance="n2", shard="0"}', values: '0 3 3 0x82'}
    alert_rule_test:
      - {eval_time: 20m, alertname: AnodeNodeDown}
      - {eval_time: 20m, alertname: AnodeNoLeader}
      - {eval_time: 20m, alertname: AnodeChangeStuck}

  # The switch to encryption stops half way, and a program lacks a right from minute 10 to 40.
  - name: access
    interval: 1m
    input_series:
      - {series: 'anode_encryption{job="anode", instance="n1", directory="/backup", mode="required"}', values: '1x70'}
      - {series: 'anode_encryption{job="anode", instance="n2", directory="/backup", mode="on"}', values: '1x70'}
      - {series: 'anode_clear_clients{job="anode", instance="n2"}', values: '2x70'}
      - {series: 'anode_logins_total{job="anode", instance="n1", result="failed"}', values: '3x70'}
      - {series: 'anode_denials_total{job="anode", instance="n1"}', values: '0x10 1+1x30 31x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: AnodeAccessRefused}
      - eval_time: 30m
        alertname: AnodeAccessRefused
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode}
            exp_annotations:
              summary: "Logins fail, or requests are denied"
              description: "The logs of the nodes name users and addresses: look for audit=login-failed and audit=denied."
      - {eval_time: 50m, alertname: AnodeAccessRefused}
      - {eval_time: 50m, alertname: AnodeEncryptionDiffers}
      - eval_time: 65m
        alertname: AnodeEncryptionDiffers
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode}
            exp_annotations:
              summary: "Nodes have different modes of encryption, and the weakest counts"
              description: "`anode status` names them. Give all nodes the same."
      - eval_time: 65m
        alertname: AnodeClearClients
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode}
            exp_annotations:
              summary: "Clients send keys and values in clear"
              description: "`anode status` names their hosts. Build them with a new client library."

  - name: a service and a cron job stop, another directory hides neither, and an old run by hand does not count beside a service
    interval: 1m
    input_series:
      - {series: 'anode_backup_age_seconds{job="anode", instance="n1", directory="/backup", mode="follow"}', values: '0+60x30'}
      - {series: 'anode_backup_age_seconds{job="anode", instance="n1", directory="/other", mode="follow"}', values: '4x30'}
      - {series: 'anode_backup_age_seconds{job="anode", instance="n2", directory="/other", mode="once"}', values: '4x30'}
      - {series: 'anode_backup_age_seconds{job="anode", instance="n2", directory="/backup", mode="once"}', values: '93000+60x30'}
      - {series: 'anode_backup_age_seconds{job="anode", instance="n3", directory="/backup", mode="once"}', values: '200000+60x30'}
      - {series: 'anode_backup_age_seconds{job="anode", instance="n3", directory="/backup", mode="follow"}', values: '4x30'}
    alert_rule_test:
      - {eval_time: 14m, alertname: AnodeBackupStopped}
      - eval_time: 20m
        alertname: AnodeBackupStopped
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, instance: n1, directory: /backup}
            exp_annotations:
              summary: "The backup of n1 into /backup can restore no recent time"
              description: "It has stopped, or its directory lacks a shard. The output of `anode backup` says why."
          - exp_labels: {severity: ticket, job: anode, instance: n2, directory: /backup}
            exp_annotations:
              summary: "The backup of n2 into /backup can restore no recent time"
              description: "It has stopped, or its directory lacks a shard. The output of `anode backup` says why."

  - name: a healthy cluster hides nothing of another
    interval: 1m
    input_series:
      - {series: 'up{job="anode", namespace="prod", release="a", instance="anode-0"}', values: '1x10 stale'}
      - {series: 'anode_replica_serving{job="anode", namespace="prod", release="a", instance="anode-0", shard="0"}', values: '0x10 stale'}
      - {series: 'anode_backup_age_seconds{job="anode", namespace="prod", release="a", instance="anode-0", mode="follow"}', values: '900x10 stale'}
      - {series: 'up{job="anode", namespace="prod", release="b", instance="anode-0"}', values: '1x20'}
      - {series: 'anode_replica_serving{job="anode", namespace="prod", release="b", instance="anode-0", shard="0"}', values: '1x20'}
      - {series: 'anode_backup_age_seconds{job="anode", namespace="prod", release="b", instance="anode-0", mode="follow"}', values: '1x20'}
      - {series: 'up{job="anode", namespace="staging", release="a", instance="anode-0"}', values: '1x20'}
      - {series: 'anode_replica_serving{job="anode", namespace="staging", release="a", instance="anode-0", shard="0"}', values: '1x20'}
      - {series: 'anode_backup_age_seconds{job="anode", namespace="staging", release="a", instance="anode-0", mode="follow"}', values: '1x20'}
    promql_expr_test:
      - expr: count by (alertname, namespace, release) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="AnodeNoLeader", namespace="prod", release="a"}', value: 1}
          - {labels: '{alertname="AnodeBackupStopped", namespace="prod", release="a"}', value: 1}
      - expr: count by (alertname, namespace, release) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="AnodeNoTargets", namespace="prod", release="a"}', value: 1}

  - name: targets gain the label release
    interval: 1m
    input_series:
      - {series: 'up{job="anode", namespace="prod"}', values: '1x2 stale'}
      - {series: 'anode_replica_serving{job="anode", namespace="prod", shard="0"}', values: '1x2 stale'}
      - {series: 'up{job="anode", namespace="prod", release="a"}', values: '_x3 1x10'}
      - {series: 'anode_replica_serving{job="anode", namespace="prod", release="a", shard="0"}', values: '_x3 1x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: AnodeNoLeader}
      - {eval_time: 10m, alertname: AnodeNoTargets}

  - name: a removed shard needs no leader
    interval: 1m
    input_series:
      - {series: 'up{job="anode", instance="n1"}', values: '1x10'}
      - {series: 'anode_replica_serving{job="anode", instance="n1", shard="1"}', values: '1x2 stale'}
      - {series: 'anode_shard_removed{job="anode", instance="n1", shard="1"}', values: '_x3 1x7'}
    alert_rule_test:
      - {eval_time: 8m, alertname: AnodeNoLeader}

  # n1 is short of space now and then. One write in ten of n2 takes a second. One write of n3 fails.
  - name: disks that are short, slow or fail
    interval: 1m
    input_series:
      - {series: 'anode_problems{job="anode", instance="n1", cause="disk_space", severity="warning"}', values: '1 stale 1 stale 1 stale'}
      - {series: 'anode_journal_sync_duration_seconds_bucket{job="anode", instance="n1", shard="0", le="0.256"}', values: '0+1000x30'}
      - {series: 'anode_journal_sync_duration_seconds_bucket{job="anode", instance="n1", shard="0", le="1.024"}', values: '0+1001x30'}
      - {series: 'anode_journal_sync_duration_seconds_bucket{job="anode", instance="n1", shard="0", le="+Inf"}', values: '0+1001x30'}
      - {series: 'anode_journal_sync_duration_seconds_bucket{job="anode", instance="n2", shard="0", le="0.256"}', values: '0+90x30'}
      - {series: 'anode_journal_sync_duration_seconds_bucket{job="anode", instance="n2", shard="0", le="1.024"}', values: '0+100x30'}
      - {series: 'anode_journal_sync_duration_seconds_bucket{job="anode", instance="n2", shard="0", le="+Inf"}', values: '0+100x30'}
      - {series: 'anode_journal_failures_total{job="anode", instance="n2", shard="0"}', values: '0x30'}
      - {series: 'anode_journal_failures_total{job="anode", instance="n3", shard="0"}', values: '0 0 1x28'}
    alert_rule_test:
      - eval_time: 4m
        alertname: AnodeDiskShort
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, instance: n1}
            exp_annotations:
              summary: "The disk of n1 is short of space"
              description: "Free space there, or delete keys. A shard refuses writes when most of its members have none."
      - {eval_time: 10m, alertname: AnodeDiskShort}
      - eval_time: 15m
        alertname: AnodeDiskSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, instance: n2}
            exp_annotations:
              summary: "The disk of n2 is slow: one synced write in 100 takes more than a quarter of a second"
              description: "Look for other programs that use the disk, and for errors in the log of the kernel."
      - eval_time: 5m
        alertname: AnodeDiskErrors
        exp_alerts:
          - exp_labels: {severity: ticket, job: anode, instance: n3}
            exp_annotations:
              summary: "Writes to the disk of n3 have failed"
              description: "The node repeats them. `anode health` there shows the error while it lasts. Repair or replace the disk."
      - {eval_time: 25m, alertname: AnodeDiskErrors}
