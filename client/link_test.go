package client

import (
	"testing"

	"github.com/anodekv/anode/internal/client/link"
)

func TestLinksDoNotAllocate(t *testing.T) {
	db, tx := new(Client), new(Txn)
	if n := testing.AllocsPerRun(100, func() { link.Client(db); link.Txn(tx).HasPage(ScanOptions{Prefix: "a"}) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
