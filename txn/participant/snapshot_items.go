package participant

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/twopc"
)

// The sections of a snapshot, in their order.
const (
	sectionHead uint8 = iota
	sectionVersions
	sectionSessions
	sectionChanges
	sectionUsers
)

// The kinds of items. The kind is the first byte of an item.
const (
	itemHead uint8 = iota + 1
	itemVersion
	itemSession
	itemRecord
	itemChanges
	itemUser
)

// snapshotCursor is a position in the stream of a snapshot: an item, and how many of its bytes
// precede the position.
type snapshotCursor struct {
	Section uint8
	Key     []byte       // among the versions
	Client  txn.ClientID // among the sessions
	Index   uint32       // of the version among those of its key; of the record in its session, from 1; of the block; or of the user
	Skip    uint32
}

func parseCursor(b []byte) (c snapshotCursor, err error) {
	if len(b) == 0 {
		return c, nil
	}
	if err := wire.DecodeValue(b, &c); err != nil {
		return c, fmt.Errorf("%w: cursor: %w", ErrSnapshot, err)
	}
	if c.Section > sectionUsers {
		return c, fmt.Errorf("%w: no section %d", ErrSnapshot, c.Section)
	}
	return c, nil
}

// snapshotHead is the first item. It contains everything that is not an item of its own, how many
// items follow, and the hash of the state, with which the receiver verifies its copy.
type snapshotHead struct {
	Op         wire.Op
	Clock      txn.Timestamp
	Undated    txn.Timestamp
	FloorOp    wire.Op
	FloorIndex uint32
	Horizon    txn.Timestamp
	Unreadable uint64
	Alarms     uint64
	Counts     Counts
	Versions   int
	Sessions   int
	Records    int
	Hash       uint64
	Level      wire.Level
	Recent     []RecentCommit
	Endings    endings
	History    *changelog.Head // nil below feature.Expiry
	XXH3From   wire.Op         // 0 below feature.XXH3
	Steps      steps
	Users      int
	Ownership  *move.Ownership // nil below feature.Slots
	Unproven   unproven
	Gate       gate.Gate
}

func (r *Reader) snapshotHead() snapshotHead {
	floor := r.store.Floor()
	return snapshotHead{
		Op: r.applied, Clock: r.clock, Undated: r.undated, FloorOp: floor.Op, FloorIndex: floor.Index, Horizon: r.store.Horizon(),
		Unreadable: r.unreadable, Alarms: r.alarms, Counts: r.counts,
		Versions: r.store.Stats().Versions, Sessions: len(r.sessions), Records: r.records, Hash: r.Hash(), Level: r.level,
		Recent: slices.Clip(r.recent.list), Endings: r.endings, XXH3From: r.store.XXH3From(), Steps: r.steps,
		Users: r.users.Len(), Ownership: r.ownershipItem(), Unproven: r.unproven, Gate: r.gate,
	}
}

// snapshotVersion is one version of one key. Most items are versions, so their codec does without
// reflection. It must produce and accept the same bytes as [wire.AppendValue] and
// [wire.DecodeValue].
type snapshotVersion struct {
	Key     []byte
	Op      wire.Op
	Index   uint32
	Time    txn.Timestamp
	Deleted bool
	Value   []byte
	Expires txn.Timestamp // see [mvcc.Version.StoredExpiry]
}

func (v *snapshotVersion) fields(c codec.Coder) []byte {
	c.Struct(7)
	c.Bytes(&v.Key)
	codec.Uint(&c, &v.Op)
	codec.Uint(&c, &v.Index)
	codec.Int(&c, &v.Time)
	c.Bool(&v.Deleted)
	c.Bytes(&v.Value)
	codec.Int(&c, &v.Expires)
	return c.End()
}

// snapshotSession is a session. Its records follow.
type snapshotSession struct {
	Client   txn.ClientID
	First    uint64
	Op       wire.Op
	LowWater uint64
	Stated   uint64
	Used     txn.Timestamp
	// DeletesOnly means that the session admits only deletes.
	DeletesOnly bool
	Host        string
	Credential  wire.CredentialID
	Unfinished  uint64
}

func (s *session) item() *snapshotSession {
	return &snapshotSession{s.client, s.first, s.op, s.lowWater, s.stated, s.lastUsed, s.deletesOnly, s.host, s.credential, s.unfinished}
}

func (i *snapshotSession) session() *session {
	return &session{client: i.Client, credential: i.Credential, first: i.First, op: i.Op, lowWater: i.LowWater, stated: i.Stated, unfinished: i.Unfinished, lastUsed: i.Used}
}

// snapshotRecord is a record of the preceding session. Prepare is the body of a prepared
// transaction. It determines the locks. Members are those of a commit that they may still ask for.
type snapshotRecord struct {
	Seq      uint64
	Hash     uint64
	Status   txn.Status
	Time     txn.Timestamp
	Key      []byte
	Prepare  []byte
	Members  []twopc.Member
	Frozen   bool
	Secrets  *twopc.SecretHashes
	Failure  txn.Failure
	Sums     []int64
	Denial   string
	Standing twopc.Standing
}

func (r *record) item() *snapshotRecord {
	i := &snapshotRecord{Seq: r.id.Seq, Hash: r.hash, Status: r.status, Time: r.time, Key: r.key, Frozen: r.frozen, Secrets: r.secrets, Failure: r.failure, Sums: r.sums, Denial: r.denial}
	i.Standing = r.standing
	if r.prepare != nil {
		i.Prepare = twopc.PrepareBody.Append(nil, &r.prepare.Prepare)
	} else {
		i.Members = r.members
	}
	return i
}

func (i *snapshotRecord) record(client txn.ClientID) (*record, error) {
	r := &record{id: txn.ID{Client: client, Seq: i.Seq}, hash: i.Hash, status: i.Status, time: i.Time, key: i.Key, members: i.Members, frozen: i.Frozen, secrets: i.Secrets, failure: i.Failure, sums: i.Sums, denial: i.Denial}
	if i.Status != txn.StatusYes {
		return r, nil
	}
	r.standing, r.prepare = i.Standing, new(prepared)
	if err := twopc.PrepareBody.Decode(i.Prepare, &r.prepare.Prepare); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	if p := r.prepare; len(p.Parts) > 0 && !p.Parts.Fit(len(p.Work.Writes)) {
		return nil, fmt.Errorf("%w: the parts of %v do not fit its writes", ErrSnapshot, r.id)
	}
	r.members = r.prepare.Members
	return r, nil
}

// appendItem appends an item. Its first byte is its kind.
func appendItem(dst []byte, item any) []byte {
	switch i := item.(type) {
	case *snapshotHead:
		return wire.AppendValue(append(dst, itemHead), i)
	case *snapshotVersion:
		return i.fields(codec.To(append(dst, itemVersion)))
	case *snapshotSession:
		return wire.AppendValue(append(dst, itemSession), i)
	case *snapshotRecord:
		return wire.AppendValue(append(dst, itemRecord), i)
	case *changelog.Block:
		return wire.AppendValue(append(dst, itemChanges), i)
	case *perm.Record:
		return i.Append(append(dst, itemUser))
	}
	panic(fmt.Sprintf("participant: a snapshot has no item of type %T", item))
}
