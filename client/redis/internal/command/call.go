package command

import (
	"context"
	"strconv"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/redis/internal/encoding"
	"github.com/anodekv/anode/client/redis/internal/resp"
)

// WrongType is the error for a key of another type.
const WrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"

// call is one run of a command.
type call struct {
	ctx     context.Context
	store   *Store
	tx      *client.Txn
	name    string
	args    [][]byte
	w       *resp.Writer
	resumed bool
	wait    *Wait
	err     error
}

func (c *call) execute(cmd *Command) error {
	if !cmd.Accepts(len(c.args)) {
		c.w.Error(ArityError(c.name))
		return nil
	}
	cmd.run(c)
	return c.err
}

// ParseInt parses an integer as Redis does: without spaces, a plus sign or leading zeros.
func ParseInt(b []byte) (n int64, ok bool) {
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(b)
}

var stringCommands = []*Command{{"get", 2, 0, oneKey, get}}

func get(c *call) {
	var values [][]byte
	if values, c.err = c.tx.GetAll(c.ctx, encoding.Key(c.args[1])); c.err != nil {
		return
	}
	if s, ok := encoding.DecodeString(values[0]); ok {
		c.w.BulkOrNull(s)
	} else {
		c.w.Error(WrongType)
	}
}
