//go:build !linux

package fsync

import "os"

// Data returns when the content and the size of a file are on stable storage.
func Data(f *os.File) error { return f.Sync() }

func onFUSE(*os.File) bool { return false }
