package config

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
)

// wrongRedis returns what is wrong about the Redis servers of some files of nodes.
func wrongRedis(t *testing.T) string {
	public, private, _ := ed25519.GenerateKey(nil)
	cert, _ := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), public, private)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	onlyCert := "tls-cert: " + write(t, "cert", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))) + "\n"
	tls := onlyCert + "tls-key: " + write(t, "key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))) + "\n"
	client, also, replica := strings.Repeat("c1", 16), strings.Repeat("a2", 16), strings.Repeat("e3", 16)
	text := fmt.Sprintf("replica: %s\nclient: %s\nclient-also: %s\n", replica, client, also)
	keys, password := "key-file: "+write(t, "keys", text)+"\n", "key-file: "+write(t, "keys", text+"redis-password: sixteen characters")+"\n"
	const near, far, required = "redis: 127.0.0.1:6379\n", "redis: 0.0.0.0:6379\n", "encryption: required\n"
	for file, want := range map[string]string{
		near:                             "passwords: ,",
		near + keys:                      "passwords: " + client + "," + also,
		near + keys + "encryption: off":  "passwords: " + client + "," + also,
		near + keys + required:           "passwords: " + client + "," + also,
		near + password + required:       "passwords: sixteen characters,",
		far + password:                   "passwords: sixteen characters,",
		far + keys + tls:                 "passwords: " + client + "," + also,
		far + keys + tls + required:      "passwords: " + client + "," + also,
		far + keys:                       "add redis-password to the key file, or listen on 127.0.0.1",
		far + tls:                        "add redis-password to the key file, or listen on 127.0.0.1",
		far + password + required:        "set tls-cert and tls-key, or listen on 127.0.0.1",
		near + keys + onlyCert:           "TLS needs both",
		near + onlyCert + "tls-key: /no": "tls-key: open /no: no such file or directory",
	} {
		s, err := LoadNode(write(t, "anode.yaml", good+file), nil)
		got := fmt.Sprint(err)
		if err == nil {
			got = "passwords: " + s.Redis.Password + "," + s.Redis.AlsoPassword
		}
		if !strings.HasSuffix(got, want) {
			return fmt.Sprintf("%sgot %s, want %s", file, got, want)
		}
		secret, _ := hex.DecodeString(replica)
		asNumbers, _ := json.Marshal([16]byte(secret))
		if forChild, _ := json.Marshal(s.Redis); strings.Contains(string(forChild), string(asNumbers)) {
			return "the child process gets the replica key"
		}
	}
	return ""
}

func TestRedisServerOfANode(t *testing.T) {
	if why := wrongRedis(t); why != "" {
		t.Error(why)
	}
}
