package perm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/wire"
)

// DefaultUser is the name of the holder of the key file's client key. No shard stores its record.
const DefaultUser = "default"

// Limits of one record.
const (
	MaxNameBytes   = 64
	MaxPrefixes    = 256
	MaxPrefixBytes = 1024 // of all prefixes together
)

// Record is what a cluster stores about one credential. A user has several while one is rotated.
// The methods that check permissions accept nil, an unknown credential. Like a revoked one it has
// none.
type Record struct {
	ID   wire.CredentialID
	Name string
	Permissions
	// Version grows with each change of the permissions.
	Version uint64
	// Revoked is final.
	Revoked bool
	// PublicKey proves the client in a login, and PSK the cluster. PSK is a secret.
	PublicKey, PSK [32]byte
}

// Valid reports whether the credential is known and not revoked.
func (r *Record) Valid() bool { return r != nil && !r.Revoked }

// IsAdmin reports whether the credential is valid and an admin's.
func (r *Record) IsAdmin() bool { return r.Valid() && r.Admin }

// MayWrite is [Permissions.MayWrite] for a valid credential.
func (r *Record) MayWrite(key []byte) bool { return r.Valid() && r.Permissions.MayWrite(key) }

// MayRead is [Permissions.MayRead] for a valid credential.
func (r *Record) MayRead(key []byte) bool { return r.Valid() && r.Permissions.MayRead(key) }

// MayReadRange is [Permissions.MayReadRange] for a valid credential.
func (r *Record) MayReadRange(start, end []byte) bool {
	return r.Valid() && r.Permissions.MayReadRange(start, end)
}

// Denial says that the user may not do something, such as `write "key"`. The format must quote
// keys with %.64q.
func (r *Record) Denial(format string, args ...any) string {
	what := fmt.Sprintf(format, args...)
	switch {
	case r == nil:
		return "an unknown user may not " + what
	case r.Revoked:
		return fmt.Sprintf("user %q may not %s: credential %v is revoked", r.Name, what, r.ID)
	}
	return fmt.Sprintf("user %q may not %s", r.Name, what)
}

// RangeDenial is the [Record.Denial] of a range.
func (r *Record) RangeDenial(start, end []byte) string {
	if len(end) == 0 {
		return r.Denial("read all keys from %.64q on", start)
	}
	return r.Denial("read all keys from %.64q up to %.64q", start, end)
}

// Supersedes reports whether r replaces old, which is a record of the same credential or nil. A
// revocation is final. Otherwise the higher version wins, and then the higher hash. So all holders
// of the same records keep the same one, in whatever order they get them.
func (r *Record) Supersedes(old *Record) bool {
	switch {
	case old == nil:
		return true
	case r.Revoked != old.Revoked:
		return r.Revoked
	case r.Version != old.Version:
		return r.Version > old.Version
	case r == old, r.sameContent(old): // hashes take a hundred times as long
		return false
	}
	return bytes.Compare(r.hash(), old.hash()) > 0
}

func (r *Record) sameContent(o *Record) bool {
	return r.ID == o.ID && r.Name == o.Name && r.Admin == o.Admin && r.PublicKey == o.PublicKey && r.PSK == o.PSK &&
		slices.Equal(r.Read, o.Read) && slices.Equal(r.Write, o.Write)
}

func (r *Record) hash() []byte {
	sum := sha256.Sum256(r.Append(nil))
	return sum[:]
}

// Check returns an error if no shard accepts the record.
func (r *Record) Check() error {
	if err := CheckName(r.Name); err != nil {
		return err
	}
	if r.ID == 0 {
		return fmt.Errorf("user %q: the credential ID 0 belongs to the user %q", r.Name, DefaultUser)
	}
	if err := r.Permissions.Check(); err != nil {
		return fmt.Errorf("user %q: %w", r.Name, err)
	}
	return nil
}

// CheckName returns an error if no record may have the name. Names are safe in log lines, in
// replies of Redis and as arguments of commands.
func CheckName(name string) error {
	if name == DefaultUser {
		return fmt.Errorf("the user %q holds the client key of the key file, and cannot be changed: choose another name", name)
	}
	return CheckSpelling("user", name)
}

// CheckSpelling applies the rules for the names of users to that of a user, a node or a zone.
func CheckSpelling(of, name string) error {
	other := func(c rune) bool {
		return !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.ContainsRune("._-@", c))
	}
	switch {
	case name == "":
		return fmt.Errorf("the name of a %s is empty", of)
	case len(name) > MaxNameBytes:
		return fmt.Errorf("the name of %s %.64q has %d bytes, the limit is %d", of, name, len(name), MaxNameBytes)
	case name[0] == '-' || strings.ContainsFunc(name, other):
		return fmt.Errorf("invalid name of a %s %q: use a-z, A-Z, 0-9 and ._-@, and do not begin with -", of, name)
	}
	return nil
}

// Check returns an error if a prefix is invalid, or if there are too many.
func (r *Permissions) Check() error {
	all, size := slices.Concat(r.Read, r.Write), 0
	for _, p := range all {
		if strings.HasPrefix(p, "\x00") {
			return fmt.Errorf("the prefix %.64q begins with byte 0: such keys are reserved, and only the empty prefix covers them", p)
		}
		size += len(p)
	}
	if size > MaxPrefixBytes || len(all) > MaxPrefixes {
		return fmt.Errorf("%d prefixes of %d bytes together, the limits are %d and %d: use shorter prefixes that cover several",
			len(all), size, MaxPrefixes, MaxPrefixBytes)
	}
	return nil
}
