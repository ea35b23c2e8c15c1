package redis

import "github.com/anodekv/anode/client/redis/internal/encoding"

// database returns the database that the client has selected. Any goroutine may call it.
func (c *conn) database() encoding.DB { return encoding.DB(c.selected.Load()) }
