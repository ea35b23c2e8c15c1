package useradmin

import (
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
)

// Two commands can change one user at the same time, and no lock keeps them apart: a revocation
// must work while shards are down. So each command reads the records again after it has written its
// own to all shards. At least one of the two then sees the other, and mends the result:
//
//   - A command that has issued a credential revokes it, and fails.
//   - A command about all credentials of the user is retried for those that it has missed.

// Store has the user records of a cluster.
type Store interface {
	// Read returns the newest records of all shards.
	Read() (perm.Table, error)
	// Write returns when all shards have the records.
	Write(...perm.Record) error
}

// maxRounds limits how often a command is retried because others change the same user.
const maxRounds = 5

// ErrOvertaken says that a command has failed because of another one.
var ErrOvertaken = errors.New("another command has changed the user at the same time")

// Issue writes the record of a new credential. If it fails with [ErrOvertaken], the credential is
// revoked.
func (u *User) Issue(s Store, r perm.Record) error {
	if err := s.Write(r); err != nil {
		return err
	}
	now, err := s.Read()
	if err != nil || !u.overtaken(now, &r) {
		return err
	}
	if err := s.Write(revoked([]perm.Record{r})...); err != nil {
		return err
	}
	return fmt.Errorf("%w, and the new credential is revoked\nHint: look at 'anode user list', and repeat the command if you still want it", ErrOvertaken)
}

// SetAll gives all valid credentials other permissions, and returns their records.
func (u *User) SetAll(s Store, granted perm.Permissions) (changed []perm.Record, err error) {
	for range maxRounds {
		if changed, err = u.Set(granted); err != nil {
			return nil, err
		}
		if u, err = u.after(s, changed); err != nil || !u.mixed() {
			return changed, err
		}
	}
	return nil, fmt.Errorf("%w, and its credentials have different rights\nHint: repeat the command", ErrOvertaken)
}

// RevokeAll revokes all credentials, and returns their records.
func (u *User) RevokeAll(s Store) (all []perm.Record, err error) {
	for range maxRounds {
		more, err := u.Revoke()
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
		if u, err = u.after(s, more); err != nil || len(u.valid) == 0 {
			return all, err
		}
	}
	return nil, fmt.Errorf("%w, and it has a valid credential again\nHint: repeat the command", ErrOvertaken)
}

// after writes records, and returns the user as it is then.
func (u *User) after(s Store, records []perm.Record) (*User, error) {
	if err := s.Write(records...); err != nil {
		return nil, err
	}
	now, err := s.Read()
	return Find(now, u.Name), err
}

// overtaken reports whether another command has changed the user since it was read. own is the
// credential that this command has issued. A later one is from a command that has seen it.
func (u *User) overtaken(now perm.Table, own *perm.Record) bool {
	return slices.ContainsFunc(Find(now, u.Name).all, func(r perm.Record) bool {
		return r.ID != own.ID && serial(&r) <= serial(own) && u.table.Lacks(&r)
	})
}

// mixed reports whether the valid credentials of the user have different permissions.
func (u *User) mixed() bool {
	return slices.ContainsFunc(u.valid, func(r perm.Record) bool { return withPermissions(r, u.valid[0].Permissions).Version != r.Version })
}
