package perm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Limits of a shard's table. They are part of the replicated state. A revocation always finds room,
// even of a credential that the table lacks.
const (
	MaxValid   = 4096
	MaxRecords = 16384 // with the revoked ones, which are never removed
)

// Table has the newest record of each credential. The zero Table is empty. A table and its records
// never change, so goroutines and snapshots can share them.
type Table struct {
	records []*Record // in ascending order of ID
	valid   int
	digest  uint64
}

var defaultRecord = &Record{Name: DefaultUser, Permissions: All}

func (t Table) search(id wire.CredentialID) (int, bool) {
	return slices.BinarySearchFunc(t.records, id, func(r *Record, id wire.CredentialID) int { return cmp.Compare(r.ID, id) })
}

// Get returns the record of a credential, or nil. For 0 it returns one for the user "default",
// which has no keys.
func (t Table) Get(id wire.CredentialID) *Record {
	if id == 0 {
		return defaultRecord
	}
	if i, ok := t.search(id); ok {
		return t.records[i]
	}
	return nil
}

// Len returns the number of records, and Valid the number of those that are not revoked.
func (t Table) Len() int { return len(t.records) }

// Valid is described at [Table.Len].
func (t Table) Valid() int { return t.valid }

// Digest is equal for tables with equal records, and 0 for the empty one.
func (t Table) Digest() uint64 { return t.digest }

// All walks the records in ascending order of ID.
func (t Table) All() iter.Seq[*Record] { return t.After(0) }

// After walks the records with a higher ID in ascending order.
func (t Table) After(id wire.CredentialID) iter.Seq[*Record] {
	i, found := t.search(id)
	if found {
		i++
	}
	return slices.Values(t.records[i:])
}

// Lacks reports whether merging r would change the table.
func (t Table) Lacks(r *Record) bool { return r.ID != 0 && r.Supersedes(t.Get(r.ID)) }

// Room returns an error if the limits keep r out of a shard's table.
func (t Table) Room(r *Record) error {
	switch {
	case r.Revoked || t.Get(r.ID) != nil:
	case len(t.records) >= MaxRecords:
		return fmt.Errorf("no room for user %q: the limit of %d credentials, with the revoked ones, is reached", r.Name, MaxRecords)
	case t.valid >= MaxValid:
		return fmt.Errorf("no room for user %q: the limit of %d valid credentials is reached: revoke some", r.Name, MaxValid)
	}
	return nil
}

// Merge returns the table with those records that it lacks, without regard to the limits. Their
// lists of prefixes must not change afterwards.
func (t Table) Merge(records ...Record) Table {
	t, _ = t.merge(records, func(Table, *Record) error { return nil })
	return t
}

// Admit is Merge for a shard. It leaves out the records that find no room, and returns the error of
// the first one.
func (t Table) Admit(records ...Record) (Table, error) { return t.merge(records, Table.Room) }

// Union returns the table with the records of another one that it lacks.
func (t Table) Union(other Table) Table {
	switch {
	case t.digest == other.digest:
		return t
	case len(t.records) == 0:
		return other
	}
	var lacking []Record
	for _, r := range other.records {
		if t.Lacks(r) {
			lacking = append(lacking, *r)
		}
	}
	return t.Merge(lacking...)
}

func (t Table) merge(records []Record, room func(Table, *Record) error) (_ Table, first error) {
	shared := true
	for _, r := range records {
		if !t.Lacks(&r) {
			continue
		}
		if err := room(t, &r); err != nil {
			first = cmp.Or(first, err)
			continue
		}
		if shared {
			t.records, shared = slices.Clone(t.records), false
		}
		if i, found := t.search(r.ID); found {
			t.count(t.records[i], -1)
			t.records[i] = &r
		} else {
			t.records = slices.Insert(t.records, i, &r)
		}
		t.count(&r, 1)
	}
	return t, first
}

func (t *Table) count(r *Record, sign int) {
	t.digest += uint64(sign) * binary.LittleEndian.Uint64(r.hash())
	if !r.Revoked {
		t.valid += sign
	}
}
