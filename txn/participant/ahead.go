package participant

import "github.com/anodekv/anode/txn"

// A store is larger than the processor's caches, so each key of a command waits for memory. A
// replica therefore decodes several commands before it applies the first one, and prefetches their
// keys together. Decoding does not read the state, and no result depends on a prefetch.

// aheadCommands and aheadKeys bound what is prefetched together, so that it stays in the caches.
const aheadCommands, aheadKeys = 64, 256

// lookahead has the next commands of an entry.
type lookahead struct {
	commands []Command // nil for those that cannot be read
	keys     [][]byte
}

// lookAhead returns the commands of an entry from an index on, at most aheadCommands, and
// prefetches their keys. The other arguments are those of [State.Apply]. The result is valid until
// the next call.
func (s *State) lookAhead(from int, commands [][]byte, decoded []Command) []Command {
	a := &s.pool.ahead
	a.commands, a.keys = a.commands[:0], a.keys[:0]
	for i := from; i < min(len(commands), from+aheadCommands); i++ {
		var c Command
		if decoded != nil && decoded[i] != nil {
			c = decoded[i]
		} else if own, bad := s.decoder.Decode(commands[i]); bad == nil {
			c = own
		}
		a.commands = append(a.commands, c)
		switch c := c.(type) {
		case *Submit:
			a.addReads(c.Work())
			a.addWrites(c.Work())
		case *Prepare:
			a.addReads(c.Work())
		case *Commit:
			if work := s.locks.Work(c.ID()); work != nil {
				a.addWrites(work)
			}
		}
	}
	s.store.PrefetchVersions(a.keys)
	clear(a.keys)
	return a.commands
}

func (a *lookahead) addReads(w *txn.Work) {
	for i := range min(len(w.Reads), aheadKeys-len(a.keys)) {
		a.keys = append(a.keys, w.Reads[i].Key)
	}
}

func (a *lookahead) addWrites(w *txn.Work) {
	for i := range min(len(w.Writes), aheadKeys-len(a.keys)) {
		a.keys = append(a.keys, w.Writes[i].Key)
	}
}
