//go:build !linux

package child

import (
	"os"
	"os/exec"
)

func executable() (string, error) { return os.Executable() }

func start(cmd *exec.Cmd) error { return cmd.Start() }
