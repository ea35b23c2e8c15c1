package main_test

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// issueCertificate writes a new certificate and its key, and returns a client that trusts only it.
func issueCertificate(t *testing.T, certFile, keyFile string) *tls.Config {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: []string{"anode"}, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	if err = errors.Join(err, os.WriteFile(certFile, cert, 0o600), os.WriteFile(keyFile, key, 0o600)); err != nil {
		t.Fatal(err)
	}
	trusting := &tls.Config{ServerName: "anode", RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AppendCertsFromPEM(cert)
	return trusting
}

// An operator gives a program access to a node's Redis server, renews the certificate, and takes
// the access away.
func TestSlowRedisWithUsersAndTLS(t *testing.T) {
	path, servers := oneNode(t)
	addr, dir := loopback()+":7379", t.TempDir()
	keyFile, annFile, cert, key := filepath.Join(dir, "keys"), filepath.Join(dir, "ann"), filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	keys, _, _ := run(t, "config", "keys")
	if err := os.WriteFile(keyFile, []byte(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	trusting := issueCertificate(t, cert, key)
	for name, value := range map[string]string{"KEY_FILE": keyFile, "SERVERS": servers, "ENCRYPTION": "required", "REDIS": addr, "TLS_CERT": cert, "TLS_KEY": key} {
		t.Setenv("ANODE_"+name, value)
	}
	node := serve(t, path, "--offload", "off")
	await(t, "the user", func() bool {
		_, _, exit := run(t, "user", "add", "ann", "--write", "w/", "--out", annFile)
		return exit == 0
	})
	text, _ := os.ReadFile(annFile)
	password := func(file string) string {
		_, rest, _ := strings.Cut(file, "client: ")
		return rest[:32]
	}

	conn, err := tls.Dial("tcp", addr, trusting)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * patience))
	replies := bufio.NewReader(conn)
	ask := func(line string) string {
		fmt.Fprintln(conn, line)
		reply, _ := replies.ReadString('\n')
		return reply
	}
	for _, step := range [][2]string{
		{"GET w/a", "-NOAUTH"}, {"AUTH " + password(keys), "+OK"}, {"SET x 1", "+OK"},
		{"AUTH ann " + password(string(text)), "+OK"}, {"HSET w/a f v", ":1"}, {"DEL x", "-NOPERM User ann"},
	} {
		if got := ask(step[0]); !strings.HasPrefix(got, step[1]) {
			t.Fatalf("%s: %q", step[0], got)
		}
	}
	mustRun := func(args ...string) {
		if _, errs, exit := run(t, args...); exit != 0 {
			t.Fatal(args, errs)
		}
	}
	trusting = issueCertificate(t, cert, key)
	mustRun("user", "set", "ann", "--write", "x")
	await(t, "the new rights", func() bool { return ask("DEL x") == ":1\r\n" })
	await(t, "the new certificate", func() bool {
		conn, err := tls.Dial("tcp", addr, trusting)
		return err == nil && conn.Close() == nil
	})

	if _, errs, exit := run(t, "redis", "--listen", loopback()+":0", "--key-file", annFile); exit == 0 || !strings.Contains(errs, "credential of an admin") {
		t.Errorf("a server with a limited credential: %d, %s", exit, errs)
	}
	if err := os.WriteFile(keyFile, []byte(keys+"redis-password: sixteen characters"), 0o600); err != nil {
		t.Fatal(err)
	}
	os.Unsetenv("ANODE_TLS_CERT") //nolint:errcheck // the next command shows it
	os.Unsetenv("ANODE_TLS_KEY")  //nolint:errcheck // the same
	if _, errs, exit := run(t, "redis", "--listen", ":0"); exit != 1 || !strings.Contains(errs, "set tls-cert and tls-key") {
		t.Errorf("a server without TLS: %d, %s", exit, errs)
	}

	fmt.Fprintln(conn, "BLPOP x 0")
	mustRun("user", "revoke", "ann")
	if rest, err := io.ReadAll(replies); len(rest) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the revocation: %q, %v", rest, err)
	}
	_ = node.End(syscall.SIGTERM)
	if log := node.Log(); !strings.Contains(log, "audit=denied user=ann") || strings.Contains(log, password(keys)) || strings.Contains(log, password(string(text))) {
		t.Error(log)
	}
}
