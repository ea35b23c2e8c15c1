package client

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/parse"
)

// ConfigFromEnv returns the configuration that the environment describes, as the command anode
// reads it:
//
//   - ANODE_SERVERS contains the addresses of some nodes, as host:port,host:port. The default is
//     127.0.0.1:7000.
//   - ANODE_KEY_FILE names the key file, see [ReadKeyFile]. Without it there is no key.
//   - ANODE_TRANSPORT is auto, udp or tcp, see [Transport]. The default is auto.
//
// Configuration files are only for the command. So that a program does not use another cluster than
// the command, ConfigFromEnv fails if ANODE_CONFIG is set and ANODE_SERVERS is not.
func ConfigFromEnv() (Config, error) {
	cfg := Config{Servers: parse.List(os.Getenv(keyfile.ServersVariable))}
	if len(cfg.Servers) == 0 {
		if file := os.Getenv("ANODE_CONFIG"); file != "" {
			return Config{}, errors.New("ANODE_CONFIG is set, but programs do not read " + file + ": set ANODE_SERVERS, and ANODE_KEY_FILE if the cluster has keys")
		}
		cfg.Servers = []string{keyfile.DefaultServer}
	}
	cfg.Transport = Transport(strings.ToLower(parse.Word(os.Getenv(keyfile.TransportVariable))))
	err := errors.Join(keyfile.CheckServers(cfg.Servers), keyfile.CheckTransport(string(cfg.Transport)))
	if path := os.Getenv(keyfile.KeyFileVariable); parse.Word(path) != "" {
		name, bad := parse.Path(path)
		if bad == nil {
			cfg.Key, cfg.AlsoKey, bad = ReadKeyFile(name)
		} else {
			bad = fmt.Errorf("%s is %q: %w", keyfile.KeyFileVariable, path, bad)
		}
		err = errors.Join(err, bad)
	}
	if err != nil {
		return Config{}, err
	}
	return cfg, nil
}

// ReadKeyFile reads the client key of a cluster from a key file, which `anode config keys` creates.
// The results are for the fields Key and AlsoKey of [Config]. The second key is nil, except while
// the keys of the cluster are being replaced. ReadKeyFile refuses files that other users of the
// machine can read or change.
func ReadKeyFile(path string) (key, alsoKey []byte, err error) { return keyfile.ReadClientKeys(path) }
