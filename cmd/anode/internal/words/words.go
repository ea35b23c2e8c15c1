// Package words suggests a word for one that is misspelled.
package words

import (
	"strings"

	"github.com/hbollon/go-edlib"
)

// Nearest returns the known word that is most similar to key, or "" if none is similar. Swapping
// two neighbouring letters counts as one mistake.
func Nearest(key string, known []string) (best string) {
	fewest := 1 + min(3, len(key)/2)
	key = strings.ReplaceAll(key, "_", "-")
	for _, word := range known {
		if len(key)-len(word) >= fewest { // the key may have megabytes
			continue
		}
		if n := edlib.OSADamerauLevenshteinDistance(key, word); n < fewest {
			best, fewest = word, n
		}
	}
	return best
}
