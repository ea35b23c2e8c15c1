package config

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/anodekv/anode/cmd/anode/internal/certificate"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// DefaultRedis is where Redis clients look for a server.
	DefaultRedis = "127.0.0.1:6379"
	// RedisOff means that there is no Redis server. An empty string in the file means the same.
	RedisOff = "off"
)

// Redis configures a server for the Redis protocol. A node passes it to its child process.
type Redis struct {
	// Listen is its address. It is empty if there is no server.
	Listen string
	// Public means that other hosts can reach the address.
	Public bool
	// Password is that of the user "default", or empty. AlsoPassword is accepted as well.
	Password, AlsoPassword string
	// TLS is nil for a server without it.
	TLS *certificate.Files
	// Client lacks Keys, because the server must not have the replica key.
	Client
}

// NewRedis returns a Redis server that listens at addr. name is that of the flag or setting.
// required says that the cluster is known to have encryption: required.
//
// A server with a key always has a password. Otherwise it would lend its key to all local users.
func NewRedis(name, addr string, c Client, required bool) (r Redis, err error) {
	a, err := parse.HostPort(addr, "redis")
	if err != nil {
		return r, fmt.Errorf("%s is %q: write host:port, as in %s%s", name, addr, DefaultRedis, cause(err))
	}
	c.Keys = keyfile.Keys{}
	r = Redis{Listen: a.String(), Password: c.RedisPassword, Client: c}
	r.Public = !strings.EqualFold(a.Host, "localhost") && !net.ParseIP(a.Host).IsLoopback()
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return Redis{}, errors.New("only one of tls-cert and tls-key is set: TLS needs both")
	} else if c.TLSCert != "" {
		if r.TLS, err = certificate.Read(c.TLSCert, c.TLSKey); err != nil {
			return Redis{}, err
		}
	}
	if err := r.CheckEncryption(name, required); err != nil {
		return Redis{}, err
	}
	// The key of the server is a password only where no network carries it in plaintext.
	if r.Password == "" && (!r.Public || r.TLS != nil) {
		r.Password, r.AlsoPassword = hex.EncodeToString(c.Key), hex.EncodeToString(c.AlsoKey)
	}
	if r.Password == "" && r.Public {
		return Redis{}, fmt.Errorf("%s is %s, which other hosts can reach: add redis-password to the key file, or listen on 127.0.0.1", name, a)
	}
	return r, nil
}

// CheckEncryption returns an error if a cluster requires encryption, and the server would send its
// data to other hosts in plaintext.
func (r *Redis) CheckEncryption(name string, required bool) error {
	if required && r.Public && r.TLS == nil {
		return fmt.Errorf("%s is %s, which other hosts can reach, and the cluster requires encryption: set tls-cert and tls-key, or listen on 127.0.0.1", name, r.Listen)
	}
	return nil
}

// redis returns the Redis server of a node.
func (f *File) redis(found *findings) (r Redis) {
	if f.Redis == "" || f.Redis == RedisOff {
		return r
	}
	c, err := (&clientFile{
		KeyFile: f.KeyFile, Timeout: DefaultTimeout, Nodes: f.Nodes, Join: f.Join, Address: f.Address, TLSCert: f.TLSCert, TLSKey: f.TLSKey,
		node: nodeHints{f.DataDir, f.Cluster},
	}).client()
	if err == nil {
		r, err = NewRedis("redis", string(f.Redis), c, f.Encryption == wire.EncryptionRequired && !f.provisional)
		found.join(err)
	} else if len(found.mistakes) == 0 { // otherwise it has been reported
		found.join(err)
	}
	if err := r.CheckEncryption("redis", f.provisional); err != nil {
		found.warn("unless the running nodes have another mode of encryption, the node will stop: %v", err)
	}
	return r
}
