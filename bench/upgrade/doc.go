// Package upgrade has only tests. They build the last release from the history in git, and check
// that its programs and its nodes work with this tree. `make compat` runs them; they need root, and
// have the build tag compat. Package stored has the data of all releases.
//
// No test lists what the release offers. It asks the release's binary, and then asks the new one
// the same. After a release, change lastRelease in releases_test.go. testdata/COMMIT.txt lists what
// the release offered and this tree has changed.
//
// apidiff compares the Go API. Data must survive a stop, a crash, a power loss, a dump and a
// backup. One node goes back during the rolling upgrade. Programs of both builds share a lock.
package upgrade
