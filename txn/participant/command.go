package participant

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// Command is one command of the log. A [Decoder] has read and checked it.
type Command interface {
	// ID returns the ID of the transaction. For commands about a session it is the client and the
	// number First of the session. Commands about the whole shard return the zero ID.
	ID() txn.ID
	// check returns why the command can never be applied at this shard, or nil. The answer depends
	// only on the command and on the shard's slots at the bootstrap, so that all replicas agree.
	check(*Decoder) *txn.Refusal
	// known returns the result without the log, if the applied state determines it already.
	known(*Reader) (Result, bool)
	// apply applies the command. The Result needs no Kind and no ID.
	apply(*State, txn.Position, txn.Timestamp) Result
}

// Transaction is a command that executes a transaction or votes on it: [Submit] or [Prepare].
type Transaction interface {
	Command
	Work() *txn.Work
	// LowWater returns the client's low-water mark.
	LowWater() uint64
	// DeletesOnly reports whether the command may use what is reserved for deletes.
	DeletesOnly() bool
}

// decodeFunc reads the body of a command; hash is the hash of kind and body. It returns what it
// could read even if it returns an error.
type decodeFunc func(d *Decoder, body []byte, hash commandHash) (Command, error)

// decoders has one function for each kind of command.
var decoders = [256]decodeFunc{
	wire.KindOpenSession: plain(txn.OpenSessionBody, func(c *OpenSession) *txn.OpenSession { return &c.Message }),
	wire.KindEndSession:  plain(txn.EndSessionBody, func(c *EndSession) *txn.EndSession { return &c.Message }),
	wire.KindSubmit:      decodeSubmit,
	wire.KindPrepare:     decodePrepare,
	wire.KindCommit:      decodeCommit,
	wire.KindAbort:       decodeAbort,
	wire.KindResolve:     plain(twopc.ResolveBody, func(c *Resolve) *twopc.Resolve { return &c.Message }),
	wire.KindSetUser:     plain(perm.SetUserBody, func(c *setUser) *perm.SetUser { return &c.message }),
	wire.KindSetGate:     plain(gate.SetBody, func(c *setGate) *gate.Set { return &c.message }),
	// Only leaders propose these.
	wire.KindSettle:  plain(twopc.SettleBody, func(c *Settle) *twopc.Settle { return &c.Message }),
	wire.KindForget:  plain(twopc.ForgetBody, func(c *Forget) *twopc.Forget { return &c.Message }),
	wire.KindExpire:  plain(twopc.ExpireBody, func(c *Expire) *twopc.Expire { return &c.Message }),
	wire.KindCollect: plain(twopc.CollectBody, func(c *Collect) *twopc.Collect { return &c.Message }),
	wire.KindSweep:   plain(twopc.SweepBody, func(c *Sweep) *twopc.Sweep { return &c.Message }),
	wire.KindAdvance: plain(twopc.AdvanceBody, func(c *Advance) *twopc.Advance { return &c.Message }),
	wire.KindLevel:   plain(twopc.LevelBody, func(c *Level) *twopc.Level { return &c.Message }),

	wire.KindRollback: plain(twopc.RollbackBody, func(c *Rollback) *twopc.Rollback { return &c.Message }),
	wire.KindMove:     plain(move.StepBody, func(c *moveStep) *move.Step { return &c.message }),
	wire.KindLoad:     decodeLoad,
	wire.KindPurge:    plain(move.PurgeBody, func(c *purge) *move.Purge { return &c.message }),
	wire.KindSurvey:   plain(move.SurveyBody, func(c *survey) *move.Survey { return &c.message }),
	wire.KindOwn:      plain(move.OwnBody, func(c *own) *move.Own { return &c.message }),
	wire.KindAddShard: plain(move.AddShardBody, func(c *addShard) *metadata.Addition { return &c.message }),
}

// plain returns the function for a command of type C that needs neither its hash nor the pool.
func plain[C, M any, P interface {
	*C
	Command
}](codec wire.Codec[M], message func(P) *M) decodeFunc {
	return func(_ *Decoder, body []byte, _ commandHash) (Command, error) {
		c := P(new(C))
		return c, codec.Decode(body, message(c))
	}
}

// IsCommand reports whether requests of a kind are commands for the log.
func IsCommand(k wire.Kind) bool { return decoders[k] != nil }

// Encode returns a command as it stands in the log: one byte for the kind, and the body of the
// request.
func Encode(kind wire.Kind, body []byte) []byte {
	return append(append(make([]byte, 0, 1+len(body)), byte(kind)), body...)
}

// Decoder reads and checks the commands of one shard. It is not safe for concurrent use.
type Decoder struct {
	shard wire.ShardID
	keys  topology.Map
	pool  commandPool
}

// NewDecoder returns a decoder for the commands of a shard.
func NewDecoder(shard wire.ShardID, keys topology.Map) Decoder {
	return Decoder{shard: shard, keys: keys}
}

// Decode reads a command and checks everything that can be checked without the state. If the
// command is refused, the returned Command is nil or incomplete. It is good only for its ID.
//
// The command refers to b, which must not change while it is in use.
func (d *Decoder) Decode(b []byte) (Command, *txn.Refusal) { return d.DecodeHashed(b, HashCommand(b)) }

// DecodeHashed is Decode for a caller that has the result of [HashCommand].
func (d *Decoder) DecodeHashed(b []byte, hash uint64) (Command, *txn.Refusal) {
	if len(b) == 0 {
		return nil, Malformed("a command of no bytes")
	}
	kind := wire.Kind(b[0])
	if len(b) > txn.MaxCommandBytes {
		return nil, &txn.Refusal{Reason: txn.ReasonTooLarge, Detail: fmt.Sprintf("a %v of %d bytes, the limit is %d", kind, len(b), txn.MaxCommandBytes)}
	}
	decode := decoders[kind]
	if decode == nil {
		return nil, Malformed("%v is not a command", kind)
	}
	c, err := decode(d, b[1:], newCommandHash(b, hash))
	if err != nil {
		return c, Malformed("%v", err)
	}
	return c, c.check(d)
}

// Release returns the memory of a command to the decoder. Nothing may refer to the command any
// more.
func (d *Decoder) Release(c Command) { d.pool.put(c) }

// Malformed returns the refusal of a request that no replica can process.
func Malformed(format string, args ...any) *txn.Refusal {
	return &txn.Refusal{Reason: txn.ReasonMalformed, Detail: fmt.Sprintf(format, args...)}
}

// logOnly is part of all commands whose result is known only when they are applied.
type logOnly struct{}

func (logOnly) known(*Reader) (Result, bool) { return Result{}, false }

// wholeShard is part of all commands that concern no transaction and no session.
type wholeShard struct{ logOnly }

// ID returns the zero ID.
func (wholeShard) ID() txn.ID { return txn.ID{} }

func (wholeShard) check(*Decoder) *txn.Refusal { return nil }

func checkClient(id txn.ID) *txn.Refusal {
	if id.Client == 0 {
		return Malformed("client ID 0 is not allowed: choose one at random")
	}
	return nil
}

func (d *Decoder) checkTransaction(t Transaction, parts txn.Parts) *txn.Refusal {
	if len(parts) > 0 {
		t.Work().RestoreKeys()
	}
	id := t.ID()
	if bad := checkClient(id); bad != nil {
		return bad
	}
	if t.LowWater() > id.Seq {
		return Malformed("the low-water mark %d is higher than the number of %v", t.LowWater(), id)
	}
	return d.CheckWorkAt(t.Work(), OwnershipOf(t))
}

// checkMembers requires that the participants are in ascending order, so that none appears twice,
// and that this shard is one of them.
func (d *Decoder) checkMembers(members []twopc.Member) *txn.Refusal {
	for i := 1; i < len(members); i++ {
		if members[i-1].Shard >= members[i].Shard {
			return Malformed("participants are not in ascending order of shard")
		}
	}
	if memberOf(members, d.shard) == nil {
		return Malformed("%v is not among the participants", d.shard)
	}
	return nil
}

// memberOf returns a shard's entry among the participants, or nil.
func memberOf(members []twopc.Member, shard wire.ShardID) *twopc.Member {
	for i := range members {
		if members[i].Shard == shard {
			return &members[i]
		}
	}
	return nil
}

// CheckWork requires that work is within the limits and that all of its keys belong to this shard.
// Ranges extend over all shards, and are valid at each.
func (d *Decoder) CheckWork(w *txn.Work) *txn.Refusal { return d.CheckWorkAt(w, 0) }

// CheckWorkAt is CheckWork for a request that names an ownership version. Only the state knows the
// slots of another version than 0.
func (d *Decoder) CheckWorkAt(w *txn.Work, version wire.Op) *txn.Refusal {
	if err := w.Check(); err != nil {
		return RefusalOf(err)
	}
	for i := range w.Reads {
		if bad := d.checkOwner(w.Reads[i].Key, version); bad != nil {
			return bad
		}
	}
	for i := range w.Writes {
		if bad := d.checkOwner(w.Writes[i].Key, version); bad != nil {
			return bad
		}
	}
	return nil
}

// CheckKeys requires the same of the keys of a read.
func (d *Decoder) CheckKeys(keys [][]byte) *txn.Refusal { return d.CheckKeysAt(keys, 0) }

// CheckKeysAt is CheckKeys for a read that names an ownership version.
func (d *Decoder) CheckKeysAt(keys [][]byte, version wire.Op) *txn.Refusal {
	if len(keys) > txn.MaxReadKeys {
		return &txn.Refusal{Reason: txn.ReasonTooLarge, Detail: fmt.Sprintf("a read of %d keys, the limit is %d", len(keys), txn.MaxReadKeys)}
	}
	for _, key := range keys {
		if err := txn.CheckKey(key); err != nil {
			return RefusalOf(err)
		}
		if bad := d.checkOwner(key, version); bad != nil {
			return bad
		}
	}
	return nil
}

func (d *Decoder) checkOwner(key []byte, version wire.Op) *txn.Refusal {
	if version != 0 {
		return nil
	}
	owner := d.keys.Of(key)
	if wire.ShardID(owner) == d.shard {
		return nil
	}
	return &txn.Refusal{Reason: txn.ReasonWrongShard, Shard: uint32(owner), Detail: fmt.Sprintf("key %.64q belongs to %v under map version %d", key, owner, d.keys.Version)}
}

// RefusalOf returns the refusal of work that package txn has found invalid.
func RefusalOf(err error) *txn.Refusal {
	bad := Malformed("%v", err)
	if errors.Is(err, txn.ErrTooLarge) {
		bad.Reason = txn.ReasonTooLarge
	}
	return bad
}
