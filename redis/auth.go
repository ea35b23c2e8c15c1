package redis

import (
	"crypto/sha256"
	"crypto/subtle"
	"hash/maphash"
	"net"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// authTimeout is how long a client may take to log in, when it is new and after RESET.
	authTimeout = 10 * time.Second
	// maxFailedAuths is the number of wrong passwords that ends a connection.
	maxFailedAuths = 3
	// A host may fail freeGuesses times at once, and then once in each guessTime. Beyond that its
	// logins wait, for at most maxGuessWait, so that one bad program cannot lock the others out.
	freeGuesses  = 10
	guessTime    = 100 * time.Millisecond
	maxGuessWait = time.Second
)

func (c *conn) auth(args [][]byte) {
	user := []byte(perm.DefaultUser)
	if len(args) == 3 {
		user = args[1]
	}
	switch {
	case len(args) > 3:
		c.w.Error(syntaxError)
	case len(args) == 2 && c.s.Password == "":
		// Clients recognize this text.
		c.w.Error("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	case c.logIn(user, args[len(args)-1]):
		c.w.OK()
	}
}

// logIn makes the connection that of a user. If it cannot, it writes the error.
func (c *conn) logIn(name, password []byte) bool {
	s, who := c.s, audit.Who{User: perm.DefaultUser, Addr: c.sock.RemoteAddr()}
	// The right password waits, too. Otherwise a quick answer would tell it from the others.
	if delay := s.guesses.delay(who.Addr.String(), time.Now()); delay > 0 {
		wait.Sleep(s.ctx, delay)
	}
	var wrong string
	var err error
	switch {
	case c.failedAuths >= maxFailedAuths: // an EXEC goes on after the connection has ended
		wrong = "too many failures"
	case string(name) != perm.DefaultUser:
		who, wrong, err = s.logInUser(c, string(name), password)
	case s.Password == "" || isPassword(password, s.Password) || isPassword(password, s.AlsoPassword):
		c.user.Store(nil)
	default:
		wrong = "wrong password"
	}
	switch {
	case err != nil:
		c.w.Error("UNAVAILABLE the server cannot read the users of the cluster: " + err.Error())
		return false
	case wrong != "":
		s.failedAuths.Add(1)
		s.guesses.add(who.Addr.String(), time.Now())
		s.audit.LoginFailed(who, wrong)
		c.w.Error("WRONGPASS invalid username-password pair or user is disabled.")
		if c.failedAuths++; c.failedAuths >= maxFailedAuths {
			c.end()
		}
		return false
	}
	s.audit.Login(who)
	c.authenticated = true
	c.stopAuthTimer()
	return true
}

func isPassword(text []byte, password string) bool {
	got, want := sha256.Sum256(text), sha256.Sum256([]byte(password))
	return password != "" && subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

// logOut makes the connection that of "default". If that user has a password, the client has a
// limited time to log in. Logging out again does not prolong it.
func (c *conn) logOut() {
	c.user.Store(nil)
	if c.authenticated = c.s.Password == ""; !c.authenticated && c.authTimer == nil {
		c.authTimer = time.AfterFunc(c.s.authTimeout, func() { _ = c.sock.Close() })
	}
}

func (c *conn) stopAuthTimer() {
	if c.authTimer != nil {
		c.authTimer.Stop()
		c.authTimer = nil
	}
}

// guesses slows down the hosts that send wrong passwords. Hosts share a fixed number of slots, so
// strangers cannot make it grow.
type guesses struct {
	mu   sync.Mutex
	paid [1024]time.Time // when the failures of a slot's hosts are forgotten
}

var hostSeed = maphash.MakeSeed()

func (g *guesses) of(addr string) *time.Time {
	host, _, _ := net.SplitHostPort(addr)
	return &g.paid[maphash.String(hostSeed, host)%uint64(len(g.paid))]
}

// delay returns how long a login from an address must wait.
func (g *guesses) delay(addr string, now time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(0, g.of(addr).Sub(now.Add(freeGuesses*guessTime)))
}

// add counts a failure.
func (g *guesses) add(addr string, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	paid := g.of(addr)
	*paid = now.Add(min(max(paid.Sub(now), 0)+guessTime, freeGuesses*guessTime+maxGuessWait))
}
