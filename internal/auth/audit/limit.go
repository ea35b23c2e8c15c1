package audit

import (
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// linesPerPeriod is how many lines a source gets in a period.
	linesPerPeriod = 10
	period         = time.Second
	// maxSources is how many sources a period tells apart. The others share the limit of strangers.
	maxSources = 256
)

// source is what has a limit of its own. Each event has one, because anybody can fail to log in
// with the ID of a user, and must not hide that user's logins and denials by it.
type source struct {
	event string
	user  string // empty for strangers
	id    wire.CredentialID
}

func (s source) attrs() []any {
	if s.user == "" {
		return nil
	}
	return Who{User: s.user, ID: s.id}.attrs()
}

// limiter counts the events of a period, which begins with its first event.
type limiter struct {
	// report is called at the end of a period for each source that has exceeded the limit.
	report func(s source, leftOut uint64)

	mu     sync.Mutex
	events map[source]uint64 // nil between periods
}

// admit counts an event, and reports whether it gets a line.
func (l *limiter) admit(event string, who Who) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.events == nil {
		l.events = map[source]uint64{}
		time.AfterFunc(period, l.endPeriod)
	}
	s := source{event, who.User, who.ID}
	if who.User == "" || l.events[s] == 0 && len(l.events) >= maxSources {
		s = source{event: event}
	}
	l.events[s]++
	return l.events[s] <= linesPerPeriod
}

func (l *limiter) endPeriod() {
	l.mu.Lock()
	events := l.events
	l.events = nil
	l.mu.Unlock()
	for s, n := range events {
		if n > linesPerPeriod {
			l.report(s, n-linesPerPeriod)
		}
	}
}
