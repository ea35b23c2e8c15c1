package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/membership"
	"github.com/anodekv/anode/internal/printable"
)

// progressEvery is how often the progress is printed where no bar can be drawn, unless a shard
// is done.
const progressEvery = 5 * time.Second

// changeOutput prints the plan and the progress of a change. The progress is a bar on a terminal,
// and lines anywhere else.
type changeOutput struct {
	json bool
	bar  bool // is on the terminal now
	// printed is when the last line of progress was printed, and changed is what it said.
	printed time.Time
	changed int
}

func (o *changeOutput) plan(p *membership.Proposal) error {
	if o.json {
		return printJSON(struct {
			Event string `json:"event"`
			*membership.Proposal
		}{"plan", p})
	}
	for _, line := range p.Lines() {
		if _, err := fmt.Println(printable.Line(line)); err != nil {
			return err
		}
	}
	return nil
}

func (o *changeOutput) progress(now time.Time, p *membership.Progress) error {
	switch {
	case p.Shards == 0:
		return nil
	case !o.json && isTerminal(os.Stderr) && os.Getenv("TERM") != "dumb":
		o.bar = true
		fmt.Fprint(os.Stderr, "\r", p.Bar(cmp.Or(terminalWidth(os.Stderr), 80)), clearToEnd)
		return nil
	case p.Changed == o.changed && now.Sub(o.printed) < progressEvery:
		return nil
	}
	o.printed, o.changed = now, p.Changed
	if o.json {
		return printJSON(struct {
			Event string `json:"event"`
			*membership.Progress
		}{"progress", p})
	}
	fmt.Fprintln(os.Stderr, strings.TrimSpace(p.String()))
	return nil
}

// trouble says why the progress is not known.
func (o *changeOutput) trouble(err error) {
	if now := time.Now(); now.Sub(o.printed) >= progressEvery {
		o.printed = now
		o.clearBar()
		fmt.Fprintln(os.Stderr, message(err)+"; trying again")
	}
}

// done prints the last line. complete is whether the cluster now is as the command wanted it.
func (o *changeOutput) done(complete bool, text string) error {
	if o.json {
		return printJSON(struct {
			Event    string `json:"event"`
			Complete bool   `json:"complete"`
			Text     string `json:"text"`
		}{"done", complete, text})
	}
	o.clearBar()
	_, err := fmt.Println(printable.Line(text))
	return err
}

const clearToEnd = "\x1b[K"

func (o *changeOutput) clearBar() {
	if o.bar {
		o.bar = false
		fmt.Fprint(os.Stderr, "\r", clearToEnd)
	}
}
