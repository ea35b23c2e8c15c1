// Package acl applies the permissions of a user to the keys, channels and commands of Redis. It
// makes the replies for denials, counts them, and writes them to the audit log.
package acl

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/perm"
)

// Denials counts what a server has denied.
type Denials struct {
	Log                      *audit.Log
	Keys, Channels, Commands atomic.Int64
}

// User is the user of one connection. Its permissions can change at any time. A nil User is
// "default", who may do everything.
type User struct {
	audit.Who
	permissions atomic.Pointer[perm.Permissions]
	denials     *Denials
}

// New returns a user with permissions.
func New(who audit.Who, r perm.Permissions, denials *Denials) *User {
	u := &User{Who: who, denials: denials}
	u.SetPermissions(r)
	return u
}

// SetPermissions replaces the permissions.
func (u *User) SetPermissions(r perm.Permissions) {
	if old := u.permissions.Load(); old == nil || old.Admin != r.Admin || !slices.Equal(old.Read, r.Read) || !slices.Equal(old.Write, r.Write) {
		u.permissions.Store(&r)
	}
}

// Permissions returns the same pointer until the permissions change. It returns nil for "default".
func (u *User) Permissions() *perm.Permissions {
	if u == nil {
		return nil
	}
	return u.permissions.Load()
}

// Name returns the name of the user.
func (u *User) Name() string {
	if u == nil {
		return perm.DefaultUser
	}
	return u.User
}

// Access is what a command does with a key or a channel. Write includes Read.
type Access string

// The kinds of access.
const (
	Read  Access = "read"
	Write Access = "write"
)

// May reports whether the user has access to a key or a channel.
func (u *User) May(how Access, name string) bool {
	switch {
	case u == nil:
		return true
	case how == Write:
		return u.permissions.Load().MayWrite([]byte(name))
	}
	return u.permissions.Load().MayRead([]byte(name))
}

// Limited reports whether there are keys that the user may not write.
func (u *User) Limited() bool { return u != nil && !u.May(Write, "") }

// Readable returns prefixes of the keys that begin with prefix, and that the user may read. They
// are in order, and do not overlap.
func (u *User) Readable(prefix string) (parts []string) {
	if u.May(Read, prefix) {
		return []string{prefix}
	}
	r := u.permissions.Load()
	for _, p := range slices.Sorted(slices.Values(slices.Concat(r.Read, r.Write))) {
		if strings.HasPrefix(p, prefix) && (parts == nil || !strings.HasPrefix(p, parts[len(parts)-1])) {
			parts = append(parts, p)
		}
	}
	return parts
}

// DenyKey records that a command may not use a key, and returns the error for the client.
func (u *User) DenyKey(command string, how Access, key string) string {
	return u.deny(&u.denials.Keys, command, []byte(key), fmt.Sprintf("%s the '%.128s' key", how, key))
}

// DenyChannel is [User.DenyKey] for a channel or a pattern.
func (u *User) DenyChannel(command string, how Access, channel string) string {
	return u.deny(&u.denials.Channels, command, []byte(channel), fmt.Sprintf("%s the '%.128s' channel", how, channel))
}

// DenyCommand is [User.DenyKey] for a command that concerns all users.
func (u *User) DenyCommand(command string) string {
	return u.deny(&u.denials.Commands, command, nil, fmt.Sprintf("run the '%s' command: it needs the right to write all keys", command))
}

func (u *User) deny(count *atomic.Int64, command string, key []byte, what string) string {
	count.Add(1)
	u.denials.Log.Denied(u.Who, command, key)
	return "NOPERM User " + u.User + " has no permissions to " + what
}
