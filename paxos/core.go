package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
)

// Core is one replica. One goroutine owns it.
type Core struct {
	cfg     Config
	members members
	now     Time

	incarnation Incarnation
	// vector holds the latest known incarnation of every replica (the crash vector of DISC 2017).
	// Messages of older incarnations are ignored. Invariant: vector[self] == incarnation.
	vector []Incarnation

	memoryLimit int64                       // see SetMemoryLimit
	rooms       [2 * wire.MaxReplicas]int64 // of members and readers, see RoomOf

	// formation identifies the disk and the generation of the group. Invariant: formation.Epoch ==
	// promised.Epoch().
	formation Formation

	status     Status
	bootstrap  uint64 // see [Promise]
	blankStart blankStart
	// promised is the highest promised view (view-number in VR). lastNormal is the latest view in
	// which the status was Normal; it determines the content of the log. Invariant: lastNormal <=
	// promised, and they are equal while the status is Normal.
	promised, lastNormal View
	// isLeader says which side of lastNormal this replica is on. It counts only in status Normal.
	isLeader bool
	// start is the last op of the log with which the view lastNormal began.
	start   Op
	log     oplog
	journal journalState
	disk    ownDisk
	space   ownSpace
	reorder reorderBuffer // entries that arrived before their predecessors
	// proposals are those that this replica has recorded as a follower in the view lastNormal.
	proposals proposals

	// fencing is set from the request for a fence until Drained is called. Then the replica
	// promises the view target. If target is already promised, the fence is for the installation of
	// a snapshot.
	fencing bool
	target  View
	offload offloadState

	followers tracker // what they hold, and what is sent to and kept for those that lag
	reads     readIndex
	leases    leases

	digests  digests         // of the applied state, see compare.go
	clocks   clocks          // of the whole group; for a leader
	lead     leaderState     // for the leader of the view lastNormal
	detector failureDetector // detects the failure of the leader
	fitness  fitness.Member  // detects members that serve badly
	change   change          // the view change in progress
	xfer     receiver        // of log entries and snapshots
	chunks   chunkBuffer
	recovery recoveryState // while the status is Recovering
	poll     formPoll      // asks all others for their formation; while Forming or Recovering
	loss     lossDetector  // detects the loss of a majority; while Recovering or without a leader
	carried  carriedCopy   // from an earlier epoch, see copies.go
	summary  func() Summary
	claims   claims // see forgotten.go
	forgot   bool   // see [State]
	// ended: the group's state was given up, and this core with it.
	ended bool
	level groupLevel
	// stopping coordinates orderly stops, of this replica and of others.
	stopping stopping
	// otherLayout marks replicas that have another layout of the cluster.
	otherLayout [wire.MaxReplicas]bool
	// absent marks replicas that are known to be recovering. Views that they would lead are
	// skipped.
	absent [wire.MaxReplicas]bool

	// These are for changes of members.
	conf     configuration
	guests   guests
	learning learning
	pause    pause

	in           Message // the message that Step handles; a field to avoid an allocation
	agenda       agenda
	out          Ready
	spent        Ready // the lists that the last Ready returned, for reuse
	reportedRole Role
	merged       uint64 // see [State]
	ignored      Ignored
	presence     presence
}

// New starts a replica from its promise. The caller has obtained the promise from
// [Promise.NextIncarnation] and synced it. now must be read when nothing can acknowledge in the
// name of an earlier incarnation any more, not even an offload. If the group has served, the
// replica has lost its state and recovers. Otherwise it takes part in forming the group.
func New(cfg Config, promise Promise, now Time) (*Core, error) {
	unnamed := len(promise.Names) == 0
	if cfg.Metadata == nil {
		cfg.Metadata = new(Metadata)
	}
	if err := cfg.place(&promise); err != nil {
		return nil, err
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	m, _ := newMembers(&cfg) // Validate has checked them
	if err := promise.validate(&cfg, &m); err != nil {
		return nil, err
	}
	cfg.Limits.setDefaults()
	promise.Formation.Layout = cfg.Layout
	c := new(Core)
	c.reset(cfg, m, &promise, now)
	c.leases.grant(now, cfg.Timing.Lease) // leases that an earlier incarnation may have granted
	switch {
	case c.conf.learner():
		c.bootLearner()
	case !c.adaptSaved():
		c.blankStart.resume(c, promise.BlankIn)
		orphanage{c}.keepOrphan()
		c.boot()
		c.keepCopy()
	}
	if unnamed && c.conf.names != nil {
		c.save()
	}
	c.cfg.Saved = nil // the log owns its entries now
	return c, nil
}

// reset makes c the core of a replica that has nothing but its promise.
func (c *Core) reset(cfg Config, m members, p *Promise, now Time) {
	*c = Core{cfg: cfg, members: m, now: now, status: Forming, incarnation: p.Incarnation, vector: make([]Incarnation, m.size()),
		promised: p.View, formation: p.Formation, bootstrap: p.Bootstrap, presence: presence{since: now, ledAt: now}}
	c.followers, c.proposals = newTracker(&c.members, &c.cfg), proposals{cfg: &c.cfg}
	c.conf = configuration{cfg: &c.cfg, members: &c.members, formation: &c.formation, names: p.Names, entered: p.Entered}
	c.guests = guests{cfg: &c.cfg, strain: &c.presence.strain}
	copy(c.vector, p.Vector)
	c.vector[cfg.Self] = c.incarnation
}

// become changes the status. Only the transitions in the diagram of doc.go are allowed.
func (c *Core) become(s Status) {
	legal := s == Changing && (c.status == Normal || c.status == Changing) || s == Normal && c.status != Normal ||
		s == Recovering && c.status == Forming
	assert(legal, "replica %d changes its status from %v to %v", c.cfg.Self, c.status, s)
	c.presence.statusChanged(c.now, c.status)
	c.status, c.recovery = s, recoveryState{}
}

// enterView begins normal operation in the promised view, as leader or follower.
func (c *Core) enterView() {
	c.proposals.reset(c.log.last(), c.lastNormal == c.promised)
	c.offload.proposals = false
	c.lastNormal = c.promised
	c.isLeader = c.members.leads(c.promised)
	c.journal.enter = true
	c.disk = ownDisk{view: c.disk.view, op: c.disk.op}
	c.xfer.reset()
	c.carried.dropRest()
	c.change = change{}
	c.poll, c.loss = formPoll{}, lossDetector{}
	c.detector.reset(c.now, &c.cfg)
	c.fitness.Enter(c.now, c.members.inView(c.promised, &c.cfg.Timing))
	if c.isLeader {
		c.startLeading()
	}
	c.offload.arm(c.log.last())
}

// leads reports whether this replica is the leader of its view, in status Normal.
func (c *Core) leads() bool {
	return c.status == Normal && !c.fencing && c.isLeader
}

// follows reports whether this replica is a follower in its view, in status Normal.
func (c *Core) follows() bool {
	return c.status == Normal && !c.fencing && !c.isLeader
}

// handlers maps each kind of message to its handler. Messages of other kinds are ignored.
var handlers = map[wire.Kind]func(*Core, *Message){
	wire.KindAccept:         (*Core).stepAccept,
	wire.KindAccepted:       (*Core).stepAccepted,
	wire.KindGap:            (*Core).stepGap,
	wire.KindHeartbeat:      withBody(heartbeatBody.Decode, (*Core).stepHeartbeat),
	wire.KindEcho:           withBody(echoBody.Decode, (*Core).stepEcho),
	wire.KindReadIndexProbe: (*Core).stepReadIndexProbe,
	wire.KindReadIndexReply: (*Core).stepReadIndexReply,
	wire.KindAsk:            withBody(askBody.Decode, (*Core).stepAsk),
	wire.KindAnswer:         withBody(answerBody.Decode, (*Core).stepAnswer),
	wire.KindSuspect:        withBody(suspectBody.Decode, (*Core).stepSuspect),
	wire.KindViewChange:     withBody(viewChangeBody.Decode, (*Core).stepViewChange),
	wire.KindNewView:        withBody(newViewBody.Decode, (*Core).stepNewView),
	wire.KindFetch:          withBody(fetchBody.Decode, (*Core).stepFetch),
	wire.KindEntries:        withBody(entriesBody.Decode, (*Core).stepEntries),
	wire.KindSnapshot:       withBody(snapshotBody.DecodeShared, (*Core).stepSnapshot),
	wire.KindRecover:        withBody(recoverBody.Decode, (*Core).stepRecover),
	wire.KindRecoverReply:   withBody(recoverReplyBody.Decode, (*Core).stepRecoverReply),
	wire.KindForm:           withBody(formBody.Decode, (*Core).stepForm),
	wire.KindFormReply:      withBody(formReplyBody.Decode, (*Core).stepFormReply),
}

// withBody returns a handler that decodes the body of a message for step.
func withBody[T any](decode func([]byte, *T) error, step func(*Core, *Message, *T)) func(*Core, *Message) {
	return func(c *Core, m *Message) {
		if body := new(T); decode(m.Body, body) != nil {
			c.ignore(IgnoredMalformed)
		} else {
			step(c, m, body)
		}
	}
}

// maxView bounds the view numbers within an epoch that are accepted from others. It is half of all,
// so that after a faulty message 2^31 further view changes are possible.
const maxView = 1 << 31

// Step handles one message. The caller has checked its cluster, group and MAC.
func (c *Core) Step(now Time, m Message) {
	c.agenda.step(m.Kind)
	c.now, c.in = now, m
	handle, known := handlers[m.Kind]
	switch {
	case c.ended:
	case c.conf.foreign(&c.in):
		c.agenda.open()
		c.stepForeign(&c.in)
	case c.copiesChosen():
		c.ignore(IgnoredWrongStatus)
	case !known || !c.members.has(m.Sender) || m.Sender == c.cfg.Self:
		c.ignore(IgnoredUnknownSender)
	case m.View-m.View.Epoch().First() > maxView:
		c.ignore(IgnoredMalformed)
	case m.Kind == wire.KindForm || m.Kind == wire.KindFormReply:
		c.presence.heard[m.Sender] = now
		handle(c, &c.in) // the sender may not know its incarnation or epoch
	case m.Acked:
		// The offload acknowledged the entry when it arrived. Votes must cover it, even if its
		// sender has restarted since.
		c.appendAcked(&c.in)
	case m.View.Epoch() < c.formation.Epoch:
		c.ignore(IgnoredOldEpoch)
	case m.View.Epoch() > c.formation.Epoch:
		c.ignore(IgnoredFutureEpoch)
	case c.status == Forming || c.recovery.newDisk():
		c.ignore(IgnoredWrongStatus)
	case m.Incarnation < c.vector[m.Sender]:
		c.presence.heardOutdated(now, m.Sender)
		c.ignore(IgnoredOldIncarnation)
	default:
		c.presence.heardFrom(now, m.Kind, m.Sender)
		c.learnIncarnation(m.Sender, m.Incarnation)
		if m.Kind != wire.KindRecover && m.Kind != wire.KindFetch {
			c.absent[m.Sender] = false // only replicas that have their state send other kinds
		}
		handle(c, &c.in)
	}
	c.in = Message{}
	c.check()
}

// Tick handles the passing of time. The owner calls it at [Core.NextDeadline] at the latest, after
// it has stepped all messages that have arrived. Otherwise a replica that was paused would take its
// leader for dead.
func (c *Core) Tick(now Time) {
	c.agenda.open()
	c.now = now
	switch {
	case c.ended:
	case c.copiesChosen():
		return // Ready does its work
	case c.status == Forming:
		c.tickForming()
	case c.status == Recovering:
		c.tickLossDetection()
		c.tickRecovering()
	case c.status == Changing:
		c.tickChanging()
	case c.leads():
		c.tickLeading()
		c.tickDetector()
	case c.follows():
		c.tickDetector()
		c.resendFetch()
	}
	c.tickWithoutLeader()
	if c.loss.lost() && c.conf.outdated() {
		c.loss.conclude(now, false) // the data is with the later members
	}
	c.tickColdStart()
	if c.led() {
		c.presence.ledAt = now
		held, _ := c.durable()
		c.fitness.Tick(now, fitness.Log{Last: c.log.last(), Durable: held, Chosen: c.log.chosen, Lags: c.journal.lags})
	}
	c.check()
}

// Drained reports that the fence requested in Ready is in place, and that all entries which the
// offload had accepted before were stepped. Only then may the core change its view. acknowledged is
// when the offload last acknowledged anything, retransmissions included. It is read after the
// fence, on the same clock as now; 0 means never.
func (c *Core) Drained(now, acknowledged Time) {
	c.agenda.open()
	c.now = now
	if acknowledged > 0 {
		c.leases.grant(acknowledged, c.cfg.Timing.Lease)
	}
	if c.ended {
		return
	}
	assert(c.fencing, "Drained was called without a fence")
	c.fencing, c.offload.armed = false, false
	if c.mayEnter() {
		c.status = Learning // it enters in the next Ready
		c.xfer.reset()
		return
	}
	if c.target > c.promised {
		c.startViewChange(c.target)
	} else {
		c.finishExtend()
	}
	if c.change.callOff && c.status == Changing && !c.ended {
		_ = c.beginAgain(c.ownSource()) // AcceptLoss has found that a generation is left
	}
	c.check()
}

// Role returns the current role. Ready also reports it whenever it changes.
func (c *Core) Role() Role {
	v := c.promised
	leads := c.members.leads(v) && !c.lead.silent && c.status != Forming && c.status != Learning && !c.ended
	remembers := c.status.hasState() || c.recovery.hasLog() || c.HoldsCopy()
	return Role{View: v, Leads: leads, Serving: c.serving(), Lost: c.lost(), HasState: remembers && !c.ended,
		Pausing: c.pause.active()}
}

// send queues a frame and fills in the sender's identity.
func (c *Core) send(to ReplicaID, f wire.Frame) {
	if to == Everyone && c.members.alone() {
		return
	}
	if to != Everyone && !c.members.has(to) {
		c.sendGuest(c.guestAt(to), f)
		return
	}
	f.Cluster, f.Shard, f.Sender, f.Incarnation = c.cfg.Cluster, c.cfg.Group, c.cfg.Self, c.incarnation
	c.out.Send = append(c.out.Send, Envelope{To: to, Frame: f})
}

// tell sends a message whose header has the promised view and the state of the log.
func (c *Core) tell(to ReplicaID, kind wire.Kind, body []byte) {
	c.send(to, frame(kind, c.promised, c.log.last(), c.log.chosen, body))
}

func frame(kind wire.Kind, view View, op, chosen Op, body []byte) wire.Frame {
	return wire.Frame{Header: wire.Header{Kind: kind, View: view, Op: op, Chosen: chosen}, Body: body}
}

// check panics if an invariant of the fields does not hold.
func (c *Core) check() {
	if c.ended || c.status == Learning {
		return
	}
	switch l := &c.log; {
	case l.base > l.chosen || l.chosen > l.last():
		violated("base %d, chosen %d, last %d", l.base, l.chosen, l.last())
	case l.delivered < l.base || l.delivered > l.chosen:
		violated("delivered %d, log from %d, chosen %d", l.delivered, l.base, l.chosen)
	case c.lastNormal > c.promised:
		violated("the last normal view %d is above the promised view %d", c.lastNormal, c.promised)
	case c.status == Normal && c.lastNormal != c.promised:
		violated("normal in view %d, promised %d", c.lastNormal, c.promised)
	case c.status == Normal && c.isLeader != c.members.leads(c.lastNormal):
		violated("normal in view %d, and its leader: %v", c.lastNormal, c.isLeader)
	case c.promised.Epoch() != c.formation.Epoch:
		violated("promised view %d in epoch %d", c.promised, c.formation.Epoch)
	case c.status.hasState() && c.formation.Stage != Served:
		violated("%v in a group that is %v", c.status, c.formation.Stage)
	case c.serving() && !c.clocks.suffice(&c.members):
		violated("serving, but too few of the %d known clocks are measured", c.clocks.count())
	case c.vector[c.cfg.Self] != c.incarnation:
		violated("own incarnation %d, vector %v", c.incarnation, c.vector)
	case c.fencing && (c.status != Normal || c.target < c.promised || c.target == c.promised && !c.xfer.active()):
		violated("fencing for view %d in status %v", c.target, c.status)
	}
	c.checkTail()
}
