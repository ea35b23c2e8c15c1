package fleet

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// rescanAfter is how long catchUp waits for the leases that it has read. The mirror may have passed
// them already.
const rescanAfter = 100 * time.Millisecond

// Kind says what the name of a subscription is. The server chooses the values.
type Kind uint8

type subscription struct {
	kind Kind
	name string
}

func (s subscription) key(term uint64) string {
	return key(countKey, term) + string([]byte{byte(s.kind)}) + s.name
}

// table has the numbers of subscribers at one server. It has no zeros and no empty maps.
type table map[Kind]map[string]int

func (t table) set(s subscription, n int) {
	switch {
	case n == 0:
		if delete(t[s.kind], s.name); len(t[s.kind]) == 0 {
			delete(t, s.kind)
		}
	case t[s.kind] == nil:
		t[s.kind] = map[string]int{s.name: n}
	default:
		t[s.kind][s.name] = n
	}
}

// mirror is a server's copy of the fleet's keys, as they were at a stamp.
type mirror struct {
	stamp    client.Stamp
	peers    map[uint64]lease // the other servers
	terms    map[uint64]table
	settings map[string]string
	// stalled means that somebody has waited for the next commit in vain.
	stalled bool
}

func (m *mirror) set(term uint64, s subscription, n int) {
	if m.terms[term] == nil {
		m.terms[term] = table{}
	}
	if m.terms[term].set(s, n); len(m.terms[term]) == 0 {
		delete(m.terms, term)
	}
}

// follow keeps the mirror up to date until the server stops.
func (f *Fleet) follow() {
	for ok := true; ok; ok = wait.Sleep(f.ctx, retryPause) {
		for commit, err := range f.DB.Follow(f.ctx, client.WatchOptions{Prefix: prefix}) {
			if err == nil {
				f.update(func() { f.receive(&commit) })
			}
		}
	}
}

func (f *Fleet) receive(commit *client.Commit) {
	m := &f.mirror
	if commit.Reset {
		*m = mirror{peers: map[uint64]lease{}, terms: map[uint64]table{}, settings: map[string]string{}}
		wait.Wake(f.newSettings)
	}
	m.stamp, m.stalled = commit.Stamp, false
	for _, change := range commit.Changes {
		if len(change.Key) == len(prefix) {
			continue
		}
		letter, rest := change.Key[len(prefix)], change.Key[len(prefix)+1:]
		switch first := number(rest, 0); {
		case letter == leaseKey && change.Deleted:
			delete(m.peers, first)
		case letter == leaseKey && first != f.id:
			m.peers[first], f.own.alone = decodeLease(change.Value), false
		case letter == countKey && len(rest) > 8:
			m.set(first, subscription{Kind(rest[8]), rest[9:]}, int(number(change.Value, 0)))
		case change.Deleted:
		case letter == settingKey:
			m.settings[rest] = string(change.Value)
			wait.Wake(f.newSettings)
		case commit.Reset: // it may have had these questions before
		case letter == questionKey && first != f.id:
			f.Go(func() { f.answer(first, number(rest, 1), change.Value) })
		case letter == answerKey && first == f.id:
			f.asked[number(rest, 1)].add(number(rest, 2), number(rest, 3), change.Value)
		}
	}
}

// catchUp waits until the mirror has all that the other servers have flushed before the call. If
// nothing has changed, that takes one read.
func (f *Fleet) catchUp(ctx context.Context) error {
	for {
		pairs, err := f.DB.Scan(ctx, client.ScanOptions{Prefix: key(leaseKey)})
		if err != nil {
			return err
		}
		leases := map[uint64]lease{}
		for _, pair := range pairs {
			leases[number(pair.Key[len(prefix)+1:], 0)] = decodeLease(pair.Value)
		}
		delete(leases, f.id)
		waiting, cancel := context.WithTimeout(ctx, rescanAfter)
		err = f.await(waiting, func() bool { return f.mirror.has(leases) })
		if cancel(); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

func (m *mirror) has(leases map[uint64]lease) bool {
	for id, l := range leases {
		if known := m.peers[id]; known.term != l.term || known.version < l.version {
			return false
		}
	}
	return len(m.peers) == len(leases)
}

// Sync makes the numbers of subscribers current. It fails while the server is out of the fleet,
// because then the others probably are, too. A server that was alone goes on by itself.
func (f *Fleet) Sync(ctx context.Context) error {
	var lost error
	var alone bool
	err := f.await(ctx, func() bool {
		lost, alone = f.own.lost, f.own.alone
		return f.own.isIn() || f.own.isOut() || lost != nil && alone
	})
	switch {
	case err != nil:
	case lost == nil:
		err = f.catchUp(ctx)
	case !alone:
		err = lost
	}
	return unreachable(err)
}

// unreachable hides the outcome of a write of the fleet, which is not that of the client's command.
func unreachable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: cannot reach the other Redis servers: %v", client.ErrUnavailable, err)
}

// TrySync is [Fleet.Sync] for commands that must go on with old numbers. It waits for at most
// Grace, and not again while the mirror stands still. That happens while a transaction of the shard
// waits for another shard that is down.
func (f *Fleet) TrySync(ctx context.Context) {
	f.mu.Lock()
	stalled, stamp := f.mirror.stalled, f.mirror.stamp
	f.mu.Unlock()
	if stalled {
		return
	}
	waiting, cancel := context.WithTimeout(ctx, f.Grace)
	defer cancel()
	if f.catchUp(waiting) != nil && waiting.Err() != nil && ctx.Err() == nil {
		f.update(func() { f.mirror.stalled = f.mirror.stamp.Compare(stamp) == 0 })
	}
}

// Subscribers returns the number of subscribers of a name at all servers.
func (f *Fleet) Subscribers(kind Kind, name string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.own.counts[kind][name]
	for _, l := range f.mirror.peers {
		n += f.mirror.terms[l.term][kind][name]
	}
	return n
}

// All returns the names of a kind with their numbers of subscribers, server by server. The loop
// must not call the fleet.
func (f *Fleet) All(kind Kind) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		servers := []table{f.own.counts}
		for _, l := range f.mirror.peers {
			servers = append(servers, f.mirror.terms[l.term])
		}
		for _, counts := range servers {
			for name, n := range counts[kind] {
				if !yield(name, n) {
					return
				}
			}
		}
	}
}
