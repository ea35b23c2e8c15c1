package dump

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestADumpGetsItsNameWithoutHardLinks(t *testing.T) {
	dir := t.TempDir()
	part, path := filepath.Join(dir, "part"), filepath.Join(dir, "dump")
	for _, content := range []string{"first", "second"} {
		if err := os.WriteFile(part, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		err := name(part, path, func(string, string) error { return syscall.EPERM })
		if got, _ := os.ReadFile(path); string(got) != "first" || (err == nil) != (content == "first") {
			t.Errorf("after the %s dump, the file has %q: %v", content, got, err)
		}
	}
}
