package twopc

import (
	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/txn"
)

// FirstLevel is the feature level with which a shard begins.
const FirstLevel = feature.First

// OperationsLevel is the feature level from which on shards evaluate operations. Below it they
// ignore the field Op of a write. So a client must not send operations then.
const OperationsLevel = feature.Operations

// ExpiryLevel is the feature level from which on keys expire. Below it shards ignore the field
// Expiry of a write. So a client must not send one then. Reserved keys need this level, too:
// older versions skip a command that has one.
const ExpiryLevel = feature.Expiry

// PartsLevel is the feature level from which on shards give each part of a merged transaction a
// stamp of its own. Below it they ignore [txn.Parts]. So a client must not merge then.
const PartsLevel = feature.Parts

// UsersLevel is the feature level from which on shards store user records and check permissions.
// Below it they skip every command that names a credential.
const UsersLevel = feature.Users

// LargeLevel is the feature level from which on values and transactions can be larger.
const LargeLevel = feature.Large

// SlotsLevel is the feature level from which on hash slots can move between shards.
const SlotsLevel = feature.Slots

// SumsLevel is the feature level from which on the parts of a merged transaction can add to one
// key. Each then adds to the sum of the one before.
const SumsLevel = feature.Sums

// UnfinishedLevel is the feature level from which on shards respect [txn.Submit.Unfinished].
const UnfinishedLevel = feature.Whole

// CounterExpiryLevel is the feature level from which on an addition gives its expiry to a key that
// it creates. Below it shards ignore that expiry. So a client must not send one then.
const CounterExpiryLevel = feature.Whole

// TurnsLevel is the feature level from which on a Sweep can spare the keys of turns, and a turn can
// have more than 128 ranges.
const TurnsLevel = feature.Turns

// Limits that coordinators and participants agree on.
const (
	// MaxRecords bounds the transactions of one client above its low-water mark that a shard
	// accepts. ReservedRecords are for further ones that only delete.
	MaxRecords      = 4096
	ReservedRecords = 1024
	// maxDeletes and maxDeleteKeyBytes bound a transaction that may use what is reserved for
	// deletes: it can delete any one key and depend on a read, or delete several short keys.
	maxDeletes        = 64
	maxDeleteKeyBytes = 2 * txn.MaxKeyBytes
)

// DeletesOnly reports whether work at one shard may use what is reserved for deletes. It must be
// small and do nothing but delete. Empty work may use it, too: with it a client learns the time.
func DeletesOnly(w *txn.Work) bool {
	if w.Empty() {
		return true
	}
	if len(w.Writes) == 0 || len(w.Ranges) > 0 || len(w.Writes)+len(w.Reads) > maxDeletes {
		return false
	}
	var size txn.Size
	size.Add(w)
	if size.KeyBytes > maxDeleteKeyBytes {
		return false
	}
	for i := range w.Writes {
		if !w.Writes[i].Delete || len(w.Writes[i].Value) > 0 {
			return false
		}
	}
	return true
}
