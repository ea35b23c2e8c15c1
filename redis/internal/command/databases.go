package command

import (
	"math"

	"github.com/anodekv/anode/redis/internal/encoding"
)

const errSameKey = "ERR source and destination objects are the same"

// ParseDB parses the number of a database, or returns the error for the client.
func ParseDB(arg []byte) (db encoding.DB, refusal string) {
	switch n, ok := ParseInt(arg); {
	case !ok:
		return 0, errNotInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, "ERR value is out of range, value must between -2147483648 and 2147483647"
	case n < 0 || n >= encoding.Databases:
		return 0, "ERR DB index is out of range"
	default:
		return encoding.DB(n), ""
	}
}

// target returns an argument that names the database into which the command writes.
func (c *call) target(i int) encoding.DB {
	db, refusal := ParseDB(c.arg(i))
	if refusal != "" {
		fail(refusal)
	}
	return db
}

// moveKey is RENAMENX into another database. The name keeps its shard.
func moveKey(c *call) {
	from, to := c.key(1), keyIn(c.target(2), c.args[1])
	if from == to {
		fail(errSameKey)
	}
	values := c.getAll(from, to)
	ok := values[0] != nil && values[1] == nil
	if ok {
		c.transfer(from, to, values[0])
		c.event(GenericEvents, "move_from", from)
		c.event(GenericEvents, "move_to", to)
	}
	c.w.Bit(ok)
}
