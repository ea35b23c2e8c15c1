package keyfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	replicaHex = "00112233445566778899aabbccddeeff"
	clientHex  = "ffeeddccbbaa99887766554433221100"
	goodKeys   = "# keys of the cluster\nreplica: " + replicaHex + "\n\nclient: " + clientHex + "\n"
)

func write(t testing.TB, content string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A key file that others can read or change is refused, and the error has the command that corrects
// it.
func TestKeyFilesAreNotForEverybody(t *testing.T) {
	path := write(t, goodKeys)
	for mode, mend := range map[os.FileMode]string{
		0o400: "", 0o600: "", 0o640: "", 0o440: "",
		0o644: "chmod 0640 ", 0o604: "chmod 0600 ", 0o666: "chmod 0640 ", 0o620: "chmod 0600 ",
		0o601: "chmod 0600 ",
	} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		_, err := ReadKeys(path)
		if mend == "" && err != nil || mend != "" && (err == nil || !strings.HasSuffix(err.Error(), mend+path)) {
			t.Errorf("mode %04o: %v", mode, err)
		}
	}
}

// Clients are given a file with their key alone.
func TestClientKeyFile(t *testing.T) {
	path := write(t, "client: "+clientHex)
	if keys, err := ReadKeys(path); err != nil || keys.Client == noKey || keys.Replica != noKey {
		t.Errorf("%+v, %v", keys, err)
	}
	if key, also, err := ReadClientKeys(path); err != nil || len(key) != len(noKey) ||
		key[0] != 0xff || also != nil {
		t.Errorf("%x, %x, %v", key, also, err)
	}
	path = write(t, goodKeys+"client-also: "+strings.Repeat("01", 16))
	if key, also, err := ReadClientKeys(path); err != nil || key[0] != 0xff || also[0] != 1 {
		t.Errorf("%x, %x, %v", key, also, err)
	}
}

// Whatever a key file holds, it is refused without a key that counts, or its keys are those of
// different roles.
func FuzzReadKeys(f *testing.F) {
	f.Add(goodKeys)
	f.Add("client: " + clientHex)
	f.Add(goodKeys + "client-also: " + replicaHex + "\n")
	f.Add("replica:\x00\n: \nclient : zz")
	f.Fuzz(func(t *testing.T, content string) {
		keys, err := ReadKeys(write(t, content))
		if err != nil {
			if keys != (Keys{}) {
				t.Fatalf("refused, and keys are there: %v", err)
			}
			return
		}
		if keys.Client == noKey || keys.Client == keys.Replica {
			t.Fatal("a client could speak as a replica, or not at all")
		}
	})
}
