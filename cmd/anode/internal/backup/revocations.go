package backup

import (
	"fmt"
	"io"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// revocations is a [journal.Loader] that collects the records of revoked credentials.
type revocations struct {
	span
	table perm.Table
}

// revokedAfter returns the revocations that any journal has after a time, and perhaps earlier ones.
// A revocation is final, so the last checkpoint of a journal and the log behind it have them all.
// Damage can hide some, and is noted.
func (a *Archive) revokedAfter(at txn.Timestamp) perm.Table {
	var found revocations
	for _, r := range slices.Concat(a.replicas...) {
		for _, s := range slices.Backward(r.starts) {
			read := r.Skim
			if s.clock > at && s.hasUsers {
				read = r.Replay
			}
			err := read(s.checkpoint, &found, func() bool { return false })
			if err == nil {
				break
			}
			if s.hasUsers || found.table.Len() > 0 {
				a.Damaged = append(a.Damaged, fmt.Errorf("revocations of credentials can be missing: %w", err))
			}
		}
	}
	return found.table
}

// Load reads a checkpoint.
func (f *revocations) Load(_ wire.Op, data io.Reader) error {
	records, err := participant.ReadUsers(data)
	for _, r := range records {
		f.add(r)
	}
	return err
}

// Apply reads an entry. Leaders log records only for admins, so it does not check the sender.
func (f *revocations) Apply(_ wire.Op, body []byte) {
	if paxos.DecodeBatch(body, &f.batch) != nil {
		return
	}
	for _, c := range f.batch.Commands {
		var m perm.SetUser
		if len(c) == 0 || wire.Kind(c[0]) != wire.KindSetUser || perm.SetUserBody.Decode(c[1:], &m) != nil {
			continue
		}
		for i := range m.Records {
			f.add(m.Records[i].Record())
		}
	}
}

func (f *revocations) add(r perm.Record) {
	if r.Revoked && r.Check() == nil {
		f.table = f.table.Merge(r)
	}
}
