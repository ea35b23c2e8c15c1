package keyfile

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wire"
)

// Keys are the keys of a cluster. A key of zeros is missing.
type Keys struct {
	Replica, Client [wire.KeySize]byte
	// AlsoReplica and AlsoClient are accepted as well, see [wire.Keys].
	AlsoReplica, AlsoClient [wire.KeySize]byte
	// RedisPassword is what clients of the Redis protocol must send. It may be empty.
	RedisPassword string
}

// Limits of the length of a password. A server checks many thousands of guesses a second.
const minPassword, maxPassword = 16, 512

// NewKeys returns a random replica key and a random client key.
func NewKeys() (k Keys) {
	_, _ = rand.Read(k.Replica[:]) // it never fails
	_, _ = rand.Read(k.Client[:])
	return k
}

// Wire returns the keys in the form that a node uses.
func (k *Keys) Wire() wire.Keys {
	return wire.Keys{Replica: wire.NewKey(k.Replica), Client: wire.NewKey(k.Client),
		AcceptOnly: wire.AcceptOnlyKeys{Replica: wire.NewKey(k.AlsoReplica), Client: wire.NewKey(k.AlsoClient)}}
}

// ReadKeys reads a key file. It has the lines `replica: HEX` and `client: HEX`, with 32 hex digits
// each. Nodes need both keys. Clients have only the client key, so that they cannot act as nodes.
// While keys are changed, there are also lines for `replica-also` and `client-also`. The line
// `redis-password: TEXT` is optional.
func ReadKeys(path string) (Keys, error) {
	var keys Keys
	b, err := readPrivate(path)
	if err != nil {
		return keys, fmt.Errorf("key file: %w", err)
	}
	text, err := parse.Text(b)
	if err != nil {
		return keys, fmt.Errorf("key file %s: %w", path, err)
	}
	for i, line := range lineEnd.Split(text, -1) {
		line = strings.TrimSpace(strings.TrimPrefix(line, parse.ByteOrderMark))
		if line == "" || line == "---" || strings.HasPrefix(line, "#") {
			continue
		}
		if err := readKey(&keys, line); err != nil {
			return Keys{}, fmt.Errorf("key file %s, line %d: %w", path, i+1, err)
		}
	}
	if err := keys.check(); err != nil {
		return Keys{}, fmt.Errorf("key file %s %w", path, err)
	}
	return keys, nil
}

// ReadClientKeys reads the client key from a key file. While keys are changed, also is a second one
// that the client accepts in answers. Otherwise it is nil.
func ReadClientKeys(path string) (key, also []byte, err error) {
	keys, err := ReadKeys(path)
	if err != nil {
		return nil, nil, err
	}
	key, also = keys.OfClients()
	return key, also, nil
}

// OfClients returns the client keys, like [ReadClientKeys].
func (k *Keys) OfClients() (key, also []byte) {
	if k.AlsoClient != noKey {
		also = k.AlsoClient[:]
	}
	return k.Client[:], also
}

var noKey [wire.KeySize]byte

func (k *Keys) check() error {
	switch {
	case k.Client == noKey:
		return errors.New("has no client key")
	case k.AlsoReplica != noKey && k.Replica == noKey:
		return errors.New("has replica-also, and no replica key")
	case k.AlsoClient == k.Client, k.AlsoReplica != noKey && k.AlsoReplica == k.Replica:
		return errors.New("has the same key twice: replica-also and client-also must be other keys")
	case k.Client == k.Replica, k.Client == k.AlsoReplica, k.AlsoClient != noKey && (k.AlsoClient == k.Replica || k.AlsoClient == k.AlsoReplica):
		return errors.New("has the same key for nodes and clients: clients could act as nodes")
	}
	for _, key := range [...][wire.KeySize]byte{k.Replica, k.Client, k.AlsoReplica, k.AlsoClient} {
		if key != noKey && strings.Contains(strings.ToLower(k.RedisPassword), hex.EncodeToString(key[:])) {
			return errors.New("has a key as redis-password: Redis clients send the password in clear text")
		}
	}
	return nil
}

func (k *Keys) setPassword(password string) error {
	switch {
	case k.RedisPassword != "":
		return errors.New("redis-password is set twice")
	case len(password) < minPassword || len(password) > maxPassword || !utf8.ValidString(password):
		return fmt.Errorf("redis-password must be text of %d to %d bytes", minPassword, maxPassword)
	}
	k.RedisPassword = password
	return nil
}

// PasswordWarning returns a warning if the password has a part that seems not to belong to it.
func (k *Keys) PasswordWarning() string {
	if parse.Word(k.RedisPassword) == k.RedisPassword && !comment.MatchString(k.RedisPassword) {
		return ""
	}
	return "redis-password has quotes around it or a # after a space: the whole rest of the line is the password, and Redis clients must send all of it"
}

var (
	lineEnd = regexp.MustCompile(`\r\n|\n|\r`)
	setting = regexp.MustCompile(`^([\w-]+)[\s\pZ]*[:=](.*)$`)
	comment = regexp.MustCompile(`\s#.*`)
)

// readKey reads a line. Its errors never show the line, because it can have a secret.
func readKey(keys *Keys, line string) (err error) {
	var name, value string
	if part := setting.FindStringSubmatch(line); part != nil {
		name, value = strings.ReplaceAll(strings.ToLower(part[1]), "_", "-"), part[2]
	}
	if name == "redis-password" {
		return keys.setPassword(strings.TrimSpace(value))
	}
	key := map[string]*[wire.KeySize]byte{"replica": &keys.Replica, "client": &keys.Client,
		"replica-also": &keys.AlsoReplica, "client-also": &keys.AlsoClient}[name]
	switch {
	case strings.HasPrefix(line, "{"):
		return errors.New("this is JSON, and no key file: run 'anode config keys' without -o json")
	case key == nil:
		return errors.New("expected `replica: HEX` or `client: HEX`; the other names are replica-also, client-also and redis-password")
	case *key != [wire.KeySize]byte{}:
		return errors.New("this key is set twice")
	}
	*key, err = parseKey(strings.TrimPrefix(parse.Word(comment.ReplaceAllString(value, "")), "0x"))
	return err
}

func parseKey(s string) (key [wire.KeySize]byte, err error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != wire.KeySize {
		return key, fmt.Errorf("a key must have %d hex digits; 'anode config keys' creates keys", 2*wire.KeySize)
	}
	key = [wire.KeySize]byte(b)
	if key == [wire.KeySize]byte{} {
		return key, errors.New("a key must not be all zeros")
	}
	return key, nil
}
