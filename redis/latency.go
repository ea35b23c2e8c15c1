package redis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/redis/internal/stats"
)

const (
	// spikeEvent is the only event of LATENCY. The others of Redis concern its files and memory.
	spikeEvent = "command"
	maxSpikes  = 160
	graphWidth = 50
)

// spikes has the time of the slowest command in each of the latest seconds that had a slow one.
type spikes struct {
	threshold atomic.Int64 // in milliseconds; 0 turns it off

	mu      sync.Mutex
	samples []spike // the oldest first
	longest int64
}

type spike struct{ second, millis int64 }

func (p *spikes) add(took time.Duration) {
	limit, millis := p.threshold.Load(), took.Milliseconds()
	if limit == 0 || millis < limit {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest = max(p.longest, millis)
	if now, n := time.Now().Unix(), len(p.samples); n > 0 && p.samples[n-1].second == now {
		p.samples[n-1].millis = max(p.samples[n-1].millis, millis)
	} else {
		p.samples = append(p.samples[max(n+1-maxSpikes, 0):], spike{now, millis})
	}
}

func (p *spikes) get() (samples []spike, longest int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.samples), p.longest
}

func (p *spikes) reset() (existed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	existed, p.samples, p.longest = len(p.samples) > 0, nil, 0
	return existed
}

var latencyArities = map[string]int{"doctor": 2, "graph": 3, "histogram": -2, "history": 3, "latest": 2, "reset": -2}

func (c *conn) latency(args [][]byte) {
	p, w := &c.s.stats.spikes, &c.w
	samples, longest := p.get()
	named := len(args) == 2 || slices.ContainsFunc(args[2:], func(arg []byte) bool { return string(arg) == spikeEvent })
	if !named {
		samples = nil
	}
	switch c.subcommandOf(args, latencyArities) {
	case "latest":
		if w.Array(min(len(samples), 1)); len(samples) > 0 {
			last := samples[len(samples)-1]
			w.Array(4)
			w.BulkString(spikeEvent)
			w.Int(last.second)
			w.Int(last.millis)
			w.Int(longest)
		}
	case "history":
		w.Array(len(samples))
		for _, s := range samples {
			w.Array(2)
			w.Int(s.second)
			w.Int(s.millis)
		}
	case "reset":
		w.Bit(named && p.reset())
	case "graph":
		if len(samples) == 0 {
			w.Error(fmt.Sprintf("ERR No samples available for event '%.128s'", args[2]))
		} else {
			w.Verbatim(spikeGraph(samples, longest))
		}
	case "doctor":
		w.Verbatim(spikeReport(len(samples), longest, p.threshold.Load()))
	case "histogram":
		c.writeHistograms(args[2:])
	case "help":
		w.Lines("LATENCY <subcommand> shows how long the commands of this server take:",
			"LATEST", "    The last and the longest command that has reached latency-monitor-threshold.",
			"HISTORY command", "    The longest one in each second.", "GRAPH command", "    The same as a picture.",
			"DOCTOR", "    A summary in words.", "RESET [command]", "    Forgets these commands.",
			"HISTOGRAM [<command> ...]", "    The distribution of the times of each command.", "HELP", "    This text.")
	}
}

func spikeGraph(samples []spike, longest int64) string {
	var b strings.Builder
	for _, s := range samples {
		fmt.Fprintf(&b, "%s %6d ms %s\n", time.Unix(s.second, 0).UTC().Format(time.DateTime), s.millis,
			strings.Repeat("#", int(graphWidth*s.millis/longest)))
	}
	return b.String()
}

func spikeReport(seconds int, longest, threshold int64) string {
	switch {
	case seconds > 0:
		return fmt.Sprintf("Commands were slow in %d of the recorded seconds, and the slowest took %d ms. SLOWLOG GET names them.\n"+
			"The time includes waiting for the shards: 'anode status' shows missing leaders and contended keys.\n", seconds, longest)
	case threshold == 0:
		return "Nothing is recorded. To begin, send CONFIG SET latency-monitor-threshold <milliseconds>.\n"
	}
	return fmt.Sprintf("No command has taken %d ms or longer.\n", threshold)
}

// writeHistograms answers LATENCY HISTOGRAM. The name of a command includes its subcommands.
func (c *conn) writeHistograms(names [][]byte) {
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[lower(name)] = true
	}
	all := slices.DeleteFunc(c.s.stats.commands.Summaries(), func(s stats.Summary) bool {
		parent, _, _ := strings.Cut(s.Name, "|")
		return s.Calls == 0 || len(names) > 0 && !wanted[s.Name] && !wanted[parent]
	})
	c.w.Map(len(all))
	for i := range all {
		c.w.BulkString(all[i].Name)
		c.w.Map(2)
		c.w.BulkString("calls")
		c.w.Int(all[i].Calls)
		c.w.BulkString("histogram_usec")
		within := maps.Collect(all[i].Cumulative())
		c.w.Map(len(within))
		for _, micros := range slices.Sorted(maps.Keys(within)) {
			c.w.Int(micros)
			c.w.Int(within[micros])
		}
	}
}
