package client_test

import (
	"testing"

	"github.com/anodekv/anode/client/extra"
)

func TestTheExtrasOfAForkAreItsOwn(t *testing.T) {
	tx := newFake(t, 1).open().Begin()
	fork := tx.Fork()
	extra.Of(fork).Assume("k", nil)
	if extra.Of(tx).Known("k") || !extra.Of(fork).Known("k") {
		t.Error("the assumption of a fork has gone to its original")
	}
}
