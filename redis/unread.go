package redis

import (
	"maps"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
)

// Batches of several servers that read one counter pass one at a time. So after a conflict, a
// server leaves such keys to their shards, which add and append without a read. It does the
// same with long strings, or each batch of appends would read and write all their bytes.

// longString is the length from which on a string is left to its shard.
const longString = 16 << 10

// delegatedKeys has the hashes of the keys that the server leaves to their shards. A key stays
// until a shard has refused its steps, or another key takes its cell. A wrong answer costs only
// time.
type delegatedKeys struct{ cells [4096]atomic.Uint64 }

func (d *delegatedKeys) cell(key string) (cell *atomic.Uint64, hash uint64) {
	hash = xxhash.Sum64String(key)
	return &d.cells[hash>>32%uint64(len(d.cells))], hash
}

func (d *delegatedKeys) has(key string) bool {
	cell, hash := d.cell(key)
	return cell.Load() == hash
}

func (d *delegatedKeys) add(keys stepKeys) {
	for key := range keys {
		cell, hash := d.cell(key)
		cell.Store(hash)
	}
}

func (d *delegatedKeys) forget(keys stepKeys) {
	for key := range keys {
		cell, hash := d.cell(key)
		cell.CompareAndSwap(hash, 0)
	}
}

// stepKeys is a set of keys that a transaction uses only in steps of one kind.
type stepKeys map[string]bool

// stepKeysOf returns those of some requests. It returns none if a command could see them otherwise.
func stepKeysOf(requests []*request) stepKeys {
	keys, appends, calls := stepKeys{}, map[string]bool{}, 0
	for _, r := range requests {
		calls += len(r.calls())
		if calls > command.MaxSteps || r.isConditional() || r.waiter != nil || r.journal != nil {
			return nil
		}
		for _, cl := range r.calls() {
			if cl.data == nil || cl.data.Flags&command.Alone != 0 {
				return nil
			}
			step, isStep := cl.data.StepOf(r.user, cl.args)
			for _, key := range cl.keys {
				soFar, seen := keys[key]
				keys[key] = isStep && (!seen || soFar && appends[key] == step.Appends)
				appends[key] = step.Appends
			}
		}
	}
	maps.DeleteFunc(keys, func(_ string, onlySteps bool) bool { return !onlySteps })
	return keys
}

// unread is the part of a transaction that needs no reads.
type unread struct {
	keys  stepKeys
	steps command.Unread
	tx    *client.Txn // of the last attempt
}

// unreadOf chooses the keys that a transaction leaves unread.
func (d *delegatedKeys) unreadOf(requests []*request) stepKeys {
	for _, r := range requests {
		for _, cl := range r.calls() {
			if len(cl.keys) == 1 && d.has(cl.keys[0]) {
				keys := stepKeysOf(requests)
				maps.DeleteFunc(keys, func(key string, _ bool) bool { return !d.has(key) })
				return keys
			}
		}
	}
	return nil
}

// begin begins an attempt. Any but the first follows a conflict.
func (u *unread) begin(tx *client.Txn, delegated *delegatedKeys, requests []*request) {
	if u.tx != nil {
		delegated.add(stepKeysOf(requests))
	}
	u.tx = tx
	u.steps = command.Unread{}
}

// noteLong leaves the key of an APPEND that has just run to its shard, if its string is long.
func (d *delegatedKeys) noteLong(cl *call, reply []byte) {
	if cl.data.Name != "append" || reply[0] != ':' {
		return
	}
	length, _ := command.ParseInt(reply[1 : len(reply)-len("\r\n")])
	if length >= longString {
		d.add(stepKeys{cl.keys[0]: true})
	}
}

func (u *unread) has(key string) bool { return u.keys[key] }

func (u *unread) takes(cl *call) bool { return len(cl.keys) == 1 && u.has(cl.keys[0]) }

// run takes a command as a step, and reports whether it has. Its user may have lost a right since
// the keys were chosen.
func (u *unread) run(r *request, cl *call) bool {
	if !u.takes(cl) {
		return false
	}
	step, allowed := cl.data.StepOf(r.user, cl.args)
	if !allowed {
		return false
	}
	u.steps.Add(cl.keys[0], step, r.w)
	return true
}

// mustRead reports whether a transaction may have failed only because it has not read its keys.
func (u *unread) mustRead(err error) bool {
	return len(u.keys) > 0 && !mayHaveCommitted(err) && !isTemporary(err)
}
