package leader

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/participant"
)

// request is an in-flight request: a command that has arrived and is not applied.
type request struct {
	command participant.Command
	kind    wire.Kind
	hash    uint64
	// bytes are the command as it is proposed. The keys and values of a transaction lie in them.
	bytes    []byte
	senders  []sender
	since    wire.Time // when it arrived
	proposed bool
	early    bool // its first sender wants an early reply
	// order is for the concurrency manager. Only transactions and Sweeps have its Work.
	order concurrency.Command
	// earlyHash is the hash of the proposal, under the ticket of its first sender.
	earlyHash uint64
	// harmless and then are those of [duty.Duty].
	harmless bool
	then     func()
	// silence and room are the time and the memory that a large transaction needs, or 0.
	silence wire.Duration
	room    int
	// adds is what its versions will take, and appends the size of the suffixes that it appends.
	adds, appends int

	// Most requests have one sender.
	firstSender [1]sender
}

// id returns the ID of the command. It is zero if the command could not be read.
func (r *request) id() txn.ID {
	if r.command == nil {
		return txn.ID{}
	}
	return r.command.ID()
}

// work returns what the command would lock or change, or nil.
func (r *request) work() *txn.Work {
	if t, ok := r.command.(participant.Transaction); ok {
		return t.Work()
	}
	return nil
}

// acrossShards reports whether the command may be about a transaction over several shards, or about
// users. No power loss may undo what its answer says.
func (r *request) acrossShards() bool {
	return r.kind == wire.KindPrepare || r.kind == wire.KindCommit || r.kind == wire.KindAbort || r.kind == wire.KindResolve ||
		r.kind == wire.KindSetUser
}

// takesProvisional reports whether the command is a Prepare that asks for a provisional vote.
func (r *request) takesProvisional() bool {
	p, ok := r.command.(*participant.Prepare)
	return ok && p.Message.Provisional
}

// sender is who gets the answer: a client, or a replica of another shard.
type sender struct {
	wire.Caller
	replica bool
}

// addSender adds a sender. If there are too many, it is ignored and has to ask again.
func (r *request) addSender(from sender) {
	if len(r.senders) < maxSenders && !slices.Contains(r.senders, from) {
		r.senders = append(r.senders, from)
	}
}

// inFlight is the set of the requests in flight.
type inFlight struct {
	byHash        map[uint64]*request
	bytes         int           // of their commands
	silence       wire.Duration // the sum of theirs
	room          int           // the same
	adds, appends int           // the same
	// replaced means that a request of this term left the set for another one with the same hash.
	// See pool.putRequest.
	replaced bool
}

func newInFlight() inFlight { return inFlight{byHash: map[uint64]*request{}} }

func (f *inFlight) len() int { return len(f.byHash) }

// find returns the request with these bytes, or nil.
func (f *inFlight) find(b []byte) *request {
	if len(f.byHash) == 0 {
		return nil
	}
	return f.findHashed(participant.HashCommand(b), b)
}

func (f *inFlight) has(b []byte) bool { return f.find(b) != nil }

func (f *inFlight) findHashed(hash uint64, b []byte) *request {
	if r := f.byHash[hash]; r != nil && bytes.Equal(r.bytes, b) {
		return r
	}
	return nil
}

// add adds a request. It replaces another one with the same hash.
func (f *inFlight) add(r *request) {
	if other := f.byHash[r.hash]; other != nil {
		f.replaced = true
		f.remove(other)
	}
	f.byHash[r.hash] = r
	f.bytes += len(r.bytes)
	f.silence += r.silence
	f.room += r.room
	f.adds, f.appends = f.adds+r.adds, f.appends+r.appends
}

// remove removes a request if it is in the set.
func (f *inFlight) remove(r *request) {
	if f.byHash[r.hash] == r {
		delete(f.byHash, r.hash)
		f.bytes -= len(r.bytes)
		f.silence -= r.silence
		f.room -= r.room
		f.adds, f.appends = f.adds-r.adds, f.appends-r.appends
	}
}
