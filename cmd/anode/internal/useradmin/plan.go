// Package useradmin works out the user records that the commands of `anode user` write, and reads
// and writes their files.
package useradmin

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/cmd/anode/internal/words"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
)

// versionsPerCredential separates the versions of a user's credentials. A new one begins above all
// earlier ones, so changes of permissions never make an old credential look new, and no clock is
// needed.
const versionsPerCredential = 1_000_000

// serial counts the credentials that the user had before this one.
func serial(r *perm.Record) uint64 { return r.Version / versionsPerCredential }

// User is what a cluster knows about one name.
type User struct {
	Name  string
	table perm.Table
	// all and valid are its credentials, the oldest first.
	all, valid []perm.Record
}

// Find returns a user, who may have no credentials.
func Find(t perm.Table, name string) *User {
	u := &User{Name: name, table: t}
	for _, r := range Sorted(t) {
		if r.Name != name {
			continue
		}
		if u.all = append(u.all, r); !r.Revoked {
			u.valid = append(u.valid, r)
		}
	}
	return u
}

// Sorted returns all records by name, and those of one user with the oldest first.
func Sorted(t perm.Table) (all []perm.Record) {
	for r := range t.All() {
		all = append(all, *r)
	}
	slices.SortStableFunc(all, func(a, b perm.Record) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(serial(&a), serial(&b)))
	})
	return all
}

// Valid returns the credentials that are not revoked, the oldest first.
func (u *User) Valid() []perm.Record { return u.valid }

func (u *User) unknown() error {
	if len(u.all) > 0 {
		return fmt.Errorf("all credentials of user %q are revoked\nHint: 'anode user add %[1]s' gives it a new one", u.Name)
	}
	var names []string
	for r := range u.table.All() {
		names = append(names, r.Name)
	}
	if meant := words.Nearest(u.Name, names); meant != "" {
		return fmt.Errorf("there is no user %q: do you mean %q?", u.Name, meant)
	}
	return fmt.Errorf("there is no user %q\nHint: 'anode user list' shows the users", u.Name)
}

// Add returns the record of a new user. c may be known from an earlier attempt.
func (u *User) Add(c *login.Credential, granted perm.Permissions) (perm.Record, error) {
	if slices.ContainsFunc(u.valid, func(r perm.Record) bool { return r.ID != c.ID }) {
		return perm.Record{}, fmt.Errorf("user %q exists already\nHint: 'anode user set %[1]s' changes its rights, and 'anode user rotate %[1]s' gives it a new credential", u.Name)
	}
	return u.issue(c, granted)
}

// Rotate returns the record of one more credential, with the permissions of the newest.
func (u *User) Rotate(c *login.Credential) (perm.Record, error) {
	if len(u.valid) == 0 {
		return perm.Record{}, u.unknown()
	}
	return u.issue(c, u.valid[len(u.valid)-1].Permissions)
}

func (u *User) issue(c *login.Credential, granted perm.Permissions) (perm.Record, error) {
	switch known := u.table.Get(c.ID); {
	case known == nil:
	case known.Revoked:
		return perm.Record{}, fmt.Errorf("%w is revoked: delete its file", ErrPending)
	case known.Name != u.Name:
		return perm.Record{}, fmt.Errorf("%w belongs to user %q: repeat the command for that user, or choose another --out", ErrPending, known.Name)
	default:
		return withPermissions(*known, granted), nil
	}
	r := c.Record(u.Name, granted)
	if len(u.all) > 0 {
		r.Version += (serial(&u.all[len(u.all)-1]) + 1) * versionsPerCredential
	}
	return r, u.table.Room(&r)
}

func withPermissions(r perm.Record, granted perm.Permissions) perm.Record {
	if r.Admin != granted.Admin || !slices.Equal(r.Read, granted.Read) || !slices.Equal(r.Write, granted.Write) {
		r.Permissions = granted
		r.Version++
	}
	return r
}

// Set returns the records of all valid credentials with other permissions.
func (u *User) Set(granted perm.Permissions) (changed []perm.Record, err error) {
	if len(u.valid) == 0 {
		return nil, u.unknown()
	}
	for _, r := range u.valid {
		changed = append(changed, withPermissions(r, granted))
	}
	return changed, nil
}

// Revoke returns the records that revoke all credentials. There are none if that was done before.
func (u *User) Revoke() ([]perm.Record, error) {
	if len(u.all) == 0 {
		return nil, u.unknown()
	}
	return revoked(u.valid), nil
}

// RevokeOld is Revoke for all but the newest credential.
func (u *User) RevokeOld() ([]perm.Record, error) {
	last := len(u.valid) - 1
	switch {
	case last < 0:
		return nil, u.unknown()
	case len(u.all) == 1:
		return nil, fmt.Errorf("user %q has only one credential\n"+
			"Hint: run 'anode user rotate %[1]s', give the new file to the user's programs, and then repeat this command", u.Name)
	case last > 0 && serial(&u.valid[last-1]) == serial(&u.valid[last]):
		return nil, fmt.Errorf("the credentials %v and %v of user %q were made at the same time\nHint: choose one with --id", u.valid[last-1].ID, u.valid[last].ID, u.Name)
	}
	return revoked(u.valid[:last]), nil
}

// RevokeID is Revoke for one credential.
func (u *User) RevokeID(id wire.CredentialID) ([]perm.Record, error) {
	switch r := u.table.Get(id); {
	case len(u.all) == 0:
		return nil, u.unknown()
	case r == nil || r.Name != u.Name:
		return nil, fmt.Errorf("user %q has no credential %v\nHint: 'anode user list' shows the IDs", u.Name, id)
	case r.Revoked:
		return nil, nil
	default:
		return revoked([]perm.Record{*r}), nil
	}
}

func revoked(valid []perm.Record) (all []perm.Record) {
	for _, r := range valid {
		r.Revoked = true
		all = append(all, r)
	}
	return all
}

// Lacking returns the records of a file that are newer than those of the cluster. It refuses one
// that was edited without a higher version, because chance would decide whether it counts.
func Lacking(t perm.Table, file []perm.Record) (lacking []perm.Record, err error) {
	for _, r := range file {
		switch known := t.Get(r.ID); {
		case known == nil:
		case known.Name != r.Name || known.PublicKey != r.PublicKey || known.PSK != r.PSK:
			return nil, fmt.Errorf("credential %v of user %q has another name or other keys in the cluster: remove its line", r.ID, r.Name)
		case !r.Revoked && !known.Revoked && r.Version == known.Version && withPermissions(*known, r.Permissions).Version != r.Version:
			return nil, fmt.Errorf("credential %v of user %q has other rights in the cluster, with the same version: raise the version, or remove its line", r.ID, r.Name)
		}
		if t.Lacks(&r) {
			lacking = append(lacking, r)
		}
	}
	return lacking, nil
}
