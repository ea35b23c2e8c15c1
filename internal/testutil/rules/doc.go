// Package rules has only tests. They read the source of the whole module and fail if it breaks one
// of these rules:
//
//   - Each package is in a layer, and imports nothing of a higher one. table_test.go has their
//     order, and a few further rules.
//   - Some libraries are imported in one place only, so that replacing one is a small change.
//   - Protocol cores are pure: they have no goroutines, channels, locks, clocks or unseeded random
//     numbers. So the simulator can replay a run from its seed.
//   - The SDK takes time, waiting and chance only from package env, for the same reason.
//   - Functions are short, large types do not grow, and comments are at most 100 columns wide.
//   - New code hides no statement in an if.
//   - Only package feature has the numbers of levels, and they have no aliases.
//   - The public packages have a name for each type in their signatures.
//   - Tests that the documentation names exist.
//
// Test files may import any package.
package rules
