package useradmin

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wire"
)

// ErrPending begins the errors about a credential that an unfinished command has left.
var ErrPending = errors.New("the credential that an earlier command has left")

// CredentialFile is the file of a new credential. The secret is on disk before any shard has its
// record, first in a pending file. The same command finds it there after a failure, and goes on.
// So a file with the final name always works, and is never mistaken for an unfinished one.
type CredentialFile struct {
	Path string
	login.Credential
	secret [wire.KeySize]byte
	// resumed: the pending file is from an earlier command. finished: so is the final one.
	resumed, finished bool
}

// NewCredentialFile draws a credential for a file that does not exist. It writes nothing.
func NewCredentialFile(path string) (*CredentialFile, error) {
	f := &CredentialFile{Path: path}
	_, _ = rand.Read(f.secret[:]) // it never fails
	if info, err := os.Lstat(f.Pending()); err == nil {
		if !info.Mode().IsRegular() || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
			return nil, fmt.Errorf("%s is not a file of yours: remove it, or choose another --out", f.Pending())
		}
		keys, err := keyfile.ReadKeys(f.Pending())
		if err != nil {
			return nil, fmt.Errorf("%w cannot be read: %v: delete the file", ErrPending, err)
		}
		f.secret, f.resumed = keys.Client, true
	}
	if _, err := os.Lstat(path); err == nil {
		if text, _ := parse.ReadFile(path, parse.SmallFile); !f.resumed || string(text) != f.text() {
			return nil, fmt.Errorf("%s exists, and is never overwritten: choose another --out", path)
		}
		f.finished = true
	}
	f.Credential = login.NewCredential(f.secret)
	return f, nil
}

// Pending returns the path of the pending file.
func (f *CredentialFile) Pending() string { return f.Path + ".pending" }

func (f *CredentialFile) text() string { return fmt.Sprintf("client: %x\n", f.secret) }

// Begin saves the secret in the pending file.
func (f *CredentialFile) Begin() error {
	if f.resumed {
		return nil
	}
	return f.create(f.Pending())
}

// Abandon removes the pending file of a credential that no shard can have.
func (f *CredentialFile) Abandon() {
	if !f.resumed {
		_ = os.Remove(f.Pending()) // otherwise the next attempt uses it
	}
}

// Finish gives the file its name. Call it when all shards have the record.
func (f *CredentialFile) Finish() error {
	if !f.finished {
		if err := f.create(f.Path); err != nil {
			return fmt.Errorf("%w\nHint: the credential works, and is in %s: rename that", err, f.Pending())
		}
	}
	return os.Remove(f.Pending())
}

func (f *CredentialFile) create(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		_, err = file.WriteString(f.text())
		if err = errors.Join(err, file.Sync(), file.Close(), fsync.Dir(filepath.Dir(path))); err != nil {
			_ = os.Remove(path)
		}
	}
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("write the credential to %s: %w", f.Path, cause.Err)
	}
	return err
}
