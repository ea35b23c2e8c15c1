package config

import (
	"testing"

	"github.com/anodekv/anode/internal/test/launch"
)

func TestMain(m *testing.M) {
	launch.ForgetShell()
	m.Run()
}
