package hosting

import (
	"sync"
	"sync/atomic"

	"github.com/anodekv/anode/internal/auth/perm"
)

// Users is the [perm.Shared] of a node. Any goroutine may use it, and readers never wait. The
// zero value is empty.
type Users struct {
	mu    sync.Mutex // held by who changes the table
	table atomic.Pointer[perm.Table]
}

// Table returns the newest records that the node has seen.
func (u *Users) Table() perm.Table {
	if t := u.table.Load(); t != nil {
		return *t
	}
	return perm.Table{}
}

// Union adds the records of a table that the node lacks.
func (u *Users) Union(other perm.Table) {
	u.mu.Lock()
	defer u.mu.Unlock()
	t := u.Table().Union(other)
	u.table.Store(&t)
}

// Merge adds the records that the node lacks.
func (u *Users) Merge(records ...perm.Record) { u.Union(perm.Table{}.Merge(records...)) }
