//go:build compat && linux

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// The commands, flags, variables, configuration keys, routes, JSON fields and metrics of the last
// release work in this tree, except for those in the table of the changelog. And its binary works
// as a client of the new nodes.
func TestSurface(t *testing.T) {
	withBuilds(t, func(t *testing.T, old, now build) {
		v := newCluster(t, 2).readVocabulary(old)
		tags := readTags(t, now)
		was := examine(t, v, old, old)
		for _, kind := range []string{"command", "flag", "variable", "key", "example", "route", "run", "field", "metric", "series"} {
			n := len(slices.DeleteFunc(slices.Collect(maps.Keys(was)), func(s string) bool { return !strings.HasPrefix(s, kind+" ") }))
			if t.Logf("%s: %d", kind, n); n < 5 {
				t.Errorf("found only %d things of the kind %q in %s", n, kind, lastRelease)
			}
		}
		missing := v.missing(was, examine(t, v, now, now), tags)
		for name := range v.fields {
			if !tags.fields[name] {
				missing = append(missing, "tag of a JSON field "+name)
			}
		}
		report(t, missing)
		maps.DeleteFunc(was, func(thing string, _ bool) bool {
			return !strings.HasPrefix(thing, "run ") && !strings.HasPrefix(thing, `field "`)
		})
		t.Run("old client", func(t *testing.T) {
			report(t, v.missing(was, examine(t, v, old, now), tags))
		})
	})
}

// survey collects what a client and its nodes offer, each thing as a line of text. Lines that begin
// with "present" are no promises: they only help to judge the others.
type survey struct {
	*cluster
	*vocabulary
	client, node build
	found        set
	lost         bool // the shards have lost their data
}

func (s *survey) note(format string, args ...any) { s.found[fmt.Sprintf(format, args...)] = true }

// examine takes a new cluster through the same steps for each build.
func examine(t *testing.T, v *vocabulary, client, node build) set {
	s := &survey{cluster: newCluster(t, 2), vocabulary: v, client: client, node: node, found: set{}}
	defer s.erase()
	// The defaults differ between the builds, and with them the fields of the status.
	s.mode, s.durability = "off", "async"
	s.startAll(node)
	if client == node {
		s.commandLine()
		s.settings()
	}
	s.commands()
	s.sendGarbage()
	s.routes()
	s.metrics()
	s.loss()
	return s.found
}

// missing returns what was found in a release and is not found now. What appears only by chance
// may be absent, as long as the new source has its name.
func (v *vocabulary) missing(was, is set, now tags) (all []string) {
	for _, thing := range slices.Sorted(maps.Keys(was)) {
		kind, rest, _ := strings.Cut(thing, " ")
		switch {
		case is[thing] || is["present "+thing] || kind == "present":
		case kind == "field" && v.absentByChance(rest, is, now):
		case kind == "metric" && now.metrics[strings.Fields(rest)[0]] && !is["present metric "+strings.Fields(rest)[0]]:
		default:
			all = append(all, thing)
		}
	}
	return all
}

// absentByChance reports whether a field is missing because it, or an object around it, is empty.
func (v *vocabulary) absentByChance(field string, is set, now tags) bool {
	path, _, _ := strings.Cut(field, ": ")
	parts := strings.Split(path, ".")
	for i, part := range parts[1:] {
		name := strings.TrimSuffix(part, "[]")
		if !is["present "+strings.Join(append(slices.Clone(parts[:i+1]), name), ".")] {
			return v.optional[name] && now.optional[name]
		}
	}
	return false
}

// commandLine notes which commands and flags exist, and which flags take a value.
func (s *survey) commandLine() {
	for command, flags := range s.flags {
		if _, ok := s.help(s.client, strings.Fields(command)); ok {
			s.note("command anode %s", command)
		}
		for _, flag := range flags {
			switch _, errs, exit := s.try(s.client, append(strings.Fields(command), "--help", flag)...); {
			case exit == 0:
				s.note("flag anode %s %s", command, flag)
			case strings.Contains(errs, "flag needs an argument"):
				s.note("flag anode %s %s VALUE", command, flag)
			}
		}
	}
}

// settings notes which keys and variables are read. A reader that ignores one accepts any value.
func (s *survey) settings() {
	const nonsense = "?/?"
	base, err := os.ReadFile(s.path("anode.yaml"))
	s.must(err)
	for name, reader := range map[string][]string{
		"a node": {"config", "check"}, "a client": {"scan", "--config"}, "an operator": {"health", "--live", "--config"},
	} {
		// with returns the reader's complaint about the cluster's file with one more line.
		with := func(line string, variables ...string) (complaint string) {
			key, _, _ := strings.Cut(line, ":")
			file := regexp.MustCompile(`(?m)^`+key+`:.*\n`).ReplaceAllString(string(base), "") + line + "\n"
			variables = append([]string{"ANODE_" + strings.ToUpper(strings.ReplaceAll(key, "-", "_")) + "="}, variables...)
			if _, errs, exit := s.try(s.client, slices.Concat(variables, reader, []string{s.write("changed.yaml", file)})...); exit != 0 {
				return "failed: " + errs
			}
			return ""
		}
		if control, unknown := with(""), with("no-such-key: 1"); control != "" || !strings.Contains(unknown, "unknown key") {
			s.t.Fatalf("%s says %q about a good file, and %q about an unknown key", name, control, unknown)
		}
		for key := range s.configKeys {
			if complaint := with(key + `: "` + nonsense + `"`); !strings.Contains(complaint, "unknown key") {
				s.note("key %s is known to %s", key, name)
				s.noteIf(complaint != "", "key %s is checked by %s", key, name)
			}
		}
		for variable := range s.variables {
			s.noteIf(with("", variable+"="+nonsense) != "", "variable %s is read by %s", variable, name)
		}
		if name == "a node" {
			for _, line := range s.examples {
				line = strings.ReplaceAll(line, "n3", "n0")
				s.noteIf(with(line) == "", "example %s", line)
			}
		}
	}
	_, errs, _ := s.try(s.client, "ANODE_CONFIG=absent.yaml", "scan")
	s.noteIf(strings.Contains(errs, "absent.yaml"), "variable ANODE_CONFIG is read by a client")
}

func (s *survey) noteIf(condition bool, format string, args ...any) {
	if condition {
		s.note(format, args...)
	}
}

// commands runs the commands that the release has.
func (s *survey) commands() {
	for _, line := range []string{
		"version", "config keys", "config example", "config check anode.yaml", "doctor --interface lo",
		"put a 1", "put \xff \xff", "put brief 1 --ttl 1h", "get a \xff", "get nothing", "cas a 1 2", "cas a 0 2", "cas --absent b 1",
		"add a 1", "append b 2", "txn get\ta put\tc\t1 delete\tb", "txn check\ta\tabsent", "scan", "scan --reverse --limit 1", "count",
		"get a --transport tcp", "watch --follow --limit 1", "delete c", "dump all.dump", "restore --check all.dump",
		"restore --resume all.dump", "restore --shard 1 all.dump", "backup --config anode.yaml backup", "restore --check backup",
		"bench --keys 20 --clients 2 --warmup 0s --for 200ms", "status", "status --admin " + adminAddr(1), "health", "health --live",
		"commit tapir", "offload on --shard 1 --only ack", "offload on",
	} {
		s.invoke(line)
	}
}

// invoke notes the exit code and the JSON of a command, if the release has the command and its
// flags. A tab in a line is a space within an argument.
func (s *survey) invoke(line string) {
	args := strings.Split(line, " ")
	flags, ok := s.flags[args[0]]
	if args[0] == "config" {
		flags, ok = s.flags["config "+args[1]]
	}
	if !ok || slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--") && !slices.Contains(flags, a) }) {
		return
	}
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "\t", " ")
	}
	by := s.client
	if args[0] == "restore" && slices.Contains(args, "backup") {
		by = s.node // a backup has the feature level of the nodes, whichever client has taken it
	}
	var out, errs string
	var exit int
	s.await("anode "+line, func() error {
		out, errs, exit = s.try(by, append(args, "-o", "json")...)
		// These two fail during an election, which a busy machine can cause at any time.
		if exit != 0 && !s.lost && (args[0] == "status" || args[0] == "health") {
			return errors.New(errs)
		}
		return nil
	})
	name := strings.ReplaceAll(fmt.Sprintf("%+q", line), ".", "_")
	s.note("run %s: exit code %d", name, exit)
	if exit == 1 {
		s.t.Logf("%s %s: %.200s", by.anode, name, errs)
	}
	s.document(name, out)
}

// document notes the fields in lines of JSON, with their types. It leaves out the keys of maps.
func (s *survey) document(name, lines string) {
	var walk func(path string, v any)
	walk = func(path string, v any) {
		if v != nil {
			s.note("field %s: %s", path, strings.NewReplacer("map[string]interface {}", "object", "[]interface {}", "list").Replace(fmt.Sprintf("%T", v)))
		}
		switch v := v.(type) {
		case []any:
			for _, element := range v {
				walk(path+"[]", element)
			}
		case map[string]any:
			for key, value := range v {
				s.note("present %s.%s", path, key)
				if _, object := value.(map[string]any); object && s.maps[key] {
					value = map[string]any{}
				}
				walk(path+"."+key, value)
			}
		}
	}
	for line := range strings.Lines(lines) {
		var v any
		if json.Unmarshal([]byte(line), &v) == nil {
			walk(name, v)
		}
	}
}

// sendGarbage makes each port of each node reject a datagram, so that its counter appears.
func (s *survey) sendGarbage() {
	for i := range s.nodes {
		s.await("rejected frames are counted", func() error {
			for port := range 3 {
				conn, err := net.Dial("udp", fmt.Sprintf("127.0.0.1:%d", 7000+100*i+port))
				s.must(err)
				_, err = conn.Write([]byte("garbage"))
				s.must(err)
				conn.Close()
			}
			if _, _, answer, err := ask(i, http.MethodGet, "/metrics", ""); strings.Count(answer, `reason="short"`) < 3 {
				return fmt.Errorf("they are not: %v", err)
			}
			return nil
		})
	}
}

// routes notes the paths that the answer to an unknown one lists, with their methods and answers.
func (s *survey) routes() {
	_, _, answer, err := ask(0, http.MethodGet, "/unknown", "")
	s.must(err)
	_, list, _ := strings.Cut(answer, "there are")
	for _, path := range regexp.MustCompile(`/[a-z/]+`).FindAllString(list, -1) {
		_, header, _, err := ask(0, http.MethodOptions, path, "")
		s.must(err)
		for method := range strings.SplitSeq(header.Get("Allow"), ", ") {
			s.note("route %s %s", method, path)
			if method == http.MethodGet && !strings.HasPrefix(path, "/debug/") {
				s.request(method, path, "", http.StatusOK)
			}
		}
	}
	s.request(http.MethodPost, "/offload", `{"shard":1,"offloads":"all","off":false}`, http.StatusOK)
	if s.found["route POST /commit"] {
		s.request(http.MethodPost, "/commit", `{"commit":"tapir"}`, http.StatusOK)
	}
	s.request(http.MethodPost, "/recover", `{"shard":1,"accept_data_loss":true}`, http.StatusConflict)
}

// request retries a request until it gets a status code, and notes the fields of the answer.
func (s *survey) request(method, path, body string, want int) {
	s.t.Helper()
	s.await(method+" "+path+" "+body, func() error {
		code, _, answer, err := ask(0, method, path, body)
		if err != nil || code != want {
			return fmt.Errorf("status code %d, want %d: %v %s", code, want, err, answer)
		}
		s.document(fmt.Sprint(method, " ", path, " ", code), answer)
		return nil
	})
}

var (
	typeLine   = regexp.MustCompile(`(?m)^# TYPE (anode_\w+) (\w+)$`)
	seriesLine = regexp.MustCompile(`(?m)^(anode_\w+)(\{.*\})? (\S+)$`)
	labelValue = regexp.MustCompile(`="[^"]*"`)
)

// metrics notes the types and the series of metrics. Some metrics leave out the reasons that have
// not occurred, so a reason that has occurred is not required.
func (s *survey) metrics() {
	_, _, plain, err := ask(0, http.MethodGet, "/metrics", "")
	s.must(err)
	plain = strings.ReplaceAll(plain, s.dir, "") // each cluster has another one
	for _, m := range seriesLine.FindAllStringSubmatch(plain, -1) {
		s.note("metric %s has the labels %s", m[1], labelValue.ReplaceAllString(m[2], ""))
		if byChance := m[3] != "0" && (strings.Contains(m[2], "reason=") || strings.Contains(m[2], "cause=")); byChance {
			s.note("present series %s%s", m[1], m[2])
		} else {
			s.note("series %s%s", m[1], m[2])
		}
	}
	for _, m := range typeLine.FindAllStringSubmatch(plain, -1) {
		s.note("present metric %s", m[1])
		s.note("metric %s is a %s", m[1], m[2])
	}
}

// loss takes the disks of two nodes, and recovers one shard by the route and one by the command.
func (s *survey) loss() {
	s.stopAll(syscall.SIGKILL)
	s.loseMemory()
	for i := range s.nodes {
		if i > 0 {
			s.must(os.RemoveAll(s.dataDir(i)))
		}
		s.start(i, s.node)
	}
	s.awaitReplicas("the shards are lost", func(r replica, _ bool) bool { return r.Lost })
	s.lost = true
	s.request(http.MethodGet, "/readyz", "", http.StatusServiceUnavailable)
	s.request(http.MethodGet, "/status", "", http.StatusOK)
	if s.found["route GET /losses"] {
		s.await("the losses can be accepted", func() error {
			if _, _, answer, err := ask(0, http.MethodGet, "/losses", ""); strings.Count(answer, `"from"`) < 2 || strings.Contains(answer, "blocked") {
				return fmt.Errorf("%v %s", err, answer)
			}
			return nil
		})
	}
	s.invoke("health --admin " + adminAddr(0))
	s.invoke("recover")
	s.request(http.MethodPost, "/recover", `{"shard":1,"accept_data_loss":true}`, http.StatusOK)
	// A shard serves again only when the other one does, so the command that waits comes last.
	s.invoke("recover --shard 0 --accept-data-loss --wait " + patience.String())
}
