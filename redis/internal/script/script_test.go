package script

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/redis/internal/resp"
	lua "github.com/yuin/gopher-lua"
)

var errCluster = errors.New("the cluster is gone")

func testCall() Call {
	return Call{
		Keys: [][]byte{[]byte("key")}, Args: [][]byte{[]byte("10")},
		Log: slog.New(slog.DiscardHandler), Limits: Limits{Time: time.Minute, HeapBytes: 1 << 30},
		Command: func(args [][]byte, w *resp.Writer) error {
			switch string(args[0]) {
			case "fail":
				return errCluster
			case "panic":
				panic("a bug")
			}
			w.Int(1)
			return nil
		},
	}
}

func evaluate(ctx context.Context, source string, call Call) (string, error) {
	s, err := new(Cache).Load([]byte(source))
	if err != nil {
		return "", err
	}
	var w resp.Writer
	err = s.Run(ctx, call, &w)
	return string(w.Buf), err
}

func expectReply(t *testing.T, source, want string) {
	t.Helper()
	if got, err := evaluate(t.Context(), source, testCall()); err != nil || !strings.Contains(got, want) {
		t.Errorf("%s: %q, %v; want %q", source, got, err, want)
	}
}

func expectStop(t *testing.T, source, want string) {
	t.Helper()
	if got, err := evaluate(t.Context(), source, testCall()); !errors.Is(err, ErrLimit) || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %.100q, %v; want %q", source, got, err, want)
	}
}

func TestEmptiedArrayShrinks(t *testing.T) {
	for _, order := range [][]int{{4, 3, 2, 1}, {1, 2, 3, 4}, {3, 1, 4, 2}} {
		table := new(lua.LTable)
		for i := 1; i <= 4; i++ {
			rawSet(table, lua.LNumber(i), lua.LTrue)
		}
		for _, i := range order {
			rawSet(table, lua.LNumber(i), lua.LNil)
		}
		if n := reflect.ValueOf(table).Elem().FieldByName("array").Len(); n != 0 {
			t.Errorf("after the removal of %v, # walks over %d nils", order, n)
		}
	}
}

func TestPairsVisitsAllKeysWhileItRemovesThem(t *testing.T) {
	for removal, left := range map[string]string{
		"t[k] = nil":                               "0",
		"if k ~= 1 then t[k] = nil end":            "1",
		"if k == 3 then table.remove(t) end":       "2",
		"if k == 3 then t[2], t[3] = nil, nil end": "1",
	} {
		expectReply(t, `local t, n = {1, 2, 3, a = 1, b = 2, [9] = 9}, 0
			for k in pairs(t) do n = n + 1; `+removal+` end
			return n .. " visited, # is " .. #t`, "6 visited, # is "+left)
	}
}

func TestSparseKeysCostWhatTheirEntriesCost(t *testing.T) {
	for _, source := range []string{
		"t[n] = 1", "t = {[n] = 1}", "rawset(t, n, 1)", "table.insert(t, n, 1)", "setmetatable({}, {__newindex = t})[n] = 1",
		"t = cmsgpack.unpack(cmsgpack.pack({[n] = 1}))", "t[n - 1], t[n] = nil, 1",
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		expectReply(t, "local t, n = {}, 4000000 "+source+" return t[n]", ":1")
		if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > 8<<20 {
			t.Errorf("%s takes %d bytes", source, after.TotalAlloc-before.TotalAlloc)
		}
	}
}

// A table with integer keys behaves like one with the same keys as strings.
func TestRandomChangesOfATable(t *testing.T) {
	expectReply(t, `for round = 1, 100 do
		local t, m = {1, nil, nil, 4, [7] = 7, [3] = 3, [5] = 5}, {k1 = 1, k3 = 3, k4 = 4, k5 = 5, k7 = 7}
		for step = 1, 40 do
			local k, op, n = math.random(12), math.random(7), #t
			assert(t[n + 1] == nil and (n == 0 or t[n]), 'border')
			if op <= 2 then t[k], m['k' .. k] = step, step
			elseif op <= 4 then t[k], m['k' .. k] = nil, nil
			elseif op == 5 then
				table.insert(t, k, step)
				for i = n, k, -1 do m['k' .. i + 1] = m['k' .. i] end
				m['k' .. k] = step
			elseif op == 6 and k <= n then
				assert(table.remove(t, k) == m['k' .. k], 'remove')
				for i = k, n do m['k' .. i] = m['k' .. i + 1] end
			end
			local left = 0
			for name, v in pairs(m) do left = left + 1 assert(t[tonumber(name:sub(2))] == v, 'get') end
			for i, v in pairs(t) do
				left = left - 1
				assert(m['k' .. i] == v, 'pairs')
				if op == 7 and i % 3 == 0 then t[i], m['k' .. i] = nil, nil else t[i] = v end
			end
			assert(left == 0, 'count')
		end
	end return 'same'`, "same")
}

func TestSandbox(t *testing.T) {
	for name := range strings.FieldsSeq("load getfenv setfenv collectgarbage") {
		expectStop(t, "return "+name, "nonexistent global variable")
		expectStop(t, "return loadstring('return "+name+"')()", "nonexistent global variable")
	}
	for name := range strings.FieldsSeq("os io debug package require module dofile loadfile print newproxy _printregs channel") {
		expectReply(t, "return "+name, "nonexistent global variable")
		expectReply(t, "return loadstring('return "+name+"')()", "nonexistent global variable")
	}
	for table := range strings.FieldsSeq("_G redis string table math bit cjson cmsgpack struct getmetatable('') getmetatable(_G)") {
		for _, change := range []string{"%s.type = 1", "rawset(%s, 'x', 1)", "setmetatable(%s, {})", "table.insert(%s, 1)", "%s[9] = 1"} {
			expectReply(t, fmt.Sprintf(change, table), "readonly table")
		}
	}
	for value := range strings.FieldsSeq("1 '' true type cjson.null") {
		expectReply(t, "setmetatable("+value+", {})", "table expected")
	}
	expectReply(t, "return type(string.__index)", "nil")
}

func TestRawReadsSeeTheLibraries(t *testing.T) {
	for _, truth := range []string{
		"rawget(_G, 'cjson') == cjson", "rawget(_G, 'os') == nil", "rawget(_G, 'KEYS') == KEYS", "rawget(redis, 'call') == redis.call",
		"rawget(_G, '_G') == _G", "next(bit) ~= nil", "select(2, pairs(math)) == math", "select('#', next({})) == 1",
	} {
		expectReply(t, "return "+truth, ":1")
	}
	expectReply(t, "local s = '' for k, v in pairs(struct) do s = s .. (v == struct[k] and k) end return #s", ":14")
	expectReply(t, "return server == redis and server.call == redis.call", ":1")
	expectReply(t, "for k in pairs(_G) do assert(k:match('^[%w_]+$')) end return 1", ":1")
	expectReply(t, `for _, t in pairs(_G) do
		if type(t) == 'table' and t ~= KEYS and t ~= ARGV then
			assert(not pcall(rawset, t, 'x', 1))
			for _, v in pairs(t) do assert(t == _G or type(v) ~= 'table') end
		end
	end return 1`, ":1")
}

func TestNothingIsLeftForTheNextScript(t *testing.T) {
	for range 10 { // the pool may drop interpreters
		expectReply(t, "redis.setresp(3) cjson.encode_max_depth(1) KEYS[2] = 1\nerror('x')", "on @user_script:2.")
		expectReply(t, "return {false, cjson.encode({{}}), #KEYS}", "$-1\r\n$4\r\n[{}]\r\n:1\r\n")
	}
}

func TestLimits(t *testing.T) {
	const large = "local s = ('x'):rep(2^23) "
	for reason, sources := range map[string][]string{
		"ran for": {
			"while true do end",
			"while true do pcall(function() while true do end end) end",
			"local function f() return f() end return xpcall(f, f)",
			"return ('a'):rep(100):find(('a*'):rep(50) .. 'b')",
			large + "local t = {} for i = 1, 1e4 do t[i] = s end table.sort(t)",
		},
		"a string": {
			"local s = 'x' while true do s = s .. s end",
			"return pcall(string.rep, 'x', 1e12)",
			large + "return table.concat({s, s, s})",
			large + "return ('xxx'):gsub('x', s)",
			large + "return ('%s%s%s'):format(s, s, s)",
			large + "return cmsgpack.pack(s, s, s)",
			large + "return struct.pack('sss', s, s, s)",
			large + "return redis.call('get', s, s, s)",
		},
		"its reply": {large + "return {s, s, s, s, s, s, s, s, s}"},
		"memory":    {"local t = {} for i = 1, 1e6 do t[i] = {} t[i].x = i end"},
	} {
		call := testCall()
		switch reason {
		case "ran for":
			call.Limits.Time = 20 * time.Millisecond
		case "memory":
			runtime.GC()
			call.Limits.HeapBytes = 8 << 20
		}
		for _, source := range sources {
			if got, err := evaluate(t.Context(), source, call); !errors.Is(err, ErrLimit) || !strings.Contains(err.Error(), reason) || got != "" {
				t.Errorf("%s: %.100q, %v", source, got, err)
			}
		}
	}
}

func TestRecursionIsBounded(t *testing.T) {
	expectReply(t, "local t = {} t[1] = t return t", "stack limit")
	expectStop(t, "local function f() return select(2, pcall(f)) end return f()", "stack overflow")
	expectStop(t, "local function f() ('a'):gsub('a', f) end f()", "overflow")
	expectStop(t, "return cmsgpack.unpack(('\\145'):rep(1e6))", "too deeply")
	expectStop(t, "return ('a'):find(('b?'):rep(1e6))", "too complex")
	expectStop(t, "return select(2, loadstring('return ' .. ('not '):rep(5e3) .. 1))", "syntax levels")
	expectStop(t, "return select(2, loadstring((' '):rep(1e6)))", "more than 256 KiB")
	expectStop(t, "return ('a'):rep(1e6):byte(1, -1)", "overflow")
}

// A transaction must not commit after one of its commands has failed half-way.
func TestScriptCannotCatchAFailedTransaction(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := evaluate(ctx, "while true do end", testCall()); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	for name, want := range map[string]error{"fail": errCluster, "panic": errCommandPanicked} {
		if got, err := evaluate(t.Context(), "pcall(redis.pcall, '"+name+"') return redis.call('get')", testCall()); err != want || got != "" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestCacheKeepsScriptsInUse(t *testing.T) {
	for padding, limit := range map[int]int{0: maxCached, maxSourceBytes - 2000: maxCachedBytes/maxSourceBytes + 1} {
		var c Cache
		used, _ := c.Load([]byte("return"))
		for i := range limit + 3 {
			if _, err := c.Load(fmt.Appendf(nil, "return %d%*s", i, padding, "")); err != nil || c.Find([]byte(used.SHA)) != used {
				t.Fatal(i, err)
			}
		}
		if c.Len() != limit {
			t.Errorf("%d scripts, want %d", c.Len(), limit)
		}
	}
}

func TestCompiledSizeIsCounted(t *testing.T) {
	s, err := newScript("", strings.Repeat("f = function() end ", 100))
	if err != nil {
		t.Fatal(err)
	}
	if p := s.proto.FunctionPrototypes[0]; s.Bytes < 100<<10 || cap(p.Code)+cap(p.DbgSourcePositions)+cap(p.DbgCalls) > 16 {
		t.Errorf("%d bytes, room for %d instructions", s.Bytes, cap(p.Code))
	}
}

func BenchmarkRateLimiter(b *testing.B) {
	s, _ := new(Cache).Load([]byte(`local n = redis.call('incr', KEYS[1])
		if n == 1 then redis.call('expire', KEYS[1], 60) end
		return n <= tonumber(ARGV[1])`))
	call, w := testCall(), resp.Writer{}
	for b.Loop() {
		w.Buf = w.Buf[:0]
		if err := s.Run(b.Context(), call, &w); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkNewVM(b *testing.B) {
	for b.Loop() {
		newVM()
	}
}
