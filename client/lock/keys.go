package lock

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/anodekv/anode/client"
)

// keys is the prefix of the keys of one lock. Processes of different versions share these keys, so
// their names and values must stay as they are.
type keys string

// keysOf adds a hash tag to a name. One in the name comes first, and counts.
func keysOf(name string) (keys, error) {
	if _, tag, _ := strings.Cut(name, "{"); name == "" || strings.HasPrefix(tag, "}") {
		return "", fmt.Errorf("%w: neither the name nor its hash tag may be empty", client.ErrInvalid)
	}
	return keys(fmt.Sprintf("%s/{%08x}/", name, crc32.ChecksumIEEE([]byte(name)))), nil
}

// owner has the record of the owner, and place that of a waiter or of the owner.
func (k keys) owner() string             { return string(k) + "owner" }
func (k keys) place(number int64) string { return fmt.Sprintf("%splace/%019d", k, number) }

// last has the last number of a place. length counts the places, and those that have expired.
func (k keys) last() string   { return string(k) + "last" }
func (k keys) length() string { return string(k) + "length" }

// record says who has a place. Numbers begin at 1, and again after the queue was empty.
type record struct {
	Number    int64  `json:"number"`
	ID        string `json:"id"`
	Candidate []byte `json:"candidate,omitempty"`
}

// liveOwner returns the record of the owner, or a zero one if there is none or it has expired.
func (k keys) liveOwner(ctx context.Context, tx *client.Txn) (r record, _ error) {
	owner, err := tx.GetAll(ctx, k.owner())
	if err != nil || owner[0] == nil {
		return r, err
	}
	if err := json.Unmarshal(owner[0], &r); err != nil {
		return record{}, fmt.Errorf("%w: the key %q is not that of a lock: %w", client.ErrInvalid, k.owner(), err)
	}
	place, err := tx.GetAll(ctx, k.place(r.Number))
	if err != nil || !bytes.Equal(place[0], owner[0]) {
		return record{}, err
	}
	return r, nil
}
