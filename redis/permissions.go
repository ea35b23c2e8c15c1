package redis

import (
	"errors"
	"slices"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/resp"
)

// forEverybody has the commands with subcommands that concern all users, and those of their
// subcommands that do not. A limited user may run only these.
var forEverybody = map[string][]string{
	"client":   {"id", "getname", "setname", "setinfo", "info", "reply", "no-evict", "no-touch", "tracking", "caching", "getredir", "trackinginfo"},
	"config":   {},
	"function": {"list"},
	"latency":  {},
	"pubsub":   {"channels", "numsub", "shardchannels", "shardnumsub"},
	"script":   {"load", "exists"},
	"slowlog":  {},
}

// denial returns the error for a user who may not run a call, or "". Permissions can change while a
// call waits, so its keys are checked again when it reads and writes them.
func (cl *call) denial(u *acl.User) string {
	switch {
	case !u.Limited():
		return ""
	case cl.data != nil:
		return cl.data.Refusal(u, cl.args)
	case cl.has(runsScript):
		keys := scriptKeys
		keys.Name = cl.own.name
		return keys.Refusal(u, cl.args)
	case cl.own.name == "monitor":
		return u.DenyCommand(cl.own.name)
	}
	name, rest := cl.own.name, cl.args[1:]
	if allowed, restricted := forEverybody[name]; restricted && !slices.Contains(allowed, lower(rest[0])) {
		return u.DenyCommand(name + "|" + lower(rest[0][:min(len(rest[0]), maxHeader)]))
	}
	how, may := acl.Read, mayListen
	switch {
	case name == "publish" || name == "spublish":
		how, may, rest = acl.Write, func(u *acl.User, channel string) bool { return u.May(acl.Write, channel) }, rest[:1]
	case name == "psubscribe":
		may = mayMatch
	case name == "pubsub" && strings.HasSuffix(lower(rest[0]), "numsub"):
		rest = rest[1:]
	case name != "subscribe" && name != "ssubscribe":
		return ""
	}
	for _, channel := range rest {
		if !may(u, string(channel)) {
			return u.DenyChannel(name, how, string(channel))
		}
	}
	return ""
}

// refused writes the denial of a call, and reports whether there is one.
func (cl *call) refused(u *acl.User, w *resp.Writer) bool {
	text := cl.denial(u)
	if text != "" {
		w.Error(text)
	}
	return text != ""
}

// mayListen reports whether a channel can have messages for a user. Each message is checked, too.
func mayListen(u *acl.User, channel string) bool {
	for db, keyspace := range keyspaceChannels {
		if strings.HasPrefix(channel, keyeventChannels[db]) || u.May(acl.Read, strings.TrimPrefix(channel, keyspace)) {
			return true
		}
	}
	return u.May(acl.Read, channel) || channel == invalidations
}

// mayMatch is mayListen for a pattern. It looks only at the text before the first wildcard.
func mayMatch(u *acl.User, pattern string) bool {
	head := command.Literal(pattern)
	for db, keyspace := range keyspaceChannels {
		if strings.HasPrefix(keyspace, head) || strings.HasPrefix(keyeventChannels[db], head) || u.Readable(strings.TrimPrefix(head, keyspace)) != nil {
			return true
		}
	}
	return mayListen(u, head) || u.Readable(head) != nil
}

// errorFor returns the error of a transaction without a key that the user may not read. It can be
// that of another client's command in the same batch.
func errorFor(u *acl.User, err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || u.May(acl.Read, "") {
		return err
	}
	hidden := *e
	if !u.May(acl.Read, e.Key) {
		hidden.Key = ""
	}
	if errors.Is(e.Cause, client.ErrConflict) { // its text has the key of an earlier attempt
		hidden.Cause = client.ErrConflict
	}
	return &hidden
}

func (c *conn) acl(args [][]byte) {
	if len(args) == 2 && lower(args[1]) == "whoami" {
		c.w.BulkString(c.user.Load().Name())
	} else {
		c.w.Error("ERR anode has only ACL WHOAMI: the command 'anode user' lists and changes users")
	}
}
