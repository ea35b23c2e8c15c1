package config

import (
	"testing"

	"github.com/anodekv/anode/bench/launch"
)

func TestMain(m *testing.M) {
	launch.ForgetShell()
	m.Run()
}
