package redis

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
)

// usersServer is a server whose user records a test sets, and whose log it can read.
type usersServer struct {
	*testServer

	mu      sync.Mutex
	records perm.Table
	outage  error
	log     bytes.Buffer
}

func startWithUsers(t testing.TB, cfg Config) *usersServer {
	s := new(usersServer)
	cfg.Log = slog.New(slog.NewTextHandler(s, nil))
	s.testServer = start(t, cfg)
	s.users.every = time.Hour // the test says when the server reads
	s.users.read = func(context.Context) (perm.Table, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.records, s.outage
	}
	s.tasks.Go(func() { _ = s.followUsers(s.ctx) })
	s.await("the first read of the users", func() bool {
		s.users.mu.Lock()
		defer s.users.mu.Unlock()
		return !s.users.confirmed.IsZero()
	})
	return s
}

func (s *usersServer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(b)
}

func (s *usersServer) expectLog(parts ...string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, part := range parts {
		if absent, ok := strings.CutPrefix(part, "not "); strings.Contains(s.log.String(), absent) == ok {
			s.t.Fatalf("want %s in:\n%s", part, &s.log)
		}
	}
}

// secretOf returns the same secret for the same text.
func secretOf(text string) [16]byte {
	sum := sha256.Sum256([]byte(text))
	return [16]byte(sum[:])
}

// change changes the record of a user, and returns its password. The server does not know yet.
func (s *usersServer) change(name string, edit func(*perm.Record)) (password string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	secret := secretOf(name)
	r := s.records.Get(login.IDOf(secret))
	if r == nil {
		credential := login.NewCredential(secret)
		r = new(credential.Record(name, perm.Permissions{}))
	}
	next := *r
	next.Version++
	edit(&next)
	s.records = s.records.Merge(next)
	return hex.EncodeToString(secret[:])
}

// grant sets the permissions of a user, lets the server read them, and returns the password.
func (s *usersServer) grant(name string, to perm.Permissions) (password string) {
	defer s.update()
	return s.change(name, func(r *perm.Record) { r.Permissions = to })
}

func (s *usersServer) update() { _ = s.updateUsers(s.ctx) }

func (s *testServer) logIn(name, password string) *testClient {
	s.t.Helper()
	c := s.dial()
	c.do("AUTH "+name+" "+password, "OK")
	return c
}

func (c *testClient) expectClosed() {
	c.t.Helper()
	_, _ = c.Write(encode("PING"))
	c.expect("closed")
}

// certify returns the configurations of a server and of a client that trusts it.
func (s *testServer) certify() (server, trusting *tls.Config) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: []string{"anode"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		s.t.Fatal(err)
	}
	leaf, _ := x509.ParseCertificate(der)
	trusting = &tls.Config{ServerName: "anode", RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AddCert(leaf)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}, SessionTicketsDisabled: true}, trusting
}

// dialPlain connects to a port with TLS, without a handshake.
func (s *testServer) dialPlain() *testClient {
	server, _ := s.certify()
	l := tls.NewListener(listen(s.t), server)
	var conns sync.WaitGroup
	conns.Go(func() { _ = s.accept(s.ctx, l, &conns) })
	s.t.Cleanup(func() {
		l.Close()
		conns.Wait()
	})
	return dial(s.t, l.Addr())
}

// pipeTLS connects with TLS through a pipe, which has no buffers.
func (s *testServer) pipeTLS() *testClient {
	server, trusting := s.certify()
	ours, theirs := net.Pipe()
	_ = ours.SetDeadline(time.Now().Add(patience))
	s.t.Cleanup(func() { ours.Close() })
	s.tasks.Go(s.admit(tls.Server(theirs, server)).serve)
	sock := tls.Client(ours, trusting)
	return &testClient{sock, s.t, bufio.NewReader(sock)}
}

func TestLogins(t *testing.T) {
	for name, play := range loginScenarios {
		t.Run(name, func(t *testing.T) { play(startWithUsers(t, twoPasswords)) })
	}
}

var twoPasswords = Config{Password: "secret", AlsoPassword: "former"}

// The name of a scenario is that of the mutant that it catches.
var loginScenarios = map[string]func(s *usersServer){
	"redis-any-name-counts": func(s *usersServer) {
		ann := s.change("ann", func(r *perm.Record) { r.Permissions = annsPermissions })
		s.grant("Bob", annsPermissions)
		s.dial().do("AUTH Bob "+ann, "WRONGPASS ...", "AUTH "+ann, "WRONGPASS ...", "GET w/a", "NOAUTH ...")
		s.dial().do("AUTH ann secret", "WRONGPASS ...", "AUTH default ", "WRONGPASS ...", "AUTH former", "OK")
		c := s.dial()
		c.do("HELLO 3 AUTH ann "+strings.ToUpper(ann), "%[server ...", "ACL WHOAMI", "ann", "ACL SETUSER x", "ERR anode has only...",
			"AUTH default wrong", "WRONGPASS ...", "GET x/a", noRead+"...")
		if list := s.logIn("default", "secret").ask("CLIENT LIST USER ann"); strings.Count(list, "user=") != 1 || !strings.Contains(list, " user=ann ") {
			s.t.Fatal(list)
		}
		c.do("AUTH secret", "OK", "ACL WHOAMI", "default", "GET x/a", "nil", "AUTH ann "+ann, "OK", "RESET", "RESET", "GET w/a", "NOAUTH ...")
	},
	"redis-id-is-enough": func(s *usersServer) {
		password := s.change("ann", func(r *perm.Record) { r.PSK[0]++ })
		s.dial().do("AUTH ann "+password, "WRONGPASS ...")
	},
	"redis-new-user-waits": func(s *usersServer) {
		s.logIn("ann", s.change("ann", func(*perm.Record) {}))
	},
	"redis-revoked-logs-in": func(s *usersServer) {
		s.dial().do("AUTH ann "+s.change("ann", func(r *perm.Record) { r.Revoked = true }), "WRONGPASS ...")
		s.expectLog(`audit=login-failed user=ann`, `why="the credential is revoked"`)
	},
	"redis-revoked-stays": func(s *usersServer) {
		password := s.grant("ann", annsPermissions)
		idle, blocked, subscribed := s.logIn("ann", password), s.logIn("ann", password), s.logIn("ann", password)
		bob := s.logIn("bob", s.grant("bob", annsPermissions))
		subscribed.do("SUBSCRIBE w/c", "[subscribe w/c 1]")
		blocked.send("PING", "BLPOP w/q 0")
		blocked.expect("PONG")
		s.change("ann", func(r *perm.Record) { r.Revoked = true })
		s.update()
		idle.expectClosed()
		blocked.expect("closed")
		subscribed.expect("closed")
		bob.do("RPUSH w/q job", "1", "LLEN w/q", "1")
	},
	"redis-rights-last-for-ever": func(s *usersServer) {
		password := s.grant("ann", annsPermissions)
		ann, root := s.logIn("ann", password), s.logIn("default", "secret")
		s.mu.Lock()
		s.outage = client.ErrUnavailable
		s.mu.Unlock()
		for _, age := range []time.Duration{-time.Hour, 2 * time.Hour} {
			ann.do("PING", "PONG")
			s.users.mu.Lock()
			s.users.confirmed = time.Now().Add(-age)
			s.users.mu.Unlock()
			s.update()
		}
		ann.expectClosed()
		root.do("AUTH ann "+password, "UNAVAILABLE the server cannot read the users...", "PING", "PONG")
		s.expectLog("cannot read their rights", "not login-failed")
	},
	"redis-guesses-unlimited": func(s *usersServer) {
		c := s.dial()
		c.do("AUTH a", "WRONGPASS ...", "AUTH secret", "OK", "RESET", "RESET", "HELLO 3 AUTH default b", "WRONGPASS ...", "AUTH secret", "OK")
		c.send("MULTI", "AUTH my-password c", "AUTH secret", "EXEC", "PING")
		c.expect("OK", "QUEUED", "QUEUED")
		if got := c.read(); strings.Count(got, "WRONGPASS") != 2 {
			s.t.Fatal(got)
		}
		c.expect("closed")
		if info := s.logIn("default", "secret").ask("INFO stats"); !strings.Contains(info, "acl_access_denied_auth:4\r") {
			s.t.Fatal(info)
		}
		s.expectLog("audit=login-failed user=default", "from=127.0.0.1:", "audit=login user=default", "not my-password", "not secret")
	},
	"redis-guesses-are-fast": func(s *usersServer) {
		c, began := s.dial(), time.Now()
		for range freeGuesses + 1 {
			s.guesses.add("127.0.0.1:1", began)
		}
		if c.do("AUTH secret", "OK"); time.Since(began) < guessTime {
			s.t.Fatal("the login did not wait")
		}
	},
	"redis-reset-has-no-limit": func(s *usersServer) {
		ours, theirs := net.Pipe()
		defer ours.Close()
		c := s.admit(theirs)
		defer s.remove(c)
		c.logIn([]byte("default"), []byte("secret"))
		s.authTimeout = time.Millisecond
		c.resetAll(nil)
		first := c.authTimer
		if c.resetAll(nil); c.authTimer != first {
			s.t.Fatal("RESET prolongs the time")
		}
		_ = ours.SetDeadline(time.Now().Add(patience))
		(&testClient{ours, s.t, bufio.NewReader(ours)}).expect("closed")
	},
	"redis-denial-unlogged": func(s *usersServer) {
		ann := s.logIn("ann", s.grant("ann", annsPermissions))
		ann.all("GET x\n\x1b[2J\xff"+strings.Repeat("k", 100), "PUBLISH x m", "FLUSHALL", "EVAL redis.log(3,'a\\n\\27b') 0")
		s.expectLog("audit=denied user=ann", `request=get key=x\n\x1b[2J\xffkkk`, "request=flushall", `user=ann text="a\n\x1bb"`,
			"not \x1b", "not \xff", "not "+strings.Repeat("k", 65))
		if info := ann.ask("INFO"); !strings.Contains(info, "cmd:1\r\nacl_access_denied_key:1\r\nacl_access_denied_channel:1\r") {
			s.t.Fatal(info)
		}
	},
	// The client reads nothing before it has sent everything.
	"redis-tls-writes-directly": func(s *usersServer) {
		c, text := s.pipeTLS(), strings.Repeat("012", tlsPiece)
		c.do("AUTH secret", "OK", "BLPOP q 0.001", "nil") // this interrupts a read
		c.send("ECHO " + text)
		c.send("QUIT")
		c.expect(text, "OK")
		if _, err := c.r.ReadByte(); err != io.EOF {
			s.t.Fatal(err)
		}
	},
	"redis-handshake-has-no-limit": func(s *usersServer) {
		s.Password, s.authTimeout = "", time.Millisecond
		s.dialPlain().expect("closed")
	},
}

func TestClientWithoutTLS(t *testing.T) {
	s := startWithUsers(t, Config{MaxClients: 1})
	c := s.dialPlain()
	s.await("the connection", func() bool { return len(s.connections()) == 1 })
	s.dialPlain().expect("closed") // one too many must not hold up the server
	c.do("AUTH my-password", "ERR this port needs TLS")
	c.expect("closed")
	s.expectLog("TLS handshake", "not my-password")
}

func TestGuessesSlowDownTheirHost(t *testing.T) {
	g, now := new(guesses), time.Now()
	for n := range 100 {
		if got, want := g.delay("10.0.0.1:2", now), min(time.Duration(max(0, n-freeGuesses))*guessTime, maxGuessWait); got != want {
			t.Fatalf("after %d failures: %v, want %v", n, got, want)
		}
		g.add("10.0.0.1:1", now)
	}
	free := func(addr string) bool { return g.delay(addr, now) == 0 }
	if !slices.ContainsFunc([]string{"10.0.0.2:1", "10.0.0.3:1", "10.0.0.4:1", "[::1]:1"}, free) || g.delay("10.0.0.1:1", now.Add(maxGuessWait)) != 0 {
		t.Error("other hosts wait, or the failures are not forgotten")
	}
}

func TestAServerWarnsIfPermissionsDoNotBind(t *testing.T) {
	const warning = "default needs no password"
	for password, want := range map[string]string{"": warning, "secret": "not " + warning} {
		s := startWithUsers(t, Config{Password: password})
		s.expectLog("not " + warning)
		s.logIn("ann", s.grant("ann", annsPermissions))
		s.expectLog(want)
	}
}
