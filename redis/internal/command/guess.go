package command

import (
	"context"
	"errors"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// maxPredictions is the number of predictions after which a transaction verifies them. So a
	// script does not run for long on a wrong guess.
	maxPredictions = 1000
	// fewKeys bounds the keys of a read that is predicted.
	fewKeys = 32
)

// ErrWrongGuess means that a transaction has used a wrong value. It must not commit.
var ErrWrongGuess = errors.New("a script has run with a wrong guess")

// Guesses saves the round trips of the scripts in one attempt of a transaction.
//
// A script waits for each of its reads. So each read is predicted: the key has the value of its
// hint, or does not exist if there is none. Where predictions have been right, the script goes on
// with them at once. [Guesses.Verify] reads all these keys together, and the commit validates them
// like any other read.
type Guesses struct {
	hints *Hints
	tx    *client.Txn
	// cautious means that predictions are only scored.
	cautious    bool
	predictions []prediction // that are not verified yet
	guessed     []string     // the keys of those that the transaction has used
	predicted   bool         // at any time

	// scanned has the prefixes and the elements of preloaded collections.
	scanned map[string][]byte

	// The hashes of the script, of its command and of the one before that name a site.
	script, command, previous uint64
	// shards are those of the script's declared keys. Only their keys are guessed, so that the
	// server knows which scripts must fail if a shard does not answer Verify.
	shards []uint32
}

type prediction struct {
	site  *site
	key   string
	value []byte
	used  bool
}

// Guesses returns the guesses for a transaction that writes. If cautious is set, it makes none.
func (h *Hints) Guesses(tx *client.Txn, cautious bool) *Guesses {
	return &Guesses{hints: h, tx: tx, cautious: cautious, scanned: map[string][]byte{}}
}

// BeginScript is called before each script, with its declared keys. g may be nil.
func (g *Guesses) BeginScript(db *client.Client, sha string, keys []string) {
	if g == nil {
		return
	}
	g.script, g.command, g.shards = xxhash.Sum64String(sha), 0, g.shards[:0]
	for _, key := range keys {
		if shard := db.ShardOf(key); !slices.Contains(g.shards, shard) {
			g.shards = append(g.shards, shard)
		}
	}
}

func (g *Guesses) beginCommand(name string) {
	if g != nil {
		g.previous, g.command = g.command, xxhash.Sum64String(name)
	}
}

// Verify reads the keys that were guessed. The transaction may commit only if it returns nil. g
// may be nil.
func (g *Guesses) Verify(ctx context.Context) error {
	if g == nil {
		return nil
	}
	if err := extra.Of(g.tx).ReadAssumed(ctx, g.guessed); err != nil {
		return err
	}
	var err error
	for _, p := range g.predictions {
		right := extra.Of(g.tx).Holds(p.key, p.value)
		if p.site.record(right); p.used && !right {
			err = ErrWrongGuess
		}
	}
	g.predictions, g.guessed = g.predictions[:0], g.guessed[:0]
	return err
}

// Committed makes hints of the keys of the transaction.
func (g *Guesses) Committed() {
	if !g.predicted {
		return
	}
	extra.Of(g.tx).EachKnown(func(key string, value []byte) {
		if !encoding.OnlyScanned(key) {
			g.hints.set(key, value)
		}
	})
}

// site returns a site of the present command. It has four, because a command that usually finds a
// root may usually miss an element, and a hint says more than the lack of one.
func (g *Guesses) site(element, hinted bool) *site {
	n := 4 * (g.script + g.command + 3*g.previous)
	if element {
		n++
	}
	if hinted {
		n += 2
	}
	return &g.hints.sites[n%uint64(len(g.hints.sites))]
}

// guess is called before keys are read. It answers the read in advance if it can guess them all.
func (c *call) guess(keys []string) {
	g := c.guesses
	if g == nil || len(keys) > fewKeys {
		return
	}
	if len(g.predictions) >= maxPredictions {
		check(g.Verify(c.ctx))
	}
	first, sure := len(g.predictions), !g.cautious
	for i, key := range keys {
		if extra.Of(c.tx).Known(key) || slices.Contains(keys[:i], key) {
			continue
		}
		value := g.hints.get(key)
		at := g.site(encoding.IsElement(key), value != nil)
		sure = sure && at.score.Load() >= trusted && len(key) <= encoding.MaxKeyBytes && slices.Contains(g.shards, c.store.db.ShardOf(key))
		g.predictions, g.predicted = append(g.predictions, prediction{site: at, key: key, value: value}), true
	}
	for i := first; sure && i < len(g.predictions); i++ {
		p := &g.predictions[i]
		extra.Of(c.tx).Assume(p.key, p.value)
		p.used, g.guessed = true, append(g.guessed, p.key)
	}
}
