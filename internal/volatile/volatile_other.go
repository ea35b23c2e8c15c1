//go:build !linux

package volatile

// Kind returns "". Only the file systems of Linux are known.
func Kind(string) string { return "" }
