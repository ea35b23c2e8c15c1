package useradmin

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
)

func credential(n byte) *login.Credential {
	c := login.NewCredential([16]byte{n})
	return &c
}

func writes(prefixes ...string) perm.Permissions { return perm.Permissions{Write: prefixes} }

// wrong says how an error differs from the expected one.
func wrong(err error, want string) string {
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		return fmt.Sprintf("%v, want %q", err, want)
	}
	return ""
}

// rotation lets one operator rotate while another changes the permissions of the old credential.
func rotation() string {
	first, _ := Find(perm.Table{}, "u").Add(credential(1), writes("a"))
	t := perm.Table{}.Merge(first)
	second, _ := Find(t, "u").Rotate(credential(2))
	rival, _ := Find(t, "u").Rotate(credential(3))
	for _, prefix := range []string{"b", "c", "d"} {
		changed, _ := Find(t, "u").Set(writes(prefix))
		t = t.Merge(changed...)
	}
	t = t.Merge(second)
	old, err := Find(t, "u").RevokeOld()
	if err != nil || len(old) != 1 || old[0].ID != first.ID || !old[0].Revoked {
		return fmt.Sprintf("--old revokes %+v, %v", old, err)
	}
	if again, err := Find(t.Merge(old...), "u").RevokeOld(); err != nil || len(again) > 0 {
		return fmt.Sprintf("a second --old revokes %+v, %v", again, err)
	}
	_, err = Find(t.Merge(rival), "u").RevokeOld()
	return wrong(err, "choose one with --id")
}

// interruption repeats a command whose record some shards have got.
func interruption(dir string) string {
	path := filepath.Join(dir, "u.key")
	f, err := NewCredentialFile(path)
	if err != nil {
		return err.Error()
	}
	r, _ := Find(perm.Table{}, "u").Add(&f.Credential, writes("a"))
	if err := f.Begin(); err != nil {
		return err.Error()
	}
	t := perm.Table{}.Merge(r)
	if _, err := os.Stat(path); err == nil {
		return "the file has its name before all shards have the record"
	}
	again, err := NewCredentialFile(path)
	if err != nil || again.ID != r.ID {
		return fmt.Sprintf("the repeated command has another credential: %v", err)
	}
	again.Abandon() // as when a node is off now
	if _, err := Find(t, "other").Add(&again.Credential, writes("a")); !errors.Is(err, ErrPending) {
		return fmt.Sprintf("another user gets the credential: %v", err)
	}
	changed, err := Find(t, "u").Add(&again.Credential, writes("b"))
	if err = errors.Join(err, again.Begin(), again.Finish()); err != nil || !changed.Supersedes(&r) {
		return fmt.Sprintf("the repeated command writes %+v, %v", changed, err)
	}
	keys, err := keyfile.ReadKeys(path)
	if left, _ := os.ReadDir(dir); err != nil || login.IDOf(keys.Client) != r.ID || len(left) != 1 {
		return fmt.Sprintf("the directory has %v, %v", left, err)
	}
	_, err = NewCredentialFile(path)
	return wrong(err, "is never overwritten")
}

// overtaken lets another program create the file while the command runs.
func overtaken(dir string) string {
	path := filepath.Join(dir, "u.key")
	f, err := NewCredentialFile(path)
	if err == nil {
		err = errors.Join(f.Begin(), os.WriteFile(path, []byte("mine"), 0o600))
	}
	if err != nil {
		return err.Error()
	}
	err = f.Finish()
	if text, _ := os.ReadFile(path); string(text) != "mine" {
		return "the file was overwritten"
	}
	_, lost := keyfile.ReadKeys(f.Pending())
	return cmp.Or(wrong(err, "the credential works, and is in "+f.Pending()), wrong(lost, ""))
}

func TestNewCredentials(t *testing.T) {
	for _, how := range []string{rotation(), interruption(t.TempDir()), overtaken(t.TempDir())} {
		if how != "" {
			t.Error(how)
		}
	}
}

func TestAListRestoresTheRecords(t *testing.T) {
	a := credential(1).Record("a", perm.Permissions{Read: []string{"", "x y"}, Write: []string{"text", "\xff\n"}})
	b := credential(2).Record("b", perm.All)
	b.Revoked = true
	table := perm.Table{}.Merge(a, b)
	var list bytes.Buffer
	if err := WriteList(&list, table); err != nil {
		t.Fatal(err)
	}
	text := list.String()
	read, err := ReadList(&list)
	if err != nil || (perm.Table{}).Merge(read...).Digest() != table.Digest() {
		t.Fatalf("%+v, %v from\n%s", read, err, text)
	}
	line, _, _ := strings.Cut(text, "\n")
	psk := fmt.Sprintf("%x", a.PSK)
	for file, want := range map[string]string{
		"\n" + line + "\r\n": "", line + "\n" + line: "line 2: credential", line + line: "line 1: expected one record", "[" + line + "]": "expected one record",
		"\ufeff" + line: "", "\xff\xfe" + strings.Join(strings.Split(line, ""), "\x00") + "\x00": "", // as Windows saves it
		strings.ReplaceAll(line, ",", ",\n"): "jq -c", strings.Repeat("x", 100_000): "too long: expected one record",
		strings.Replace(line, `"read"`, `"raed"`, 1):              "unknown field",
		strings.Replace(line, psk, psk[2:], 1):                    "64 hex digits",
		strings.Replace(line, a.ID.String(), psk, 1):              "16 hex digits",
		strings.Replace(line, `"a"`, `"default"`, 1):              "cannot be changed",
		strings.Replace(line, `"a"`, `"c"`, 1):                    "another name or other keys",
		strings.Replace(line, `"admin":false`, `"admin":true`, 1): "raise the version",
	} {
		read, err := ReadList(strings.NewReader(file))
		if err == nil {
			read, err = Lacking(table, read)
		}
		if how := wrong(err, want); how != "" || len(read) > 0 || err != nil && strings.Contains(err.Error(), psk[2:]) {
			t.Errorf("%s: %+v, %s", file, read, how)
		}
	}
	b.Revoked, b.Version = false, 9
	if lacking, err := Lacking(table, []perm.Record{b}); len(lacking) > 0 || err != nil {
		t.Errorf("a file brings a revoked credential back: %v", err)
	}
}
