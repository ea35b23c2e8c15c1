package config

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/offload"
)

func TestOffload(t *testing.T) {
	for line, want := range map[string]offload.Mode{
		"": offload.Auto, "offload: auto\n": offload.Auto, "offload: on\n": offload.On,
		"offload: off\n": offload.Off, "offload: 'off'\n": offload.Off,
	} {
		c, err := loadServer(write(t, "anode.yaml", good+line), nil)
		if err != nil || c.Offload != want {
			t.Errorf("%q: %v, %v", line, c.Offload, err)
		}
	}
	t.Setenv("ANODE_OFFLOAD", "on")
	path := write(t, "anode.yaml", good+"offload: off\n")
	if c, err := loadServer(path, nil); err != nil || c.Offload != offload.On {
		t.Errorf("by a variable: %v, %v", c.Offload, err)
	}
	if c, err := loadServer(path, map[string]string{"offload": "auto"}); err != nil || c.Offload != offload.Auto {
		t.Errorf("by a flag: %v, %v", c.Offload, err)
	}
}

func TestOffloadMistakes(t *testing.T) {
	for value, want := range map[string]string{
		"perhaps": `offload is "perhaps": choose auto, on or off`,
		"[on]":    "'offload' is a list: write one value",
	} {
		if _, err := load(t, good+"offload: "+value+"\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("offload: %s: %v", value, err)
		}
	}
}
