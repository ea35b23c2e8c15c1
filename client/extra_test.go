package client

import (
	"testing"

	"github.com/anodekv/anode/client/extra"
)

func TestLinksDoNotAllocate(t *testing.T) {
	db, tx := new(Client), new(Txn)
	if n := testing.AllocsPerRun(100, func() { extra.Client(db); extra.Txn(tx).HasPage(extra.Query{}) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
