package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/shard/status"
)

// exampleKeyFile is the key file that [Example] names.
const exampleKeyFile = "/etc/anode/keys"

func parseEncryption(text string) (wire.Encryption, error) {
	names := []string{wire.EncryptionOff.String(), wire.EncryptionOn.String(), wire.EncryptionRequired.String()}
	word, err := parse.Choice(text, names...)
	return wire.Encryption(max(0, slices.Index(names, word))), err
}

// defaultEncryption sets the mode of a node without the setting, after [source.recall]. A node with
// keys takes, in this order:
//
//   - the mode that its data directory has kept;
//   - on, if it has had replicas, because its clients and the other nodes may still send plaintext;
//   - required, unless [Settings.Learn] finds that the running nodes have another mode.
func (f *File) defaultEncryption() {
	_, notKept := os.Lstat(f.keptPath("encryption"))
	shards, _ := storedShards(string(f.DataDir)) // the node reports a directory that it cannot use
	switch {
	case f.KeyFile == "":
	case notKept == nil:
		f.inherited = f.Encryption == wire.EncryptionOff
	case len(shards) > 0:
		f.Encryption = wire.EncryptionOn
	default:
		f.Encryption, f.provisional = wire.EncryptionRequired, true
	}
}

// inheritedMode returns the strongest mode of some nodes, or required in a new cluster.
func inheritedMode(nodes []*status.Node) (strongest wire.Encryption) {
	if len(nodes) == 0 {
		return wire.EncryptionRequired
	}
	for _, n := range nodes {
		mode, _ := parseEncryption(n.Encryption)
		strongest = max(strongest, mode)
	}
	return strongest
}

// NoKeysHint says what to do about [server.ErrNoKeys].
const NoKeysHint = "create keys with 'anode config keys > FILE', and set key-file on all nodes and clients; " +
	"to serve without keys, write 'encryption: off', or pass --encryption off"

// CheckReach returns the error with which a node without keys would refuse its address.
func (s *Settings) CheckReach(ctx context.Context) error {
	top := Present(&s.Server)
	self, known := top.Node(s.Server.Name)
	if !known || !s.Server.LoopbackOnly {
		return nil
	}
	if ip := new(hosts.Resolver).Resolve(ctx, []string{self.Host})[0].Addr; ip.IsValid() && !ip.IsLoopback() {
		return fmt.Errorf("other hosts can reach %v, and %w\nHint: %s", ip, server.ErrNoKeys, NoKeysHint)
	}
	return nil
}

// explainKeyFile adds to the error of a node's key file how to get one.
func (f *File) explainKeyFile(err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: copy it from another node or, for a new cluster, run: anode config keys > %s; "+
		"for a cluster without keys, remove key-file, and write encryption: off", err, printable.Shell(string(f.KeyFile)))
}
