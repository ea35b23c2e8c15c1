package mutant

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestAHintComesFirstAndHidesNoSeed(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{hintsFile: {Data: []byte("# a comment\nother 3\nsome 4\nsome 9\n")}})
	if err != nil {
		t.Fatal(err)
	}
	defer Set("")
	Set("some")
	for notices, want := range map[int64][]int64{4: {4}, 2: {4, 1, 2}, 9: {4, 1, 2, 3, 4, 5}} {
		var tried []int64
		Seeds(5, func(seed int64) string {
			tried = append(tried, seed)
			if seed == notices {
				return "seen"
			}
			return ""
		})()
		if !slices.Equal(tried, want) {
			t.Errorf("if seed %d notices, it tries %v and not %v", notices, tried, want)
		}
	}
}
