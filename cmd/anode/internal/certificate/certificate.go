// Package certificate gives a TLS server the certificate in two files, and follows their changes.
package certificate

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// readEvery is how often the files are read again.
	readEvery = time.Second
	// maxBytes bounds a file.
	maxBytes = 1 << 20
)

// Files are a certificate chain and its private key, in PEM. They include the contents, because a
// node may lose the right to read the files after its start.
type Files struct {
	CertFile, KeyFile string
	Cert, Key         []byte
}

// Read reads and checks two files.
func Read(certFile, keyFile string) (*Files, error) {
	f := &Files{CertFile: certFile, KeyFile: keyFile}
	var err error
	if f.Cert, err = readFile(certFile); err != nil {
		return nil, fmt.Errorf("tls-cert: %w", err)
	}
	if f.Key, err = readFile(keyFile); err != nil {
		return nil, fmt.Errorf("tls-key: %w", err)
	}
	if _, err := f.parse(); err != nil {
		return nil, err
	}
	return f, nil
}

func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxBytes) {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, maxBytes>>20)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := parse.Text(file)
	return []byte(text), err
}

func (f *Files) parse() (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, fmt.Errorf("tls-cert %s and tls-key %s must be a certificate and its key, in PEM and without a passphrase: %w", f.CertFile, f.KeyFile, err)
	}
	return &pair, nil
}

// Source has the latest valid content of the files.
type Source struct {
	log     *slog.Logger
	current atomic.Pointer[tls.Certificate]

	// Only [Source.Follow] uses these.
	files   *Files
	warning string // the last one, so that it is not repeated
}

// NewSource returns a source. If the files have no valid content now, it begins with that in f.
func NewSource(f *Files, log *slog.Logger) (*Source, error) {
	pair, err := f.parse()
	if err != nil {
		return nil, err
	}
	s := &Source{log: log, files: f}
	s.current.Store(pair)
	s.update()
	return s, nil
}

// Config returns the configuration of a server. New connections get the latest certificate.
func (s *Source) Config() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return s.current.Load(), nil
	}}
}

// Follow reads the files again and again, until the context ends.
func (s *Source) Follow(ctx context.Context) {
	for wait.Sleep(ctx, readEvery) {
		s.update()
	}
}

func (s *Source) update() {
	f, err := Read(s.files.CertFile, s.files.KeyFile)
	if err == nil && !bytes.Equal(f.Cert, s.files.Cert) {
		pair, _ := f.parse() // Read has checked it
		s.files = f
		s.current.Store(pair)
		s.log.Info("the TLS certificate has changed", "file", f.CertFile, "expires", pair.Leaf.NotAfter)
	}
	warning := ""
	if expires := s.current.Load().Leaf.NotAfter; time.Now().After(expires) {
		warning = "the TLS certificate has expired, so clients refuse it: renew it"
	} else if err != nil {
		warning = "cannot read the TLS certificate again, and keeps the old one: mend the files, and let the user of this process read them"
	}
	if state := fmt.Sprint(warning, err); state != s.warning {
		if s.warning = state; warning != "" {
			s.log.Warn(warning, "file", s.files.CertFile, "uid", os.Geteuid(), "error", err)
		}
	}
}
