//go:build linux

package bpf

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

func TestSlowTimeNamespaces(t *testing.T) {
	loadKernelFor(t, Options{LogSlots: 1})
	for _, seconds := range []string{"100000", "-10"} {
		in := func(command ...string) ([]byte, error) {
			args := append([]string{"--time", "--fork", "--boottime=" + seconds}, command...)
			return exec.CommandContext(t.Context(), "unshare", args...).CombinedOutput()
		}
		if out, err := in("true"); err != nil {
			unavailable(t, fmt.Errorf("a time namespace: %w: %s", err, out))
		}
		out, err := in(os.Args[0], "-test.v", "-test.run=^TestTimesAreThoseOfTheProcess$")
		if err != nil || !bytes.Contains(out, []byte("--- PASS")) {
			t.Errorf("with an offset of %s s: %v\n%s", seconds, err, out)
		}
	}
}
