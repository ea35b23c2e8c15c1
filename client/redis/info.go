package redis

import (
	"fmt"
	"net"
	"os"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"
)

// section is a part of the reply to INFO. fields has names and values in turn.
type section struct {
	name   string
	fields []any
}

func (s *server) sections() []section {
	conns, blocked := s.connections(), 0
	for _, c := range conns {
		if c.blockedBy() != nil {
			blocked++
		}
	}
	s.mu.Lock()
	received := s.lastID
	s.mu.Unlock()
	_, port, _ := net.SplitHostPort(s.addr.String())
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	stats, up := s.db.Stats(), int64(time.Since(s.began).Seconds())
	return []section{
		{"Server", []any{"redis_version", version, "server_name", "anode", "redis_mode", "standalone", "arch_bits", strconv.IntSize,
			"process_id", os.Getpid(), "tcp_port", port, "uptime_in_seconds", up, "uptime_in_days", up / (24 * 60 * 60)}},
		{"Clients", []any{"connected_clients", len(conns), "maxclients", s.MaxClients, "blocked_clients", blocked}},
		{"Memory", []any{"used_memory", heap[0].Value.Uint64(), "maxmemory", 0, "maxmemory_policy", "noeviction",
			"number_of_cached_scripts", s.scripts.Len()}},
		{"Persistence", []any{"loading", 0, "rdb_bgsave_in_progress", 0, "aof_enabled", 0, "aof_rewrite_in_progress", 0}},
		{"Stats", []any{"total_connections_received", received, "total_commands_processed", s.commands.Load(),
			"rejected_connections", s.rejected.Load(), "evicted_keys", 0, "acl_access_denied_auth", s.failedAuths.Load(),
			"acl_access_denied_cmd", s.denials.Commands.Load(), "acl_access_denied_key", s.denials.Keys.Load(),
			"acl_access_denied_channel", s.denials.Channels.Load()}},
		{"Replication", []any{"role", "master", "connected_slaves", 0}},
		{"Cluster", []any{"cluster_enabled", 0}},
		{"Anode", []any{"anode_shards", s.db.Shards(), "anode_transactions", s.transactions.Load(),
			"anode_conflicts", stats.Conflicts, "anode_unknown_outcomes", stats.UnknownOutcomes,
			"anode_failed_tls_handshakes", s.failedHandshakes.Load()}},
	}
}

func (c *conn) info(args [][]byte) {
	var parts []string
	for _, sec := range c.s.sections() {
		names := []string{strings.ToLower(sec.name), "all", "default", "everything"}
		if len(args) > 1 && !slices.ContainsFunc(args[1:], func(arg []byte) bool { return slices.Contains(names, lower(arg)) }) {
			continue
		}
		parts = append(parts, "# "+sec.name+"\r\n"+fmt.Sprintf(strings.Repeat("%v:%v\r\n", len(sec.fields)/2), sec.fields...))
	}
	c.w.Verbatim(strings.Join(parts, "\r\n"))
}
