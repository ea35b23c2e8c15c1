package config

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Limits of a configuration file, far above what the largest cluster needs. The parser compares all
// pairs of keys in a map, and aliases can multiply values.
const (
	maxFileBytes = 512 << 10
	maxValues    = 100_000
	maxMapKeys   = 1000
	// maxMistakes is how many mistakes a message lists.
	maxMistakes = 20
)

// checkShape refuses a document that would take too long to decode, or that repeats keys.
func checkShape(document *yaml.Node) error {
	queue := []*yaml.Node{document}
	for i := 0; i < len(queue); i++ {
		n := resolved(queue[i])
		if len(queue)+len(n.Content) > maxValues {
			return fmt.Errorf("the file has too many values: the limit is %d, and an alias counts with all that it stands for", maxValues)
		}
		if n.Kind == yaml.MappingNode {
			if err := checkKeys(n); err != nil {
				return err
			}
		}
		queue = append(queue, n.Content...)
	}
	return nil
}

func checkKeys(mapping *yaml.Node) error {
	const maxRepeats = 3
	var repeats []error
	lines := map[string]int{}
	for i := 0; i < len(mapping.Content) && len(repeats) < maxRepeats; i += 2 {
		key := mapping.Content[i]
		if first, repeated := lines[key.Value]; repeated {
			repeats = append(repeats, fmt.Errorf("line %d: mapping key %.64q already defined at line %d", key.Line, key.Value, first))
		} else {
			lines[key.Value] = key.Line
		}
	}
	if len(repeats) == 0 && len(lines) > maxMapKeys {
		return fmt.Errorf("the map in line %d has %d keys, and the limit is %d", mapping.Line, len(lines), maxMapKeys)
	}
	return errors.Join(repeats...)
}
