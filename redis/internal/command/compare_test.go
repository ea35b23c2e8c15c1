package command

import (
	"bufio"
	"flag"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

var transactions = flag.Int("transactions", 1500, "length of TestSameRepliesAsRedis")

// longNames begin alike. Some just fit into the key of a hash, or of a sorted set.
var longNames = []string{as(5000) + "1", as(5000) + "2", as(5000), as(4077), as(4073), as(1024), as(2000) + "b", "b" + as(9000)}

func as(n int) string { return strings.Repeat("a", n) }

// placeholders are the capital letters of testdata/forms.txt.
var placeholders = map[string]string{
	"K": "v1|v2|h1|h2|s1|s2|l1|l2|z1|z2||\x00k",
	"V": "v1|v2|v1|v2|v1|v2|K", "H": "h1|h2|h1|h2|h1|h2|K", "S": "s1|s2|s1|s2|s1|s2|K",
	"L": "l1|l2|l1|l2|l1|l2|K", "Z": "z1|z2|z1|z2|z1|z2|K",
	"M": "a|b|ab|1|2|10|-5||x\xffy|9223372036854775807|W|W|W",
	"W": strings.Join(longNames, "|"),
	"N": "0|1|2|3|5|9",
	"I": "N|N|N|N|-1|-1|-2|-3|-7|-100|100|01|9223372036854775807",
	"F": "N|N|N|N|N|-1|0.1|-2.5|1e3|inf|-inf",
	"B": "F|F|(1|(3|(0|-inf|+inf|(-inf|(inf|nan",
	"X": "-|+|-|+|[a|(a|[b|(b|[|(|[1|a|[" + longNames[0] + "|(" + longNames[1],
}

// unordered are the commands whose replies have no defined order.
var unordered = strings.Fields("keys hgetall hkeys hvals hrandfield hscan smembers spop srandmember sscan sunion sinter sdiff zrandmember")

func expand(r *rand.Rand, choices string) (args []string) {
	all := strings.Split(choices, "|")
	for word := range strings.SplitSeq(all[r.IntN(len(all))], ",") {
		if more, ok := placeholders[word]; ok {
			args = append(args, expand(r, more)...)
		} else if word != "_" {
			args = append(args, word)
		}
	}
	return args
}

// randomCommand fills in a form. Sometimes it leaves out the last argument, or adds one.
func randomCommand(r *rand.Rand, forms []string) string {
	for {
		var args []string
		for word := range strings.FieldsSeq(forms[r.IntN(len(forms))]) {
			args = append(args, expand(r, word)...)
		}
		switch n := r.IntN(30); {
		case n == 0 && !slices.Contains(unordered, args[0]) && len(args) > 1:
			args = args[:len(args)-1]
		case n == 1:
			args = append(args, "extra")
		}
		// The long double of other processors rounds differently.
		portable := runtime.GOARCH == "amd64" || !strings.HasSuffix(args[0], "float")
		cmd, line := Lookup([]byte(args[0])), strings.Join(args, " ")
		tooLongForLCS := len(line) > 1000 && slices.Contains(stringCommands, cmd)
		if cmd.Accepts(len(args)) && portable && !tooLongForLCS {
			return line
		}
	}
}

// reference is a connection to a real Redis.
type reference struct {
	h    *harness
	conn net.Conn
	in   *bufio.Reader
}

func startRedis(h *harness) *reference {
	if version, _ := exec.Command("redis-server", "--version").Output(); !strings.Contains(string(version), "v=7.0.") {
		if os.Getenv("CI") != "" {
			h.t.Fatalf("needs redis-server 7.0, found %q", version)
		}
		h.t.Skip("needs redis-server 7.0")
	}
	socket := filepath.Join(h.t.TempDir(), "s")
	server := exec.CommandContext(h.t.Context(), "redis-server", "--port", "0", "--unixsocket", socket, "--save", "")
	server.Env = append(os.Environ(), "LC_ALL=C")
	h.must(server.Start())
	h.t.Cleanup(func() { _ = server.Wait() }) // the context has killed it
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if conn, err := net.Dial("unix", socket); err == nil || time.Since(began) > time.Minute {
			h.must(err)
			h.t.Cleanup(func() { conn.Close() })
			return &reference{h, conn, bufio.NewReader(conn)}
		}
	}
}

// run runs commands inside MULTI, so that none blocks.
func (r *reference) run(lines ...string) (replies []string) {
	var w resp.Writer
	for _, line := range slices.Concat([]string{"multi"}, lines, []string{"exec"}) {
		w.Strings(strings.Split(line, " "))
	}
	_, err := r.conn.Write(w.Buf)
	r.h.must(err)
	for range len(lines) + 2 {
		if line, err := r.in.ReadString('\n'); err != nil || line[0] == '-' {
			r.h.t.Fatalf("%q: %s %v", lines, line, err)
		}
	}
	for range lines {
		replies = append(replies, r.read())
	}
	return replies
}

func (r *reference) read() string {
	reply, err := r.in.ReadString('\n')
	r.h.must(err)
	switch n, _ := strconv.Atoi(strings.TrimSpace(reply[1:])); {
	case reply[0] == '$' && n >= 0:
		b := make([]byte, n+2)
		_, err = io.ReadFull(r.in, b)
		r.h.must(err)
		reply += string(b)
	case reply[0] == '%':
		n *= 2
		fallthrough
	case reply[0] == '*', reply[0] == '~':
		for range n {
			reply += r.read()
		}
	}
	return reply
}

func canonical(line, reply string) string {
	if name, _, _ := strings.Cut(line, " "); slices.Contains(unordered, name) {
		return strings.Join(slices.Sorted(strings.Lines(reply)), "")
	}
	return reply
}

// Random transactions get the same bytes from Redis and from anode, in both protocol versions.
func TestSameRepliesAsRedis(t *testing.T) {
	h, r := start(t), rand.New(rand.NewPCG(1, 2))
	redis, cleaner := startRedis(h), newCleaner(h.Store)
	text, err := os.ReadFile("testdata/forms.txt")
	h.must(err)
	forms := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(l string) bool { return l[0] == '#' })
	for n := 1; n <= *transactions; n++ {
		lines := make([]string, 1+r.IntN(6))
		for i := range lines {
			lines[i] = randomCommand(r, forms)
		}
		got, want, same := h.run(lines...), redis.run(lines...), true
		for i := 0; i < len(lines) && same; i++ {
			if same = canonical(lines[i], got[i]) == canonical(lines[i], want[i]); !same {
				t.Errorf("%.200q: got %.300q, Redis says %.300q", lines[i], got[i], want[i])
			}
		}
		if n%100 == 0 || !same {
			h.must(cleaner.pass(t.Context()))
			h.wantNoOrphans()
			h.want("flushall", "OK")
			h.resp3, h.selected = !h.resp3, []encoding.DB{0, 1, 15}[n/100%3]
			redis.run("select " + strconv.Itoa(int(h.selected)))
			redis.run("flushall", map[bool]string{false: "hello 2", true: "hello 3"}[h.resp3])
		}
	}
}

// wantNoOrphans requires that there are as many element keys as the roots say.
func (h *harness) wantNoOrphans() {
	pairs, err := h.db.Scan(h.t.Context(), client.ScanOptions{Start: encoding.Keys})
	h.must(err)
	var owners, elements int64
	for _, pair := range pairs {
		if root, ok := encoding.DecodeRoot(pair.Value); ok {
			owners, elements = owners+1, elements+root.Count+h.countStubs(&root)
			if root.Type == encoding.SortedSet {
				elements += root.Count
			}
		}
	}
	h.wantStored(owners, elements)
}

func TestSameTableAsRedis(t *testing.T) {
	redis := startRedis(&harness{t: t})
	for _, cmd := range All() {
		if cmd.Positions == subcommandKey {
			continue // Redis describes each subcommand
		}
		_, entry, _ := strings.Cut(redis.run("command info " + cmd.Name)[0], cmd.Name+"\r\n")
		var numbers []int
		var flags Flags
		for word := range strings.FieldsSeq(entry) {
			flags |= map[string]Flags{"+write": Write, "+blocking": Blocking}[word]
			if n, err := strconv.Atoi(word[1:]); word[0] == ':' && err == nil && len(numbers) < 4 {
				numbers = append(numbers, n)
			}
		}
		if !slices.Equal(numbers, []int{cmd.Arity, cmd.First, cmd.Last, cmd.Step}) || flags != cmd.Flags&^Alone {
			t.Errorf("%+v: Redis has %v and flags %d", *cmd, numbers, flags)
		}
	}
}
