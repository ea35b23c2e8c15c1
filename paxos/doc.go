// Package paxos implements one replica of a Multi-Paxos group as a pure state machine. The protocol
// is Viewstamped Replication Revisited (Liskov and Cowling, MIT-CSAIL-TR-2012-021), with the crash
// vectors of Michael et al. (DISC 2017) for recovery without a log on disk.
//
// A group has n = 2f+1 replicas, of which f may fail. The leader of view v is replica v mod n. It
// appends commands to its log in batches, one batch per op, and sends each op to its followers. An
// op is chosen once a majority holds it. If the followers no longer hear from the leader, they
// change to the next view. Its leader takes over the best log of f+1 replicas: the longest one of
// the latest view.
//
// # Usage
//
// The owner of a [Core] supplies the network, the disk and the time. This loop runs a replica
// without a journal, snapshots or offloads. Package shard/engine has the complete one.
//
//	promise = promise.NextIncarnation()
//	save(promise) // synced, before anything is sent
//	core, err := paxos.New(cfg, promise, now())
//	...
//	for {
//		for _, frame := range receiveUntil(core.NextDeadline()) {
//			core.Step(now(), paxos.Message{Frame: frame})
//		}
//		for _, command := range newCommands() {
//			err = core.Propose(now(), command) // fails unless this replica leads
//		}
//		core.Tick(now())
//		for ready := core.Ready(); !ready.Empty(); ready = core.Ready() {
//			if ready.Persist != nil {
//				save(*ready.Persist)
//			}
//			send(ready.Send)
//			for _, entry := range ready.Chosen {
//				apply(entry) // DecodeBatch returns its commands
//			}
//			if ready.Fence {
//				core.Drained(now(), 0) // there is no offload to stop
//			}
//		}
//	}
//
// # The protocol
//
// The literature uses these terms:
//
//	here                     VR Revisited                 Multi-Paxos
//	leader, follower         primary, backup              proposer, acceptor
//	view                     view-number                  ballot
//	op                       op-number                    instance, slot
//	chosen                   committed (commit-number)    chosen, decided
//	Accept, Accepted         Prepare, PrepareOK           phase 2a, 2b
//	Suspect                  StartViewChange
//	ViewChange               DoViewChange                 phase 1b (promise)
//	NewView                  StartView
//	Fetch, Entries           GetState, NewState
//	Recover, RecoverReply    Recovery, RecoveryResponse
//	status Changing          status view-change
//
// The core has no goroutine, lock, clock, I/O or randomness of its own. [Core.Step] takes a
// message, [Core.Tick] the time, [Core.Propose] a command, and [Core.Read] a request to confirm the
// leadership. [Core.Ready] returns the work that the owner must do.
//
//	            fence, drain                   f Suspects
//	Normal ───────────────────────▶ Changing ───────────────▶ vote, then copy
//	  ▲                                │  ▲                    the best log
//	  │      log and view replaced     │  │ timeout: next view      │
//	  └────────────────────────────────┴──┴─────────────────────────┘
//	  ▲                ▲
//	  │                └── Recovering: has lost its state; answers nothing until it holds
//	  │                         ▲      the last op of the leader
//	  │ no replica has served   │ some replica has served
//	  └───────────────────── Forming: its disk knows of no group that has served
//
// The log is in memory, and the [Promise] is on disk. With a journal, a replica that restarts finds
// its log again, and continues in the status Normal or Changing. Otherwise it has lost its state,
// and recovers from the other members. A group forms once, when all of its replicas have new disks.
// Later, a new disk replaces a lost one. If more than f replicas have lost their state at once,
// none of them can recover. The group then stays closed until an operator accepts the loss. After
// that it forms again, from the best copy that a replica still holds, or empty. Each time that a
// group forms, a new generation begins, whose number is a part of every view. A replica whose
// generation has ended changes its status to Forming.
//
// The members change by a log entry, the last one of their configuration. A replica that is to
// become a member first copies the state, in the status Learning. docs/design/members.md has the
// steps and the rules. The owner passes on what its node knows ([Core.SetMetadata]), maps
// addresses to the names of nodes, and acts on [Ready.Members] and [Ready.Left].
//
// A part of the protocol can be offloaded to kernel programs: they acknowledge entries in the name
// of a follower, and answer read-index probes. The core arms them for one view ([Arm]), and fences
// and drains them before it changes the view.
//
// [Core] holds the status, the promise and the incarnations. It checks messages, and sends frames.
// Other state belongs to these types. None of them calls the Core: their methods take the time or
// the log as arguments, and return a decision. Some point to its members, formation and settings,
// so a Core must not be copied.
//
//	type           file              state
//	members        members.go        the replicas, all quorums, the leader of a view
//	oplog          log.go            the log, and how much of it is chosen and delivered
//	tracker        progress.go       what followers hold, and what is sent to and kept for them
//	receiver       receiver.go       log entries and snapshots in transfer
//	readIndex      readindex.go      reads that wait for a read-index round
//	leases         lease.go          leases that were received and granted
//	clocks         clocks.go         the wall clocks of the group, for the time in log entries
//	proposals      record.go         what clients have proposed to all replicas
//	formPoll       poll.go           what other members say about their disks
//	lossDetector   loss.go           which replicas have lost their state
//	patience       patience.go       how much longer timeouts are while the group has large work
//	strain         strain.go         how much longer timeouts are while the machines are busy
//	carriedCopy    copies.go         the state that is kept from an earlier generation
//	recoveryState  recovery.go       the answers to a replica that recovers
//	configuration  configuration.go  the present members by name, and those that follow them
//	guests         notice.go         what replicas outside of the configuration have said
//	learning       learner.go        the copy of chosen entries for a later configuration
//	pause          handover.go       the time in which a leader ends its term
//
// The methods of Core follow the families of messages. The leader, the view change, the failure
// detector, the journal and the offload have structs whose fields these methods use directly.
//
//	accept.go, propose.go           normal operation
//	heartbeat.go                    leadership
//	suspect.go, viewchange.go       failure detection and view change
//	transfer.go, snapshot.go        copying of log entries and of snapshots
//	archive.go, absence.go          the entries that a member has missed
//	proposals.go                    the fast path
//	promise.go, journal.go          the state on disk
//	disks.go, forgotten.go          what the disks of a majority hold, and what a disk has lost
//	formation.go, replacedisk.go    the first start of a group, and a new disk
//	decision.go                     a new generation after the loss of a majority
//	begin.go                        the beginning of a log, in which those three end
//	reconfigure.go, handover.go     the end of a configuration, and of a leader's term
//	learner.go, enter.go            the way into the next configuration, and out of the group
//	rescue.go                       a copy of a lost group on a node that is no member
//	metadata.go, waits.go           what the owner tells, and is told, about changes of members
//	tail.go                         ownership of the end of the log, shared with the offload
//	level.go                        versions of what log entries mean
//
// # Timers
//
// A message is retransmitted after the measured round trip and a margin, which is at least four
// mean deviations. For entries the margin doubles from 10 to 160 ms, and for parts of a log or
// snapshot from 10 to 80 ms. A read-index probe goes to f followers, and after a margin of 4 ms to
// all. The report of a gap is answered at once, but the same gap only once in a round trip. The
// small messages of leader changes and recoveries are retransmitted every 10 or 20 ms. An idle
// leader sends a heartbeat only every third of the election timeout.
//
// # Limits of catching up
//
// A member gets a snapshot in place of entries from the journal if the state is below 32 MiB, or if
// a segment is damaged or missing among the missed entries. A leader that has restarted goes back
// only to the checkpoint that it has loaded. It also sends nothing from before more than 64 MiB
// that it has copied itself for a new view. Without a journal, what is kept for an absent member
// takes at most half of the free memory. A member that is more than 1,024 entries behind lets its
// turn to lead pass, because nobody would serve while it copies them.
//
// The budget for the log after a snapshot is up to 64 MiB, plus the size of the state as far as the
// members and the receiver have free memory. If the journal serves absent members, the budget is at
// least their room, half of the state. A receiver that saves its snapshot is silent, so the leader
// keeps the log for 2 s for each MB. Several receivers get the same snapshot, and the one that
// needs it most sets the pace. The leader gives up the log after one snapshot only when the
// receiver asks for the second part of another.
//
// # Faults during a change of members
//
//   - If the leader fails, the next one finds the change and completes it, or begins again.
//   - A named member that was down copies what it lacks from any member that has entered, even one
//     that has no leader or recovers.
//   - A replica that restarts with entries from beyond the change asks for their view (learner.go).
//     If all members answer and too few have their state, it joins as a new disk, and keeps the
//     entries as a copy.
//   - If the plan is cancelled, a learner stays until a leader that serves has heard of that,
//     because the log may name its disk.
//   - If the group is lost, an operator's decision also waits for the nodes that the plan adds,
//     because they may have entered. A replica that has followed an operator's decision never
//     enters. If the next configuration is published all the same, it joins as a new disk.
//   - If a member is killed between its promise and its enter record, the journal of the old
//     configuration counts up to the change. Otherwise it would lose its log.
//   - A node can restart at the former address of another. So a notice is ignored if the receiver
//     expects another name at its address, or a leader could write the wrong disk into the change.
//     And a request for chosen entries names the node that is to answer, or a learner could answer
//     for the source with too low a view.
package paxos
