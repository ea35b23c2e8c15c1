package hosting

import (
	"sync"
	"sync/atomic"

	"github.com/anodekv/anode/internal/access/rights"
)

// Users is the [rights.Shared] of a node. Any goroutine may use it, and readers never wait. The
// zero value is empty.
type Users struct {
	mu    sync.Mutex // held by who changes the table
	table atomic.Pointer[rights.Table]
}

// Table returns the newest records that the node has seen.
func (u *Users) Table() rights.Table {
	if t := u.table.Load(); t != nil {
		return *t
	}
	return rights.Table{}
}

// Union adds the records of a table that the node lacks.
func (u *Users) Union(other rights.Table) {
	u.mu.Lock()
	defer u.mu.Unlock()
	t := u.Table().Union(other)
	u.table.Store(&t)
}

// Merge adds the records that the node lacks.
func (u *Users) Merge(records ...rights.Record) { u.Union(rights.Table{}.Merge(records...)) }
