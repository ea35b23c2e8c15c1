package main

import (
	"fmt"
	"os"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/cmd/anode/internal/useradmin"
	"github.com/anodekv/anode/internal/auth/perm"
)

// checkUsers fails before the first write if the users of a copy cannot be restored.
func (r *restoreRun) checkUsers(h *dump.Head) error {
	if r.users {
		return r.withLacking(h, func(*userLink, []perm.Record) error { return nil })
	}
	if len(h.Users) > 0 && !r.oneShard() {
		fmt.Fprintln(os.Stderr, "the users are left out; to add them, repeat the command with --resume --users before clients write")
	}
	return nil
}

// restoreUsers gives the cluster the users of a copy. It returns how many of their credentials are
// valid then.
func (r *restoreRun) restoreUsers(h *dump.Head) (valid int, err error) {
	err = r.withLacking(h, func(l *userLink, lacking []perm.Record) error {
		now := l.table.Merge(lacking...)
		for i := range h.Users {
			if now.Get(h.Users[i].ID).Valid() {
				valid++
			}
		}
		return l.Write(lacking...)
	})
	if err != nil {
		return 0, fmt.Errorf("the keys are restored, but not the users: %w", err)
	}
	if valid > 0 {
		printWarnings([]string{"the users are those of " + time.Unix(0, h.Time).UTC().Format(time.RFC3339) +
			": repeat all later revocations that the dump or backup cannot have, and all later changes of permissions; see `anode user list`"})
	}
	return valid, nil
}

// withLacking calls fn with the records that the cluster lacks, if the copy has any users.
func (r *restoreRun) withLacking(h *dump.Head, fn func(*userLink, []perm.Record) error) error {
	var records []perm.Record
	for i := range h.Users {
		records = append(records, h.Users[i].Record())
	}
	if len(records) == 0 {
		return nil
	}
	return withUsers(r.cmd, func(l *userLink) error {
		lacking, err := useradmin.Lacking(l.table, records)
		if err != nil {
			return err
		}
		return fn(l, lacking)
	})
}
