package command

import (
	"strings"

	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// Refusal returns the error for a user who may not use the keys among the arguments, or "". It lets
// a denial come early, and whatever the keys hold. What protects the keys is [call.require].
func (c *Command) Refusal(u *acl.User, args [][]byte) string {
	if concernsAll(c.Name) && u.Limited() {
		return u.DenyCommand(c.Name)
	}
	for i, key := range c.AppendKeys(nil, 0, args) {
		if name, how := nameOf(key), c.accessTo(i); !u.May(how, name) {
			return u.DenyKey(c.Name, how, name)
		}
	}
	return ""
}

func concernsAll(name string) bool { return name == "dbsize" || strings.HasPrefix(name, "flush") }

// accessTo returns what the command does with its i-th key.
func (c *Command) accessTo(i int) acl.Access {
	switch {
	case c.Flags&Write == 0,
		i == 0 && (c.Name == "copy" || c.Name == "sort"),
		i > 0 && (c.Name == "bitop" || strings.HasSuffix(c.Name, "store")):
		return acl.Read
	}
	return acl.Write
}

// require ends the command unless its user has access to a stored key. The root of a collection
// stands for its reserved keys: a command finds them by reading the root, and writes the root with
// them.
func (c *call) require(how acl.Access, key string) {
	if c.user == nil {
		return
	}
	if name, ok := encoding.Name(key); ok && !c.user.May(how, name) {
		fail(c.user.DenyKey(c.name, how, name))
	}
}

// requireAll ends a command on all keys unless its user may write them all.
func (c *call) requireAll() {
	if c.user.Limited() {
		fail(c.user.DenyCommand(c.name))
	}
}

// requireOwner ends the command of a limited user unless the owner key of a root names the key that
// holds it. Through the SDK, the user can write a root that points at somebody else's elements.
func (c *call) requireOwner(key string, id encoding.ID) {
	if !c.user.Limited() {
		return
	}
	if owner := id.Owner(); len(owner) > encoding.MaxKeyBytes || string(c.get(owner)) != key {
		fail(c.user.DenyKey(c.name, acl.Read, nameOf(key)) + ": it refers to the elements of another key; delete it")
	}
}
