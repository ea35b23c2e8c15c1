// Package stored tests that the stored data of every release opens, whole.
//
// Each release has a directory in testdata, which `make stored RELEASE=COMMIT` has written with the
// binary of that release (record_test.go):
//
//   - contents.txt: all keys, Redis collections and expiries, as that release has shown them;
//   - dump.tar.gz and backup.tar.gz: a dump, and the backup of one node;
//   - stopped.tar.gz, killed.tar.gz and power-loss.tar.gz: the data directories of three nodes with
//     the durability async. After the kill, the last write is only in the rings;
//   - killed-sync.tar.gz: those of three nodes with the durability sync. If the release has a node
//     log, the last write is only there.
//
// The first release had only dumps.
package stored
