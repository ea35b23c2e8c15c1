// Package volatile finds out whether a file system keeps what was synced when the power fails.
//
// It knows the file systems that never do. It cannot tell whether a disk lies about its cache.
package volatile
