package server

import (
	"sync"

	"github.com/anodekv/anode/internal/rights"
)

// mergedUsers has the newest user records that a node knows. Any goroutine may use it.
type mergedUsers struct {
	mu    sync.Mutex
	table rights.Table
}

func (n *Node) userTable() rights.Table {
	n.users.mu.Lock()
	defer n.users.mu.Unlock()
	return n.users.table
}

func (n *Node) mergeUsers(records []rights.Record) {
	n.users.mu.Lock()
	defer n.users.mu.Unlock()
	n.users.table = n.users.table.Merge(records...)
}
