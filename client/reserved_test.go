package client_test

import (
	"errors"
	"testing"

	"github.com/anodekv/anode/client"
)

const reservedKey = "\x00e\x00\x03tagrest"

func (f *fake) openWithReservedKeys() *client.Client {
	cfg := f.config()
	cfg.ReservedKeys = true
	c, err := client.Open(f.t.Context(), cfg)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	return c
}

func TestReservedKeysOnRequest(t *testing.T) {
	c, ctx := newFake(t, 2).openWithReservedKeys(), within(t, patience)
	put(t, c, reservedKey, "a")
	for opts, want := range map[client.ScanOptions]int{{}: 1, {Start: "\x00"}: 2, {Prefix: "\x00e\x00\x03tag"}: 1} {
		if pairs, err := c.Scan(ctx, opts); err != nil || len(pairs) != want {
			t.Errorf("a scan with %#v returns %v, %v", opts, pairs, err)
		}
	}
	if err := c.Put(ctx, "\x00e\x00\x04tag", nil); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("a key that ends inside its tag: %v", err)
	}
}

func TestAPrefixNeedNotBeText(t *testing.T) {
	c := newFake(t, 1).open()
	put(t, c, "a\x80\xff1", "a\x81")
	for _, prefix := range []string{"a\x80", "a\x80\xff"} {
		if pairs, err := c.Scan(within(t, patience), client.ScanOptions{Prefix: prefix}); err != nil || len(pairs) != 1 {
			t.Errorf("a scan of %q returns %v, %v", prefix, pairs, err)
		}
	}
}
