package config

import (
	"fmt"
	"net"
	"strings"

	"github.com/anodekv/anode/internal/input"
)

const (
	// DefaultRedis is where Redis clients look for a server.
	DefaultRedis = "127.0.0.1:6379"
	// RedisOff means that there is no Redis server. An empty string in the file means the same.
	RedisOff = "off"
)

// Redis configures a server for the Redis protocol.
type Redis struct {
	// Listen is its address. It is empty if there is no server.
	Listen string
	Client
}

// RedisAddress reads the address at which a Redis server is to listen. name is that of the flag or
// setting.
func RedisAddress(name, text, password string) (string, error) {
	a, err := input.HostPort(text, "redis")
	if err != nil {
		return "", fmt.Errorf("%s is %q: write host:port, as in %s%s", name, text, DefaultRedis, cause(err))
	}
	if password == "" && !strings.EqualFold(a.Host, "localhost") && !net.ParseIP(a.Host).IsLoopback() {
		return "", fmt.Errorf("%s is %s, which other hosts can reach: add redis-password to the key file, or listen on 127.0.0.1", name, a)
	}
	return a.String(), nil
}

// redis returns the Redis server of a node.
func (f *File) redis(m *mistakes) (r Redis) {
	if f.Redis == "" || f.Redis == RedisOff {
		return r
	}
	var err error
	r.Client, err = (&clientFile{KeyFile: f.KeyFile, Timeout: DefaultTimeout, Nodes: f.Nodes, Join: f.Join, Address: f.Address}).client()
	if err == nil {
		r.Listen, err = RedisAddress("redis", string(f.Redis), r.RedisPassword)
		m.join(err)
	} else if len(*m) == 0 { // otherwise it has been reported
		m.join(err)
	}
	return r
}
