package redis

import (
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// database returns the database that the client has selected. Any goroutine may call it.
func (c *conn) database() encoding.DB { return encoding.DB(c.selected.Load()) }

// nextDatabase returns the database of the command that arrives next. After MULTI, a SELECT applies
// to the commands behind it at once, and to the connection only if EXEC succeeds.
func (c *conn) nextDatabase() encoding.DB {
	if c.multi != nil {
		return c.multi.db
	}
	return c.database()
}

// followSelect notes the database that a queued call selects, if it does.
func (m *multi) followSelect(cl *call) {
	if cl.own != nil && cl.own.name == "select" {
		if db, refusal := command.ParseDB(cl.args[1]); refusal == "" {
			m.db = db
		}
	}
}

// selectDB succeeds even before the cluster is upgraded, and writes fail instead. After an error,
// some libraries would go on in database 0.
func (c *conn) selectDB(args [][]byte) {
	db, refusal := command.ParseDB(args[1])
	if refusal != "" {
		c.w.Error(refusal)
		return
	}
	c.selected.Store(uint32(db))
	c.w.OK()
}
