// Package mvcc has the names of package txn/mvcc, for programs that import them from here.
package mvcc

import "github.com/anodekv/anode/txn/mvcc"

// The constants of package [mvcc].
const (
	LargeValue    = mvcc.LargeValue
	Now           = mvcc.Now
	RetainedBytes = mvcc.RetainedBytes
)

// The variables of package [mvcc].
var (
	ErrOrder = mvcc.ErrOrder
	Newest   = mvcc.Newest
)

// The types of package [mvcc].
type (
	Reader  = mvcc.Reader
	Stats   = mvcc.Stats
	Store   = mvcc.Store
	Version = mvcc.Version
)

// New calls [mvcc.New].
func New() *Store { return mvcc.New() }
