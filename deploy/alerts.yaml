# Alerts for Prometheus. docs/monitor.md#metrics-and-alerts says how to use them.
#
# "page" needs somebody now: clients see errors, or will soon. "ticket" can wait until the morning.
# The labels job, namespace and release together name a cluster. The last two may be absent.
groups:
  - name: anode
    rules:
      - alert: AnodeNoLeader
        # Dead nodes report nothing. So this looks for the shards that were there in the last day. A
        # change of leader takes less than a second, but nodes are not scraped at the same moment.
        expr: |
          max by (job, namespace, release, shard) (max_over_time(anode_replica_serving[1d]))
            unless max by (job, namespace, release, shard) (anode_replica_serving) == 1
            unless on (job, namespace, release, shard) anode_shard_removed
            and on (job, namespace, release) up
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Shard {{ $labels.shard }} has no leader: nothing is read or written there"
          description: "`anode status` says why. Start the nodes that do not answer. Do not restart the others."

      - alert: AnodeFailure
        expr: max by (job, namespace, release, instance, cause) (anode_problems{severity="failure"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not ready: {{ $labels.cause }}"
          description: "`anode health` on the node says what to do."

      - alert: AnodeWarning
        expr: max by (job, namespace, release, instance, cause) (anode_problems{severity="warning"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is ready, and warns: {{ $labels.cause }}"
          description: "`anode health` on the node says what to do before it becomes a failure."

      - alert: AnodeNodeSick
        # A node that was sick only as a leader is reported for a minute.
        expr: max by (job, namespace, release, member) (max_over_time(anode_member_problems{cause="sick"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.member }} serves much worse than the other nodes"
          description: "Others lead its shards if they can. `anode status` and their logs say what was measured."

      - alert: AnodeLinkBad
        expr: max by (job, namespace, release, instance, member) (anode_member_problems{cause="bad_link"}) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The link between {{ $labels.instance }} and {{ $labels.member }} is cut, slow, or loses packets"
          description: "`anode status` says which. Look at cables, firewalls and routes."

      - alert: AnodeNodeDown
        # A drained node is expected to go. After a day the alert reminds you to remove its target.
        expr: up{job="anode"} == 0 unless on (job, namespace, release, instance) last_over_time(anode_node_drained[1d]) == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Its shards go on as long as more than half of their replicas run. Start the node."

      - alert: AnodeNoTargets
        # A pod that waits for a host is no target, so AnodeNodeDown misses it. The other nodes
        # report it as "silent", if any are left. For a retired cluster the alert ends by itself.
        # Targets that have only gained the label release are not gone.
        expr: |
          count by (job, namespace, release) (last_over_time(anode_replica_serving[1h]))
            unless count by (job, namespace, release) (up)
            unless count by (job, namespace) (up)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "All nodes of {{ $labels.job }} are gone from the targets of Prometheus"
          description: "On Kubernetes, `kubectl describe pods` says why they do not run."

      - alert: AnodeChangeStuck
        # A node copies one shard after the other. So a shard may wait for long, if another one gets on.
        expr: |
          max by (job, namespace, release) (anode_members_wanted) > 0
            unless sum by (job, namespace, release) (changes(anode_configuration[5m])) > 0
            unless sum by (job, namespace, release) (changes(anode_learner_copied_bytes[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A change of members makes no progress"
          description: "`anode status` says what it waits for. `anode rebalance --cancel` ends it."

      - alert: AnodeMoveStuck
        # Slots wait while members change, which has an alert of its own.
        expr: |
          max by (job, namespace, release) (anode_slots_awaited) > 0
            unless sum by (job, namespace, release) (changes(anode_slots_owned[10m])) > 0
            unless max by (job, namespace, release) (anode_members_wanted) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A change of the number of shards makes no progress"
          description: "`anode status` says what it waits for. `anode rebalance --cancel` ends it."

      - alert: AnodeRequestsRefused
        expr: sum by (job, namespace, release, instance, reason) (rate(anode_requests_refused_total{reason=~"overloaded|out_of_memory"}[5m])) > 0.1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses requests: {{ $labels.reason }}"
          description: "A limit is reached. Clients get the error \"overloaded\", or wait."

      - alert: AnodeDiskShort
        # Checkpoints free some space, so the problem can come and go.
        expr: max by (job, namespace, release, instance) (max_over_time(anode_problems{cause="disk_space"}[2m])) > 0
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} is short of space"
          description: "Free space there, or delete keys. A shard refuses writes when most of its members have none."

      - alert: AnodeDiskSlow
        expr: |
          histogram_quantile(0.99, sum by (job, namespace, release, instance, le) (rate(anode_journal_sync_duration_seconds_bucket[5m]))) > 0.256
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow: one synced write in 100 takes more than a quarter of a second"
          description: "Look for other programs that use the disk, and for errors in the log of the kernel."

      - alert: AnodeDiskErrors
        # Writes that keep failing, or hang, are the failure "disk" of AnodeFailure.
        expr: sum by (job, namespace, release, instance) (increase(anode_journal_failures_total[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Writes to the disk of {{ $labels.instance }} have failed"
          description: "The node repeats them. `anode health` there shows the error while it lasts. Repair or replace the disk."

      - alert: AnodeDiskBehind
        # Only with durability: async.
        expr: rate(anode_journal_lags_total[1h]) > 0.01
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} is often behind by more than loss-window"
          description: "Writes can wait for it. Look for other programs that use the disk."

      - alert: AnodeTransactionsStuck
        expr: max by (job, namespace, release, shard) (anode_transactions_recovering) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Transactions on shard {{ $labels.shard }} wait for another shard, and keep their keys locked"
          description: "They end when all shards have a leader."

      - alert: AnodeContradiction
        expr: increase(anode_transaction_contradictions_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "Replicas of shard {{ $labels.shard }} contradict each other"
          description: "This is a bug, or somebody forges messages. Take a dump, and report it."

      - alert: AnodeDataLoss
        # The nodes have just restarted, so no counter would show an increase.
        expr: time() - max by (job, namespace, release, shard) (max_over_time(anode_data_loss_timestamp_seconds[1h]) > 0) < 3600
        labels: {severity: page}
        annotations:
          summary: "Shard {{ $labels.shard }} has lost data, and serves again"
          description: "After a power cut, the writes of the last moment may be missing. The logs of its nodes say more: look for \"data loss\"."

      - alert: AnodeTransactionsSplit
        expr: |
          time() - max by (job, namespace, release, shard) (max_over_time(anode_accepted_loss_may_split_timestamp_seconds[1h]) > 0) < 3600
            or max by (job, namespace, release, shard) (increase(anode_transactions_split_total[1h])) > 0
        labels: {severity: page}
        annotations:
          summary: "Shard {{ $labels.shard }} can lack its part of transactions that other shards have"
          description: "Check what your data must add up to, or restore a backup into an empty cluster."

      - alert: AnodeBackupStopped
        # The second limit suits a daily backup by cron. Change it if yours has another period.
        expr: |
          min by (job, namespace, release, instance, directory) (anode_backup_age_seconds{mode="follow"}) > 600
            or min by (job, namespace, release, instance, directory) (anode_backup_age_seconds) > 26 * 3600
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The backup of {{ $labels.instance }} into {{ $labels.directory }} can restore no recent time"
          description: "It has stopped, or its directory lacks a shard. The output of `anode backup` says why."

      - alert: AnodeEncryptionDiffers
        expr: count by (job, namespace, release) (count by (job, namespace, release, mode) (anode_encryption)) > 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Nodes have different modes of encryption, and the weakest counts"
          description: "`anode status` names them. Give all nodes the same."

      - alert: AnodeClearClients
        expr: max by (job, namespace, release) (anode_clear_clients) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Clients send keys and values in clear"
          description: "`anode status` names their hosts. Build them with a new client library."

      - alert: AnodeAccessRefused
        expr: |
          sum by (job, namespace, release) (increase(anode_logins_total{result="failed"}[5m]) + ignoring (result) increase(anode_denials_total[5m])) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Logins fail, or requests are denied"
          description: "The logs of the nodes name users and addresses: look for audit=login-failed and audit=denied."
