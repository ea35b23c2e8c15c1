package server

import (
	"os"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
)

func TestALevelBelowTheFloorIsRefusedBeforeAnyFileChanges(t *testing.T) {
	dir := t.TempDir()
	_, err := Start(t.Context(), Config{Name: "a", DataDir: dir, FeatureLevel: feature.Oldest - 1})
	if err == nil || !strings.Contains(err.Error(), "remove the limit") {
		t.Errorf("the node starts with %v", err)
	}
	if files, err := os.ReadDir(dir); len(files) > 0 || err != nil {
		t.Errorf("its directory has %v: %v", files, err)
	}
}
