package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/shard/status"
)

// Some settings are promises: clients rely on them, and their defaults are weaker. A data directory
// keeps each of them in a file, which counts while the setting is left out. So only an explicit
// value lowers one. A node that joins takes those that it lacks from the cluster.

// kept is a setting that a data directory keeps.
type kept struct {
	key   string
	field any // points into a [File]
	// value is empty unless the setting promises more than its default.
	value string
}

// kept returns the settings that a data directory keeps.
func (f *File) kept() []kept {
	text := func(value any, stronger bool) string {
		if !stronger {
			return ""
		}
		return fmt.Sprint(value)
	}
	path := func(p filePath) string {
		abs, err := filepath.Abs(string(p))
		return text(abs, p != "" && err == nil)
	}
	return []kept{
		{"encryption", &f.Encryption, text(f.Encryption, f.inherited || f.Encryption != wire.EncryptionOff && !f.provisional)},
		{"key-file", &f.KeyFile, path(f.KeyFile)},
		{"loss-window", &f.LossWindow, text(f.LossWindow, f.LossWindow < server.DefaultLossWindow)},
		{"clock-drift", &f.Drift, text(f.Drift, int(f.Drift) > paxos.DefaultTiming().DriftPPM)},
		{"tls-cert", &f.TLSCert, path(f.TLSCert)},
		{"tls-key", &f.TLSKey, path(f.TLSKey)},
	}
}

// keptPath returns the file of a setting. In existing data directories, the file of encryption
// lacks the prefix.
func (f *File) keptPath(key string) string {
	if key != "encryption" {
		key = "setting-" + key
	}
	return filepath.Join(string(f.DataDir), key)
}

// isSet reports whether a flag, a variable or the file gives a setting a value.
func (s *source) isSet(key string) bool {
	n := s.lookUp(key)
	return n != nil && !isNull(n)
}

// recall gives the settings that are left out their values from the data directory. It returns
// these settings as in a file.
func (s *source) recall(f *File) (recalled []string) {
	for _, k := range f.kept() {
		if s.isSet(k.key) {
			continue
		}
		path := f.keptPath(k.key)
		if _, err := os.Lstat(path); err != nil || f.DataDir == "" { // the node reports a directory that it cannot use
			continue
		}
		content, err := parse.ReadFile(path, parse.SmallFile)
		value := strings.TrimSuffix(string(content), "\n")
		var read source
		if read.set(k.key, scalar(value), k.field); err != nil || value == "" || read.err() != nil {
			s.add("%s is not set, and %s, which has its last value, cannot be read: set %[1]s", k.key, path)
			continue
		}
		recalled = append(recalled, k.key+": "+value)
	}
	return recalled
}

// IsSet reports whether a flag, a variable or the file gives a setting a value.
func (s *Settings) IsSet(key string) bool { return !slices.Contains(s.unset, key) }

// Keep writes the promises to the data directory, and removes those that were lowered.
func (s *Settings) Keep() (err error) {
	for _, k := range s.file.kept() {
		path := s.file.keptPath(k.key)
		switch stored, unread := parse.ReadFile(path, parse.SmallFile); {
		case k.value == "" && errors.Is(unread, fs.ErrNotExist), string(stored) == k.value+"\n":
		case k.value == "":
			err = errors.Join(err, os.Remove(path), fsync.Dir(filepath.Dir(path)))
		default:
			err = errors.Join(err, fsync.File{Path: path}.Replace([]byte(k.value+"\n")))
		}
	}
	return err
}

// Restore is [Settings.Keep] for a node that runs, and whose files may have been removed. It
// writes nothing unless the path still leads to the node's data directory.
func (s *Settings) Restore() error {
	if file, found := readStored(s.Server.DataDir); !found || file.Name != s.Server.Name {
		return nil
	}
	return s.Keep()
}

// KeyFile returns the path of the node's key file, which may be empty.
func (s *Settings) KeyFile() string { return string(s.file.KeyFile) }

// Learn raises the settings that are left out to the strongest ones among some nodes, and keeps
// them. It returns those that it has changed, as in a file. There are no nodes in a new cluster.
func (s *Settings) Learn(nodes []*status.Node) (learned []string, err error) {
	f, before := &s.file, s.file.kept()
	if mode := inheritedMode(nodes); f.provisional {
		f.Encryption = mode
	} else if !s.IsSet("encryption") && f.KeyFile != "" {
		f.Encryption = max(f.Encryption, mode)
	}
	if err := s.Redis.CheckEncryption("redis", f.Encryption == wire.EncryptionRequired); err != nil {
		return nil, err
	}
	f.inherited = !s.IsSet("encryption") && f.KeyFile != "" && f.Encryption == wire.EncryptionOff
	f.provisional, s.Server.Provisional = false, false
	for _, n := range nodes {
		if n.LossWindow > 0 && !s.IsSet("loss-window") {
			f.LossWindow = min(f.LossWindow, time.Duration(n.LossWindow))
		}
	}
	s.Server.Encryption, s.Server.LossWindow = f.Encryption, f.LossWindow
	for i, k := range f.kept() {
		if k.value != before[i].value {
			learned = append(learned, k.key+": "+k.value)
		}
	}
	if learned == nil {
		return nil, nil
	}
	return learned, s.Keep()
}
