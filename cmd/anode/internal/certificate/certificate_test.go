package certificate

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// issue writes a new certificate for a name, and its key.
func issue(t *testing.T, certFile, keyFile, name string, life time.Duration) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(life)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	if err = errors.Join(err, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestFilesChange(t *testing.T) {
	dir := t.TempDir()
	cert, key, other := filepath.Join(dir, "cert"), filepath.Join(dir, "key"), filepath.Join(dir, "other")
	issue(t, cert, key, "first", time.Hour)
	f, err := Read(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	os.Remove(key) //nolint:errcheck // the warning shows it; so it is for a child that may not read the file
	var log bytes.Buffer
	s, err := NewSource(f, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	expect := func(name, line string) {
		t.Helper()
		s.update()
		s.update()
		if got, _ := s.Config().GetCertificate(nil); got.Leaf.DNSNames[0] != name || strings.Count(log.String(), line) != 1 {
			t.Fatalf("serves %v, want %s and once %q in:\n%s", got.Leaf.DNSNames, name, line, &log)
		}
		log.Reset()
	}
	expect("first", "keeps the old one")
	issue(t, cert, key, "second", time.Hour)
	text, _ := os.ReadFile(cert) // as an editor on Windows saves it
	if err := os.WriteFile(cert, []byte("\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("second", "has changed")
	issue(t, cert, other, "half", time.Hour)
	expect("second", "does not match")
	issue(t, cert, key, "old", -time.Hour)
	expect("old", "has expired")

	for want, files := range map[string][2]string{
		"tls-cert: open": {other + "x", key}, "tls-key: " + dir + " is not a regular file": {cert, dir}, "switched": {key, cert},
	} {
		if _, err := Read(files[0], files[1]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
