package config

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/anodekv/anode/internal/base/input"
	"github.com/anodekv/anode/paxos/wire"
)

// exampleKeyFile is the key file that [Example] names.
const exampleKeyFile = "/etc/anode/keys"

func parseEncryption(text string) (wire.Encryption, error) {
	names := []string{wire.EncryptionOff.String(), wire.EncryptionOn.String(), wire.EncryptionRequired.String()}
	word, err := input.Choice(text, names...)
	return wire.Encryption(max(0, slices.Index(names, word))), err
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
