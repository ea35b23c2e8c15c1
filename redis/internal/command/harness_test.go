package command

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

// harness is a store on a cluster of its own.
type harness struct {
	*Store
	t        *testing.T
	resp3    bool
	selected encoding.DB
}

func start(t *testing.T) *harness {
	t.Parallel()
	cfg := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(3)).Config()
	cfg.ReservedKeys = true
	db, err := client.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &harness{Store: New(db), t: t}
}

// withoutIndexes stores sorted sets as releases without indexes did, until finish is called.
func (h *harness) withoutIndexes() (finish func()) {
	shape := h.shape
	h.shape.run, h.shape.deleted = 1<<40, 1<<40
	return func() { h.shape = shape }
}

func (h *harness) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// split splits a command at each space. Two spaces enclose an empty argument.
func split(line string) (args [][]byte) {
	for word := range strings.SplitSeq(line, " ") {
		args = append(args, []byte(word))
	}
	return args
}

// run runs commands as one transaction, and returns their replies.
func (h *harness) run(lines ...string) (replies []string) {
	h.t.Helper()
	h.must(h.db.Update(h.t.Context(), func(_ context.Context, tx *client.Txn) error {
		extra.Of(tx).SetUnobserved() // as in a server
		replies = nil
		for _, line := range lines {
			replies = append(replies, h.in(tx, line))
		}
		return nil
	}))
	return replies
}

// in runs a command in a transaction, or alone if that is nil.
func (h *harness) in(tx *client.Txn, line string) string {
	h.t.Helper()
	w, args := resp.Writer{RESP3: h.resp3}, split(line)
	var err error
	if tx == nil {
		err = h.RunAlone(h.t.Context(), nil, h.selected, Lookup(args[0]), args, &w)
	} else {
		_, err = h.Run(h.t.Context(), tx, nil, h.selected, Lookup(args[0]), args, &w)
	}
	if limit, ok := errors.AsType[LimitError](err); ok {
		return "-ERR " + limit.Error() + "\r\n"
	}
	h.must(err)
	return string(w.Buf)
}

// do runs a command as a server does, and returns the strings and numbers of its reply.
func (h *harness) do(line string) []string {
	h.t.Helper()
	if Lookup(split(line)[0]).Flags&Alone != 0 {
		return flatten(h.in(nil, line))
	}
	return flatten(h.run(line)[0])
}

func flatten(reply string) (parts []string) {
	_, r := redcon.ReadNextRESP([]byte(reply))
	if r.Type != redcon.Array {
		return []string{r.String()}
	}
	r.ForEach(func(item redcon.RESP) bool {
		parts = append(parts, flatten(string(item.Raw))...)
		return true
	})
	return parts
}

// want requires a reply that matches a pattern.
func (h *harness) want(line, pattern string) {
	h.t.Helper()
	if got := strings.Join(h.do(line), " "); !Match(pattern, got) {
		h.t.Fatalf("%.80q: got %.200q, want %.200q", line, got, pattern)
	}
}

// wantStored requires certain numbers of owner keys and element keys.
func (h *harness) wantStored(owners, elements int64) {
	h.t.Helper()
	for prefix, want := range map[string]int64{encoding.Owners: owners, "\x00e": elements} {
		n := h.countStored(prefix)
		if prefix == encoding.Owners {
			n += h.countStored(encoding.ExtendedOwners)
		}
		if n != want {
			h.t.Fatalf("%d keys begin with %q, want %d", n, prefix, want)
		}
	}
}

func (h *harness) countStored(prefix string) int64 {
	h.t.Helper()
	n, err := h.db.Count(h.t.Context(), prefix)
	h.must(err)
	return n
}

// numbered repeats an item n times, with a number in the place of each "#".
func numbered(item string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(" " + strings.ReplaceAll(item, "#", strconv.Itoa(i)))
	}
	return b.String()
}
