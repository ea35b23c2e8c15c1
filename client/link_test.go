package client

import (
	"testing"

	"github.com/anodekv/anode/client/private"
)

func TestLinksDoNotAllocate(t *testing.T) {
	db, tx := new(Client), new(Txn)
	if n := testing.AllocsPerRun(100, func() { private.Client(db); private.Txn(tx).HasPage(private.Query{}) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
