package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEachNodeHasOneDirectoryInTheArchive(t *testing.T) {
	archive, long := t.TempDir(), strings.Repeat("n", 300)
	names := []string{"n1", "node 1", "rack1/n1", "rack1%2Fn1", ".", "..", "../n1", "a\nb", long + "1", long + "2"}
	for _, name := range names {
		if err := os.Mkdir(filepath.Join(archive, dirName(name)), 0o700); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	if made, _ := os.ReadDir(archive); len(made) != len(names) || dirName("node 1") != "node 1" {
		t.Errorf("the archive has %v", made)
	}
}
