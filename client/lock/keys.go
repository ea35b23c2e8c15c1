package lock

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/internal/lockkeys"
)

// keys is the prefix of the keys of one lock. Processes of different versions share these keys, so
// their names and values must stay as they are.
type keys string

func keysOf(name string) (keys, error) {
	if _, tag, _ := strings.Cut(name, "{"); name == "" || strings.HasPrefix(tag, "}") {
		return "", fmt.Errorf("%w: neither the name nor its hash tag may be empty", client.ErrInvalid)
	}
	return keys(lockkeys.Prefix(name)), nil
}

// owner has the record of the owner, and place that of a waiter or of the owner.
func (k keys) owner() string             { return string(k) + "owner" }
func (k keys) place(number int64) string { return lockkeys.Place(string(k), number) }

// room takes as much memory as the owner's key of a waiter will. The grant deletes it, and so adds
// nothing to a shard that has become full.
func (k keys) room(number int64) string { return lockkeys.Room(string(k), number) }

// last has the last number of a place. length counts the places, and those that have expired.
func (k keys) last() string   { return string(k) + "last" }
func (k keys) length() string { return string(k) + "length" }

// record says who has a place. Numbers begin at 1, and again after the queue was empty.
type record struct {
	Number    int64  `json:"number"`
	ID        string `json:"id"`
	Candidate []byte `json:"candidate,omitempty"`
	// Process tells people where to look for the owner.
	Process string `json:"process,omitempty"`
}

func (r record) encode() []byte {
	value, _ := json.Marshal(r) // it cannot fail
	return value
}

// decodeOwner decodes the value of the owner's key.
func (k keys) decodeOwner(value []byte) (r record, _ error) {
	if err := json.Unmarshal(value, &r); err != nil {
		return record{}, fmt.Errorf("%w: the key %q is not that of a lock: %w", client.ErrInvalid, k.owner(), err)
	}
	return r, nil
}

// liveOwner returns the record of the owner, or a zero one if there is none or it has expired.
func (k keys) liveOwner(ctx context.Context, tx *client.Txn) (r record, _ error) {
	owner, err := tx.GetAll(ctx, k.owner())
	if err != nil || owner[0] == nil {
		return r, err
	}
	r, err = k.decodeOwner(owner[0])
	if err != nil {
		return r, err
	}
	place, err := tx.GetAll(ctx, k.place(r.Number))
	if err != nil || !bytes.Equal(place[0], owner[0]) {
		return record{}, err
	}
	return r, nil
}

// liveOwnerIn is liveOwner for a copy of the keys.
func (k keys) liveOwnerIn(values map[string][]byte) (record, error) {
	owner, granted := values[k.owner()]
	if !granted {
		return record{}, nil
	}
	r, err := k.decodeOwner(owner)
	if err != nil || !bytes.Equal(values[k.place(r.Number)], owner) {
		return record{}, err
	}
	return r, nil
}
