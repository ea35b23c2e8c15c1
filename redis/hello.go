package redis

import (
	"fmt"

	"github.com/anodekv/anode/redis/internal/command"
)

// version is the version of Redis whose replies the server gives. Clients choose commands by it.
const version = "7.0.15"

func (c *conn) hello(args [][]byte) {
	protocol := int64(2)
	if c.w.RESP3 {
		protocol = 3
	}
	if len(args) > 1 {
		if protocol, _ = command.ParseInt(args[1]); protocol != 2 && protocol != 3 {
			c.w.Error("NOPROTO unsupported protocol version")
			return
		}
	}
	var name []byte
	for rest := args[min(2, len(args)):]; len(rest) > 0; {
		switch option := lower(rest[0]); {
		case option == "auth" && len(rest) >= 3:
			if !c.logIn(rest[1], rest[2]) {
				return
			}
			rest = rest[3:]
		case option == "setname" && len(rest) >= 2:
			name, rest = rest[1], rest[2:]
		default:
			c.w.Error(fmt.Sprintf("ERR Syntax error in HELLO option '%.128s'", rest[0]))
			return
		}
	}
	if !c.authenticated {
		c.w.Error("NOAUTH send AUTH first, or use HELLO <proto> AUTH <user> <password>")
		return
	}
	if name != nil && !c.setLabel(&c.labels.name, name) {
		return
	}
	c.setRESP3(protocol == 3)
	c.w.Map(7)
	c.w.BulkStrings("server", "redis", "version", version, "proto")
	c.w.Int(protocol)
	c.w.BulkString("id")
	c.w.Int(c.id)
	c.w.BulkStrings("mode", "standalone", "role", "master", "modules")
	c.w.Array(0)
}

// resetAll makes the connection like a new one.
func (c *conn) resetAll([][]byte) {
	c.reset()
	c.setLabel(&c.labels.name, nil)
	c.setRESP3(false)
	c.selected.Store(0)
	c.logOut()
	c.w.Status("RESET")
}
