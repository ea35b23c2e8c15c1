package redis

import (
	"fmt"
	"maps"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
)

// section is a part of the reply to INFO. A plain INFO leaves out those that are long.
type section struct {
	name  string
	long  bool
	write func(*report)
}

var sections = []section{
	{"Server", false, (*report).process},
	{"Clients", false, (*report).clients},
	{"Memory", false, (*report).memory},
	{"Persistence", false, func(r *report) {
		r.add("loading", 0, "rdb_bgsave_in_progress", 0, "aof_enabled", 0, "aof_rewrite_in_progress", 0)
	}},
	{"Stats", false, (*report).counters},
	{"Replication", false, func(r *report) { r.add("role", "master", "connected_slaves", 0) }},
	{"CPU", false, (*report).cpu},
	{"Commandstats", true, (*report).commands},
	{"Errorstats", false, (*report).errors},
	{"Latencystats", true, (*report).percentiles},
	{"Cluster", false, func(r *report) { r.add("cluster_enabled", 0) }},
	{"Keyspace", false, (*report).keyspace},
	{"Anode", false, (*report).anode},
}

// report is a reply to INFO while it is written.
type report struct {
	s    *server
	user *acl.User
	text []byte
	// named means that the client has asked for the present section by name, or for all.
	named bool
}

func (c *conn) info(args [][]byte) {
	r := report{s: c.s, user: c.user.Load()}
	asked := func(words ...string) bool {
		return slices.ContainsFunc(args[1:], func(arg []byte) bool { return slices.Contains(words, lower(arg)) })
	}
	all, plain := asked("all", "everything"), len(args) == 1 || asked("default")
	for _, sec := range sections {
		if r.named = all || asked(strings.ToLower(sec.name)); r.named || plain && !sec.long {
			if len(r.text) > 0 {
				r.text = append(r.text, "\r\n"...)
			}
			r.text = append(r.text, "# "+sec.name+"\r\n"...)
			sec.write(&r)
		}
	}
	c.w.Verbatim(string(r.text))
}

// add takes names and values in turn.
func (r *report) add(fields ...any) {
	for field := range slices.Chunk(fields, 2) {
		r.line("%v:%v", field[0], field[1])
	}
}

func (r *report) line(format string, args ...any) {
	r.text = append(fmt.Appendf(r.text, format, args...), "\r\n"...)
}

func (r *report) process() {
	_, port, _ := net.SplitHostPort(r.s.addr.String())
	up := int64(r.s.clock().Seconds())
	r.add("redis_version", version, "server_name", "anode", "redis_mode", "standalone", "os", runtime.GOOS+" "+runtime.GOARCH,
		"arch_bits", strconv.IntSize, "process_id", os.Getpid(), "run_id", r.s.stats.runID, "tcp_port", port,
		"server_time_usec", time.Now().UnixMicro(), "uptime_in_seconds", up, "uptime_in_days", up/(24*60*60))
}

func (r *report) clients() {
	counts := r.s.countClients()
	r.add("connected_clients", counts.connected, "maxclients", r.s.MaxClients, "blocked_clients", counts.blocked)
	tracking, _, _, _ := r.s.tracking.counts()
	r.add("tracking_clients", tracking)
}

func (r *report) memory() {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	used, held := samples[0].Value.Uint64(), samples[1].Value.Uint64()-samples[2].Value.Uint64()
	r.add("used_memory", used, "used_memory_human", humanBytes(used), "used_memory_rss", held, "used_memory_rss_human", humanBytes(held),
		"maxmemory", 0, "maxmemory_human", "0B", "maxmemory_policy", "noeviction", "number_of_cached_scripts", r.s.scripts.Len())
}

func humanBytes(n uint64) string {
	size, units := float64(n)/1024, "KMGT"
	for ; size >= 1024 && len(units) > 1; size /= 1024 {
		units = units[1:]
	}
	return fmt.Sprintf("%.2f%c", size, units[0])
}

func (r *report) counters() {
	s, counts := r.s, r.s.countClients()
	_, failures := s.stats.commands.Errors.Counts()
	s.pubsub.mu.Lock()
	subscribed := []any{"pubsub_channels", len(s.pubsub.byName[channels]), "pubsub_patterns", len(s.pubsub.byName[patterns]),
		"pubsubshard_channels", len(s.pubsub.byName[shardChannels])}
	s.pubsub.mu.Unlock()
	r.add("total_connections_received", counts.connections, "total_commands_processed", s.stats.commands.Calls(),
		"instantaneous_ops_per_sec", s.stats.perSecond.Load(), "total_net_input_bytes", counts.received,
		"total_net_output_bytes", counts.sent, "rejected_connections", s.rejected.Load(), "evicted_keys", 0,
		"keyspace_hits", s.store.Hits.Load(), "keyspace_misses", s.store.Misses.Load())
	r.add(subscribed...)
	_, keys, items, prefixes := s.tracking.counts()
	r.add("tracking_total_keys", keys, "tracking_total_items", items, "tracking_total_prefixes", prefixes)
	r.add("total_error_replies", failures, "acl_access_denied_auth", s.failedAuths.Load(),
		"acl_access_denied_cmd", s.denials.Commands.Load(), "acl_access_denied_key", s.denials.Keys.Load(),
		"acl_access_denied_channel", s.denials.Channels.Load())
}

func (r *report) cpu() {
	if user, system, ok := processTimes(); ok {
		r.line("used_cpu_sys:%.6f", system.Seconds())
		r.line("used_cpu_user:%.6f", user.Seconds())
	}
}

func (r *report) commands() {
	for _, c := range r.s.stats.commands.Summaries() {
		micros := c.Time.Microseconds()
		r.line("cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			c.Name, c.Calls, micros, float64(micros)/float64(max(c.Calls, 1)), c.Rejected, c.Failed)
	}
}

func (r *report) errors() {
	byCode, _ := r.s.stats.commands.Errors.Counts()
	for _, code := range slices.Sorted(maps.Keys(byCode)) {
		r.line("errorstat_%s:count=%d", code, byCode[code])
	}
}

func (r *report) percentiles() {
	for _, c := range r.s.stats.commands.Summaries() {
		if c.Calls > 0 {
			r.line("latency_percentiles_usec_%s:p50=%d.000,p99=%d.000,p99.9=%d.000", c.Name, c.Percentile(50), c.Percentile(99), c.Percentile(99.9))
		}
	}
}

// keyspace is empty for a user who could not count the keys with SCAN.
func (r *report) keyspace() {
	if !r.user.May(acl.Read, "") {
		return
	}
	want := inPassing
	if r.named {
		want = r.s.keys.onRequest
	}
	for db, d := range r.s.countKeys(want).Databases {
		if d.Keys > 0 {
			r.line("db%d:keys=%d,expires=%d,avg_ttl=%d", db, d.Keys, d.Expiring, d.MeanTTL)
		}
	}
}

func (r *report) anode() {
	s, sdk := r.s, r.s.db.Stats()
	r.add("anode_shards", len(extra.Of(s.db).Serving()), "anode_transactions", s.transactions.Load(), "anode_conflicts", sdk.Conflicts,
		"anode_unknown_outcomes", sdk.UnknownOutcomes, "anode_failed_tls_handshakes", s.failedHandshakes.Load(),
		"anode_round_trips", sdk.Operations, "anode_script_reruns", s.wrongGuesses.Load())
	age, estimated := int64(-1), 0
	count := s.keys.latest()
	if !count.began.IsZero() {
		age = time.Since(count.began).Milliseconds()
	}
	for _, d := range count.Databases {
		if d.Estimated && d.Keys > 0 {
			estimated = 1
		}
	}
	r.add("anode_keyspace_age_ms", age, "anode_expires_estimated", estimated)
}

// role answers as a Redis without replicas does, because every server takes writes.
func (c *conn) role([][]byte) {
	c.w.Array(3)
	c.w.BulkString("master")
	c.w.Int(0)
	c.w.Array(0)
}
