// Package audit logs who has logged in, what was denied, and what operators have done.
//
// Its lines are those of a process's log that have the attribute "audit". Strangers can cause
// logins and denials at any rate, so the number of these lines is limited, and so is the memory
// that counts them.
package audit

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
)

// Values of the attribute "audit".
const (
	eventLogin   = "login"
	eventFailed  = "login-failed"
	eventDenied  = "denied"
	eventUser    = "user"
	eventCommand = "command"
)

// MaxText is how many bytes of a key or a name a line shows.
const MaxText = 64

// Who is a client.
type Who struct {
	// User is empty if no record has the ID. All such clients share one limit.
	User string
	ID   wire.CredentialID
	// Addr is nil if the address is not known.
	Addr fmt.Stringer
}

func (w Who) attrs(more ...any) []any {
	attrs := []any{"user", Text(w.User), "id", w.ID.String()}
	if w.Addr != nil {
		attrs = append(attrs, "from", w.Addr.String())
	}
	return append(attrs, more...)
}

// Counts are the numbers of events, also of those that got no line.
type Counts struct{ Logins, FailedLogins, Denials uint64 }

// Log is an audit log. Any goroutine may use it. A nil Log does nothing.
type Log struct {
	log                     *slog.Logger
	limit                   limiter
	logins, failed, denials atomic.Uint64
}

// New returns an audit log that writes to log.
func New(log *slog.Logger) *Log {
	l := &Log{log: log}
	l.limit.report = func(s source, count uint64) {
		l.write(slog.LevelWarn, "lines of the audit log were left out", s.event, append(s.attrs(), "count", count))
	}
	return l
}

func (l *Log) write(level slog.Level, message, event string, attrs []any) {
	l.log.Log(context.Background(), level, message, append([]any{"audit", event}, attrs...)...)
}

// Login logs a login, or an AUTH of a Redis client.
func (l *Log) Login(who Who) {
	if l != nil && l.admit(&l.logins, eventLogin, who) {
		l.write(slog.LevelInfo, "a client has logged in", eventLogin, who.attrs())
	}
}

// LoginFailed logs a login or an AUTH that was refused. why must not contain what the client sent.
func (l *Log) LoginFailed(who Who, why string) {
	if l != nil && l.admit(&l.failed, eventFailed, who) {
		l.write(slog.LevelWarn, "a login has failed", eventFailed, who.attrs("why", why))
	}
}

// Denied logs a request for which the user lacks a right. key is nil if the request has none.
func (l *Log) Denied(who Who, request string, key []byte) {
	if l == nil || !l.admit(&l.denials, eventDenied, who) {
		return
	}
	attrs := who.attrs("request", Text(request))
	if key != nil {
		attrs = append(attrs, "key", Text(key))
	}
	l.write(slog.LevelWarn, "a request was denied", eventDenied, attrs)
}

func (l *Log) admit(count *atomic.Uint64, event string, who Who) bool {
	count.Add(1)
	return l.limit.admit(event, who)
}

// UserChanged logs that by has stored a user record. It is never left out. more are attributes as
// for [slog.Logger.Info], such as the shard.
func (l *Log) UserChanged(by Who, r *perm.Record, more ...any) {
	if l == nil {
		return
	}
	attrs := by.attrs("changed_user", Text(r.Name), "changed_id", r.ID.String(), "version", r.Version, "revoked", r.Revoked,
		"admin", r.Admin, "read", texts(r.Read), "write", texts(r.Write))
	l.write(slog.LevelInfo, "a user was changed", eventUser, append(attrs, more...))
}

// Command logs a command of an operator. It is never left out. attrs say who has given it.
func (l *Log) Command(command string, attrs ...any) {
	if l != nil {
		l.write(slog.LevelInfo, "an operator has given a command", eventCommand, append([]any{"command", command}, attrs...))
	}
}

// Counts returns the numbers of events since the log was made.
func (l *Log) Counts() Counts {
	if l == nil {
		return Counts{}
	}
	return Counts{l.logins.Load(), l.failed.Load(), l.denials.Load()}
}

// Text returns the first [MaxText] bytes of a key or a name for a line of a log. Bytes that are not
// printable are escaped as in Go, so they reach no terminal, and JSON does not lose them.
func Text[T string | []byte](s T) string {
	if len(s) > MaxText {
		return escape(string(s[:MaxText])) + "..."
	}
	return escape(string(s))
}

func escape(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

// texts returns whole prefixes, each in quotes, so that the empty one shows.
func texts(prefixes []string) string { return fmt.Sprintf("%q", prefixes) }
