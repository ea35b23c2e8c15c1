// Package compat has only tests. They build earlier releases from the history in git, and check
// that their programs and their stored data work with this tree. `make compat` runs them; they need
// root, and have the build tag compat.
//
// No test lists what a release offers. It asks the release's binary, and then asks the new one the
// same. To add a release, add a line to releases in releases_test.go. testdata/COMMIT.txt lists
// what a release offered and a later one has taken back.
package compat
