package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/input"
	"github.com/anodekv/anode/paxos/wire"
)

const (
	// learnedFile is the file in a data directory with the mode that a node has taken from the
	// cluster that it joined. It counts unless a setting names one.
	learnedFile = "encryption"
	// exampleKeyFile is the key file that [Example] names.
	exampleKeyFile = "/etc/anode/keys"
)

func parseEncryption(text string) (wire.Encryption, error) {
	names := []string{wire.EncryptionOff.String(), wire.EncryptionOn.String(), wire.EncryptionRequired.String()}
	word, err := input.Choice(text, names...)
	return wire.Encryption(max(0, slices.Index(names, word))), err
}

// recallEncryption sets the mode to the learned one, if there is one.
func (f *File) recallEncryption(m *mistakes) {
	path := filepath.Join(string(f.DataDir), learnedFile)
	text, err := os.ReadFile(path)
	if err == nil {
		f.Encryption, err = parseEncryption(string(text))
	} else if _, unseen := os.Lstat(path); unseen != nil { // the node reports a directory that it cannot use
		return
	}
	if err != nil {
		m.add("encryption is not set, and %s, which has the mode of the cluster, cannot be read (%v): set encryption", path, err)
	}
}

// Learn gives a node without the setting the mode of the cluster that it joins, also for its later
// starts.
func (s *Settings) Learn(mode wire.Encryption) error {
	if s.Redis.Listen != "" && mode == wire.EncryptionRequired {
		return fmt.Errorf("the cluster has encryption: required, with which Redis clients must log in: set encryption: %v", mode)
	}
	f, err := os.OpenFile(filepath.Join(s.Server.DataDir, learnedFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		_, err = fmt.Fprintln(f, mode)
		err = errors.Join(err, f.Sync(), f.Close(), fsync.Dir(s.Server.DataDir))
	}
	s.Server.Encryption = mode
	return err
}

// explainKeyFile adds to the error of a node's key file how to get one.
func (f *File) explainKeyFile(err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: copy it from another node or, for a new cluster, run: anode config keys > %s; "+
		"for a cluster without keys, remove key-file and encryption", err, f.KeyFile)
}

// dropExampleKeyFile removes the example's line for the key file if there is a second one. Scripts
// add their own line, because the example of earlier versions had none.
func (s *source) dropExampleKeyFile(document *yaml.Node) {
	if len(document.Content) != 1 || document.Content[0].Kind != yaml.MappingNode {
		return
	}
	pairs, example, count := document.Content[0].Content, -1, 0
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i].Value == "key-file" {
			if count++; pairs[i+1].Value == exampleKeyFile {
				example = i
			}
		}
	}
	if count == 2 && example >= 0 {
		s.warn("key-file is set twice, and line %d, which is from the example, is ignored: remove it", pairs[example].Line)
		document.Content[0].Content = slices.Delete(pairs, example, example+2)
	}
}
