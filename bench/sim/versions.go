package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// Versions of keys. Clients edit a few documents on the condition that these still have the version
// that they have seen, delete them, and restore them from a dump. The checks are:
//
//   - No version names two values of a key, whether a client has got it or a replica has stored it.
//     That also holds after a loss of data.
//   - Unless data is lost, versions rise in real time, and change only by a write, not by a move.
//     No edit of an outdated version commits, and only such an edit fails.
//   - Requirements are serializable. A flag is raised on the condition that the other flag is
//     absent, so no reader finds both. One of two tokens always exists, so no transaction can
//     require that both are absent.

// Situations of runs with versions.
const (
	editCommitted = "edit with the version of its key"
	editOutdated  = "edit with an outdated version"
	dumpRestored  = "documents restored from a dump"
	flagRefused   = "flag not raised beside the other one"
	tokenFound    = "requirement that two tokens are absent"
)

const (
	// firstVersionsSeed is above the seeds that tests and mutants name, which keep their runs.
	firstVersionsSeed = 1000
	// versionsPrefix begins the keys. The history omits them.
	versionsPrefix = scratchPrefix + "version/"
	documentPrefix = versionsPrefix + "doc/"
)

var (
	documents = []string{documentPrefix + "a", documentPrefix + "b", documentPrefix + "c"}
	flags     = []string{versionsPrefix + "flag/a", versionsPrefix + "flag/b"}
	tokens    = []string{versionsPrefix + "token/a", versionsPrefix + "token/b"}
)

// keyVersion is a version of a key.
type keyVersion struct {
	key     string
	version client.Version
}

// versions is what a run knows about the documents.
type versions struct {
	values map[keyVersion]string
	// shown is the highest version that a client has got, and stored the highest at any replica.
	// changed also counts the times of deletions.
	shown, stored, changed map[string]client.Version
	// first has the version with which a client has first seen each value, or 0 once a restore may
	// have written it again.
	first map[string]client.Version
	// edited has the versions whose edit has committed.
	edited map[keyVersion]bool
	// dump is the last one, or nil.
	dump     map[string][]byte
	hasToken bool
}

// drawVersions adds the workload to half of the runs.
func (s *simulation) drawVersions(seed int64) {
	if seed >= firstVersionsSeed && rand.New(rand.NewSource(seed^0x76657273696f6e)).Intn(2) == 0 {
		s.addVersions()
	}
}

func (s *simulation) addVersions() {
	type byKey = map[string]client.Version
	s.c.versions = &versions{
		values: map[keyVersion]string{}, shown: byKey{}, stored: byKey{}, changed: byKey{}, first: byKey{}, edited: map[keyVersion]bool{},
	}
	s.mix = append(s.mix, workload{"versions", 60, (*caller).useVersions})
}

// name records the value of a version.
func (v *versions) name(w *world, key string, version client.Version, value []byte) {
	at := keyVersion{key, version}
	if before, known := v.values[at]; known && before != string(value) {
		w.fail("version %d of %q names %q and %q", version, key, before, value)
	}
	v.values[at] = string(value)
}

// checkStore takes the documents of a replica. v may be nil.
func (v *versions) checkStore(s *hosted) {
	if v == nil || s.engine.Participant().Dropped() {
		return
	}
	for _, key := range documents {
		stored, found := s.engine.Participant().Store().Latest([]byte(key))
		v.changed[key] = max(v.changed[key], client.Version(stored.Time))
		if found && !stored.Deleted {
			v.name(s.c.w, key, client.Version(stored.Time), stored.Value)
			v.stored[key] = max(v.stored[key], client.Version(stored.Time))
		}
	}
}

// saw records a version that a client has got. It must not be below one that was shown before the
// call.
func (c *caller) saw(p client.Pair, before client.Version) {
	v := c.s.c.versions
	if p.Version <= 0 || p.Version < before && !c.s.memory.void {
		c.Violation("%q has version %d, after %d", p.Key, p.Version, before)
	}
	switch first, known := v.first[string(p.Value)]; {
	case !known:
		v.first[string(p.Value)] = p.Version
	case first != 0 && first != p.Version && !c.s.memory.void:
		c.Violation("%q has version %d, and had version %d with the same write", p.Key, p.Version, first)
	}
	v.name(c.s.w, p.Key, p.Version, p.Value)
	v.shown[p.Key] = max(v.shown[p.Key], p.Version)
}

func (c *caller) useVersions(ctx context.Context) {
	ctx, cancel := c.Env.WithTimeout(ctx, c.Timeout)
	defer cancel()
	uses := []func(context.Context) error{c.edit, c.edit, c.edit, c.edit, c.overwrite, c.dumpOrRestore, c.useFlags, c.useFlags, c.useTokens}
	// A shard is below the newest level until all of its members have been heard.
	if err := uses[c.Rand.IntN(len(uses))](ctx); err == nil {
		c.Commits++
	} else if !errors.Is(err, client.ErrUnsupported) {
		c.Expect(err)
	}
}

// lookUp returns the version of a document by one of the calls that show it, or 0.
func (c *caller) lookUp(ctx context.Context, key string) (client.Version, error) {
	before, only := c.s.c.versions.shown[key], client.ScanOptions{Prefix: key}
	var pair client.Pair
	var err error
	switch how := c.Rand.IntN(6); how {
	case 0:
		var snapshot *client.Snapshot
		if snapshot, err = c.DB.Snapshot(ctx); err == nil {
			c.pause(c.s.w.between(0, 10*wire.Millisecond))
			pair, err = snapshot.Lookup(ctx, key)
		}
	case 1:
		var pairs []client.Pair
		if pairs, err = c.DB.Scan(ctx, only); len(pairs) > 0 {
			pair = pairs[0]
		}
	case 2, 3:
		pair, err = client.ViewValue(ctx, c.DB, func(ctx context.Context, tx *client.Txn) (client.Pair, error) {
			if how == 3 { // the value comes without its version
				_, _ = tx.Get(ctx, key)
				c.pause(c.s.w.between(0, 10*wire.Millisecond))
			}
			return tx.Lookup(ctx, key)
		})
	default:
		pair, err = c.DB.Lookup(ctx, key)
	}
	if errors.Is(err, client.ErrNotFound) || pair.Key == "" && err == nil {
		return 0, nil
	}
	if err == nil {
		c.saw(pair, before)
	}
	return pair.Version, err
}

// edit changes or deletes a document if it still has the version that a lookup has shown. It may
// write another document, too, or only that one.
func (c *caller) edit(ctx context.Context) error {
	v, order := c.s.c.versions, c.Rand.Perm(len(documents))
	key := documents[order[0]]
	last := v.changed[key]
	deleted := last > v.stored[key] && !c.s.plan().Moves // the source of a move deletes keys, too
	version, err := c.lookUp(ctx, key)
	if err != nil {
		return err
	}
	c.pause(c.s.w.between(0, 10*wire.Millisecond))
	writes := map[string][]byte{}
	if c.Chance(0.4) {
		writes[documents[order[1]]] = []byte(c.Unique())
	}
	if len(writes) == 0 || c.Chance(0.5) {
		writes[key] = []byte(c.Unique())
		if c.Chance(0.2) {
			writes[key] = nil
		}
	}
	at, outdated := keyVersion{key, version}, version != 0 && version < v.shown[key]
	err = c.writeDocuments(ctx, &at, writes)
	_, replaces := writes[key]
	switch intact := !c.s.memory.void; {
	case errors.Is(err, client.ErrConditionFailed):
		if intact && (v.changed[key] <= version || version == 0 && deleted && v.changed[key] == last) {
			c.Violation("%q has not changed since version %d: %v", key, version, err)
		}
		c.s.c.situations[editOutdated]++
		return nil
	case err != nil:
		return err
	case intact && (outdated || replaces && v.edited[at]):
		c.Violation("an edit of %q has committed with the outdated version %d", key, version)
	}
	v.edited[at] = v.edited[at] || replaces && version != 0
	c.s.c.situations[editCommitted]++
	return nil
}

// writeDocuments commits writes, of which nil deletes. required may be nil.
func (c *caller) writeDocuments(ctx context.Context, required *keyVersion, writes map[string][]byte) error {
	var written client.Version
	var opts []client.Option
	if c.Chance(0.5) { // the others can take the fast path
		opts = append(opts, client.VersionTo(&written))
	}
	before := make([]client.Version, len(documents))
	for i, key := range documents {
		before[i] = c.s.c.versions.shown[key]
	}
	err := c.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		if required != nil {
			err = tx.Require(ctx, required.key, required.version)
		}
		for _, key := range documents {
			if value, wanted := writes[key]; value != nil {
				err = cmp.Or(err, tx.Put(ctx, key, value))
			} else if wanted {
				err = cmp.Or(err, tx.Delete(ctx, key))
			}
		}
		return err
	}, opts...)
	for i, key := range documents {
		if value := writes[key]; err == nil && opts != nil && value != nil {
			c.saw(client.Pair{Key: key, Value: value, Version: written}, before[i]+1)
		}
	}
	return err
}

// overwrite writes some documents without a condition.
func (c *caller) overwrite(ctx context.Context) error {
	writes := map[string][]byte{}
	for _, i := range c.Rand.Perm(len(documents))[:1+c.Rand.IntN(2)] {
		writes[documents[i]] = []byte(c.Unique())
	}
	return c.writeDocuments(ctx, nil, writes)
}

// dumpOrRestore reads the documents from a snapshot, or writes them back as `anode restore` does.
func (c *caller) dumpOrRestore(ctx context.Context) error {
	v := c.s.c.versions
	if v.dump != nil && c.Chance(0.5) {
		for _, value := range v.dump {
			v.first[string(value)] = 0
		}
		err := c.writeDocuments(ctx, nil, v.dump)
		if err == nil {
			c.s.c.situations[dumpRestored]++
		}
		return err
	}
	snapshot, err := c.DB.Snapshot(ctx)
	if err != nil {
		return err
	}
	dump := map[string][]byte{}
	for _, key := range documents {
		dump[key] = nil
	}
	for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Prefix: documentPrefix}) {
		if err != nil {
			return err
		}
		c.saw(pair, 0)
		dump[pair.Key] = slices.Clone(pair.Value)
	}
	v.dump = dump
	return nil
}

// useFlags raises a flag, reads both, and lowers it again.
func (c *caller) useFlags(ctx context.Context) error {
	mine := c.Rand.IntN(len(flags))
	err := c.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return cmp.Or(tx.Require(ctx, flags[1-mine], 0), tx.Put(ctx, flags[mine], nil))
	})
	if errors.Is(err, client.ErrConditionFailed) {
		c.s.c.situations[flagRefused]++
		return c.DB.Delete(ctx, flags[1-mine]) // its client may be gone
	}
	if err != nil {
		return err
	}
	raised, err := c.DB.GetMulti(ctx, flags...)
	if err == nil && raised[0] != nil && raised[1] != nil && !c.s.memory.void {
		c.Violation("both flags are raised")
	}
	return cmp.Or(err, c.DB.Delete(ctx, flags[mine]))
}

// useTokens replaces one token by the other, or requires that both are absent.
func (c *caller) useTokens(ctx context.Context) error {
	v, to := c.s.c.versions, c.Rand.IntN(len(tokens))
	if !v.hasToken || c.Chance(0.5) {
		err := c.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return cmp.Or(tx.Delete(ctx, tokens[1-to]), tx.Put(ctx, tokens[to], nil))
		})
		v.hasToken = v.hasToken || err == nil
		return err
	}
	err := c.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return cmp.Or(tx.Require(ctx, tokens[1-to], 0), tx.Require(ctx, tokens[to], 0))
	})
	switch {
	case errors.Is(err, client.ErrConditionFailed):
		c.s.c.situations[tokenFound]++
		return nil
	case err == nil && !c.s.memory.void:
		return fmt.Errorf("a transaction has found neither of %q", tokens)
	}
	return err
}
