package paxos

import (
	"cmp"
	"fmt"
	"math/rand"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// Types of the frame header.
type (
	View        = wire.View
	Op          = wire.Op
	ReplicaID   = wire.ReplicaID
	Incarnation = wire.Incarnation
	Epoch       = wire.Epoch
	Time        = wire.Time
	Duration    = wire.Duration
)

// Everyone, as the receiver of an [Envelope], means every other replica of the group.
const Everyone ReplicaID = 0xFFFE

// Status is the state of a replica in the protocol (VR: status).
type Status uint8

const (
	// Normal: takes part in its view as leader or follower.
	Normal Status = iota + 1
	// Changing: has promised a view, and its status is not Normal in it yet (VR: view-change).
	Changing
	// Recovering: has lost its state; does not vote or acknowledge anything.
	Recovering
	// Forming: its disk knows of no group that has served; it asks all others whether there is one.
	Forming
	// Learning: takes part in no configuration, and copies the chosen entries of one, see
	// learner.go.
	Learning
)

// hasState reports whether a replica in this status holds all that it has acknowledged.
func (s Status) hasState() bool { return s == Normal || s == Changing }

// journals reports whether a replica in this status writes its log to its journal.
func (s Status) journals() bool { return s.hasState() || s == Learning }

func (s Status) String() string {
	return nameOf("Status", s, []string{Normal: "normal", Changing: "changing", Recovering: "recovering", Forming: "forming", Learning: "learning"})
}

// nameOf returns the name of a constant, or its type and number if it has none.
func nameOf[T ~uint8](typ string, v T, names []string) string {
	if int(v) < len(names) && names[v] != "" {
		return names[v]
	}
	return fmt.Sprintf("%s(%d)", typ, uint8(v))
}

// Timing holds the timeouts. They must be the same on all replicas of a group.
type Timing struct {
	// Heartbeat is the interval of the leader's heartbeats, and of every message that is
	// retransmitted until it is answered. While the group is idle, heartbeats are less frequent.
	Heartbeat Duration
	// Election is how long a follower waits for its leader before it starts a pre-vote. Each
	// timeout is random, between once and one and a half times this value. A leader that has heard
	// from fewer than f followers for this time stops serving. On busy machines both wait up to ten
	// times as long.
	Election Duration
	// Retransmit is the first delay before entries are sent again, in addition to the measured
	// round trip. It doubles, and the sum is at most RetransmitMax.
	Retransmit, RetransmitMax Duration
	// Lease is how long a follower that has answered its leader votes for no other; 0 disables
	// leases. A leader with leases from f followers confirms reads without asking them. It must be
	// shorter than Election, so that leases do not delay the replacement of a failed leader.
	//
	// Reads are linearizable only if the boot-time clocks of any two replicas drift apart by at
	// most DriftPPM parts in a million. A virtual machine whose clock stops while it is paused
	// violates that.
	Lease    Duration
	DriftPPM int
}

// DefaultTiming suits round trips of up to 30 ms. In one data centre, a failed leader is replaced
// within 100 to 200 ms.
func DefaultTiming() Timing {
	return Timing{
		Heartbeat:     times.DefaultHeartbeat,
		Election:      times.DefaultElection,
		Retransmit:    times.DefaultRetransmit,
		RetransmitMax: times.DefaultRetransmitMax,
		DriftPPM:      2000, // quartz is off by up to 100, and time daemons slew by up to 500 more, either way
	}
}

// Limits bounds what the core holds and sends.
type Limits struct {
	// BatchBytes is the largest body of one op, unless a single command is larger. The default fits
	// into one Ethernet frame, because the offload handles no larger ones.
	BatchBytes int
	// GSOBatches lets every op fill a GSO batch. It is for a log whose entries no kernel stores.
	GSOBatches bool
	// BatchCommands is the largest number of commands in one op; 0 means that only BatchBytes
	// limits it.
	BatchCommands int
	// Window is the number of ops in flight. Further commands wait, and fill larger batches.
	Window int
	// QueueCommands and QueueBytes bound the commands that wait for the window.
	QueueCommands, QueueBytes int
	// Reads bounds the reads that wait for a read-index round.
	Reads int
	// Burst is the number of entries sent at once to a replica that lags. A leader under load
	// sends more, see catchup.go.
	Burst int
	// KeepBytes and KeepEntries bound the applied entries that are kept for replicas that lag,
	// whichever is reached first. Beyond that, an [Archive] or a snapshot serves. Zero is the
	// default. While a snapshot is being sent, and for some time after, a multiple of this is kept.
	// A leader also keeps more bytes for a follower that lacks large entries and still answers.
	KeepBytes, KeepEntries int
	// PinBytes is what may always be kept in these cases; zero is the default. A [SnapshotPiece]
	// can allow more.
	PinBytes int
}

// DefaultLimits returns the documented limits.
func DefaultLimits() Limits {
	return Limits{
		BatchBytes:    1336, // 1,400 bytes of datagram less the header
		Window:        64,
		QueueCommands: 16384,
		QueueBytes:    64 << 20,
		Reads:         16384,
		Burst:         32,
		KeepBytes:     4 << 20,
		KeepEntries:   1 << 16,
		PinBytes:      64 << 20,
	}
}

func (l *Limits) setDefaults() {
	standard := DefaultLimits()
	l.KeepBytes = cmp.Or(l.KeepBytes, standard.KeepBytes)
	l.KeepEntries = cmp.Or(l.KeepEntries, standard.KeepEntries)
	l.PinBytes = cmp.Or(l.PinBytes, standard.PinBytes)
}

// Config is the configuration of one replica. It does not change while the replica runs.
type Config struct {
	Cluster  wire.ClusterID
	Group    wire.ShardID
	Self     ReplicaID
	Replicas int // n, odd, at most wire.MaxReplicas
	Timing   Timing
	Limits   Limits
	// Name is the name of this replica's node. Without it the members never change. With it, Self
	// and Replicas are ignored: the promise has the members, or else Metadata does. A replica that
	// is not among them is a learner. Metadata is a pointer so that Config is comparable.
	Name     string
	Metadata *Metadata
	// Layout is a digest of the cluster's layout, see topology.Topology; 0 is none. Replicas with
	// different layouts form no group.
	Layout uint64
	// Journal: Ready.Journal has what the log gains. AwaitSync: what was written there counts as
	// held only when [Core.Synced] says so. Otherwise it counts as soon as it is written.
	Journal, AwaitSync bool
	// HoldsReplies allows the fast path with AwaitSync. The owner then sends no reply to a proposal
	// before a restart would find all that Ready.Journal has had so far.
	HoldsReplies bool
	// ColdStart is for how long a group waits for silent replicas after more than f machines have
	// lost power. Then it goes on from what the journals of the other members have. If it is 0, an
	// operator has to decide.
	ColdStart Duration
	// Saved is the state that this replica found in its journal, or nil.
	Saved *SavedState
	// Archive reads the journal for replicas that lag, or is nil.
	Archive Archive
	// Past is what others know about the group, see past.go.
	Past Past
	// Levels are the feature levels that this replica knows and allows, see level.go.
	Levels Levels
	// Rand is used for election timeouts and nonces. No other code may use it.
	Rand *rand.Rand
}

// Validate returns an error for the first mistake in a configuration.
func (c *Config) Validate() error {
	if _, err := newMembers(c); err != nil {
		return err
	}
	switch {
	case c.Rand == nil:
		return fmt.Errorf("paxos: Rand is not set")
	case c.Timing.Heartbeat <= 0 || c.Timing.Election < 2*c.Timing.Heartbeat:
		return fmt.Errorf("paxos: the election timeout must be at least twice the heartbeat interval")
	case c.Limits.BatchBytes <= 0 || c.Limits.BatchBytes > wire.MaxBody || c.Limits.Window <= 0:
		return fmt.Errorf("paxos: batch size or window out of range")
	case c.AwaitSync && !c.Journal:
		return fmt.Errorf("paxos: AwaitSync needs a journal")
	case c.Timing.Retransmit <= 0 || c.Timing.RetransmitMax < c.Timing.Retransmit:
		return fmt.Errorf("paxos: the first retransmission delay must be positive, and not above the maximum")
	case c.Limits.Burst <= 0 || c.Limits.QueueCommands <= 0 || c.Limits.QueueBytes <= 0 || c.Limits.Reads <= 0:
		return fmt.Errorf("paxos: the limits of bursts and queues must be positive")
	case c.Limits.BatchCommands < 0:
		return fmt.Errorf("paxos: the limit of commands per op must not be negative")
	case c.Limits.KeepBytes < 0 || c.Limits.KeepEntries < 0 || c.Limits.PinBytes < 0:
		return fmt.Errorf("paxos: the limits of the kept log must not be negative")
	}
	return c.Timing.validateLease()
}

// Promise is the state that survives a restart. It is written and synced at every start, while the
// group is being formed, and whenever the replica promises a view; never for a log entry.
type Promise struct {
	Cluster     wire.ClusterID
	Group       wire.ShardID
	Replica     ReplicaID
	Incarnation Incarnation
	// View is the highest promised view.
	View View
	// Formation identifies the disk and the generation of the group.
	Formation Formation
	// Bootstrap is the bootstrap number of the cluster, from which the keys of frames are derived;
	// 0 if it has none. A core only stores it.
	Bootstrap uint64
	// Vector has the known incarnations of all replicas, if the replica has a journal and the group
	// has served. Another generation begins with new ones.
	Vector []Incarnation
	// Names are the nodes of the members, if the replica has a [Config.Name]. Replica changes with
	// them. A learner has none, and its Replica is [Guest].
	Names []string
	// Entered is the first view of the last configuration that this disk has entered, and the op
	// with which that began. The journal had the log up to this op before.
	Entered Claim
	// BlankIn is the incarnation, if the disk had held no entry of this generation when it began.
	BlankIn Incarnation
}

// Entry is one op of the log. Its body is an encoded [Batch] and must not be modified.
type Entry struct {
	Op   Op
	Body []byte
}

// Role tells the owner of a core what it may do for clients.
type Role struct {
	View View
	// Leads: this replica leads the view. It may not serve yet, or no longer.
	Leads bool
	// Serving: this replica leads the view, a majority holds the log with which the view began, and
	// it hears from a majority.
	Serving bool
	// Lost: so many replicas have lost their state that the group cannot continue. An operator has
	// to decide, see [Core.AcceptLoss].
	Lost bool
	// HasState: this replica has not lost the state that it has applied, and may show it to
	// requests for this replica's copy.
	HasState bool
	// Pausing: this replica is about to end its term for a change of members or of the leader, or
	// has ended it and waits for the next one. Requests of clients should wait, so that they are
	// neither refused nor left without an answer. It lasts for an election timeout at most.
	Pausing bool
}

// Arm hands the end of the log to the offload, for one view.
type Arm struct {
	View   View
	Leader ReplicaID
	Last   Op
	Vector []Incarnation
	// Proposals: the offload of a follower may record proposals. Taken has the cells of those that
	// are recorded here.
	Proposals bool
	Taken     []wire.Cell
}

// Ready is the work that the owner must do now. It does it in the order of the fields, and
// completes each before the next.
type Ready struct {
	// Fence stops the offload. Then every entry that the offload has accepted is stepped as an
	// Accept with Acked set, and Drained is called.
	Fence bool
	// Journal is written to the journal before any of the following.
	Journal *JournalRecords
	// Write: the journal begins to write what it has to the disk, without a pause. Nothing waits
	// for that.
	Write bool
	// Persist is written and synced before any of the following.
	Persist *Promise
	// Freed are cells of proposals that the offload may use again.
	Freed []wire.Cell
	// Ended: the state of the group or of this replica was given up, and this core has ended. The
	// offload is fenced, its entries are dropped, and the replica starts again from its promise,
	// with an empty state machine.
	Ended bool
	// Members is set when the configuration has changed, and in the first Ready of a replica with a
	// [Config.Name]. The numbers in Send and Arm refer to it.
	Members *Membership
	// Left: the group no longer needs this replica, and this core has ended. The owner stops the
	// replica, and deletes its journal and then its promise.
	Left bool
	// Differs: the state of this replica differs from the majority's, or has chosen ops that its
	// leader lacks. The owner does none of the following, never calls the core again, and keeps the
	// data for an operator.
	Differs bool
	// Send has the messages to other replicas.
	Send []Envelope
	// Arm allows the offload to act.
	Arm *Arm
	// Restore replaces the state by the staged snapshot at this op; 0 is none.
	Restore Op
	// Chosen has the entries to apply, in order. Each one is returned once.
	Chosen []Entry
	// Begin, if not 0, is the first op of an epoch that continues from this replica's copy. The
	// present state is then the state after that op. Before that, Merged is executed on it:
	// commands that may have been decided on the fast path, and that the copy's log may lack.
	Begin  Op
	Merged [][]byte
	// Cold: the copy of Begin has every entry that f+1 disks have held, as after a cold start.
	Cold bool
	// Unstage drops the staged parts of a snapshot.
	Unstage bool
	// Stage has parts of a snapshot, in order. After the last one is staged, Staged is called.
	Stage []Staging
	// Snapshots has requests of other replicas, to be answered with SendSnapshot. The snapshots are
	// taken of the present state.
	Snapshots []SnapshotRequest
	// Confirmed has the tickets of reads that may be answered now. This replica was the leader
	// after they were requested, and Chosen has returned everything that was chosen by then.
	Confirmed []uint64
	// Role is set when it has changed.
	Role *Role
	// OtherLayout has replicas that were found to have another layout of the cluster. An operator
	// must be informed.
	OtherLayout []ReplicaID
	// Steady is no duty. It says that the core is in normal operation, and needs no further Ready
	// before it is [Core.Due]. Otherwise the owner calls Ready at least once in each iteration.
	Steady bool
	// Lease is no duty, either. It is until when this leader may answer reads without asking its
	// followers, or 0. It holds until the next Ready.
	Lease Time
}

// Empty reports whether there is nothing to do.
func (r *Ready) Empty() bool {
	return r.Journal == nil && !r.Write && len(r.Freed) == 0 && len(r.Send) == 0 && len(r.Chosen) == 0 && len(r.Confirmed) == 0 &&
		r.routine()
}

// routine reports whether there are only the duties of normal operation.
func (r *Ready) routine() bool {
	return !r.Fence && r.Persist == nil && !r.Ended && r.Arm == nil && r.Restore == 0 && r.Begin == 0 && !r.Unstage &&
		len(r.Stage) == 0 && len(r.Snapshots) == 0 && r.Role == nil && len(r.OtherLayout) == 0 && r.Members == nil && !r.Left && !r.Differs
}
