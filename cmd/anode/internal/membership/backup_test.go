package membership

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/backupage"
)

func TestPlansAndStatusKnowTheBackups(t *testing.T) {
	if wrong := unknownBackups(); wrong != "" {
		t.Error(wrong)
	}
}

func unknownBackups() string {
	now := time.Now()
	states := map[byte]string{ // an earlier version reports none of them
		'-': backupage.Times{}.State(),
		'f': backupage.Times{backupage.Follow: now, backupage.Once: {}}.State(),
		'o': backupage.Times{backupage.Once: now.Add(-time.Hour)}.State(),
		's': backupage.Times{backupage.Follow: now.Add(-time.Hour)}.State(),
	}
	for backups, want := range map[string]string{
		"----": "", "ff--": "", "fo--": "", "f?--": "",
		"f---": "[1] no backup; shards 0-1",
		"f--s": "[1] no recent backup; shards 0-1",
		"---f": "[0] no backup; ",
	} {
		w := newWorld("abcd", "abc", "bcd").reports("abcd", func(r *client.NodeStatus) { r.Backup = states[backups[r.Name[0]-'a']] })
		got := ""
		for _, p := range w.state().Cluster.Problems {
			got += fmt.Sprintf("%d %s; ", p.Shards, strings.Split(p.Text, ":")[0])
		}
		p, err := Propose(w.state(), request(Drain, "a"))
		if err != nil {
			return err.Error()
		}
		if got += strings.Split(strings.Join(p.Warnings, ""), " would")[0]; got != want {
			return fmt.Sprintf("with the backups %s: %q, want %q", backups, got, want)
		}
	}
	return ""
}
