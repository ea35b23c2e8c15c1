package command

import (
	"fmt"
	"strings"
	"testing"
)

// The keys that expire come last, so only a whole pass finds them.
func TestACensusReadsALargeDatabaseInParts(t *testing.T) {
	h := start(t)
	const keyBytes = 256 << 10
	const lasting, expiring = surveyBytes/keyBytes + 2, 3
	for i := range lasting + expiring {
		line := fmt.Sprintf("setrange k%02d %d v", i, keyBytes)
		if i >= lasting {
			line = fmt.Sprintf("set k%02d v ex 100000", i)
		}
		h.run(line)
	}
	var census Census
	for _, want := range []int64{0, expiring, expiring} {
		got, err := census.Take(t.Context(), h.Store)
		h.must(err)
		if d := got.Databases[0]; d.Keys != lasting+expiring || d.Expiring != want || !d.Estimated || want == 0 && got.Pause == 0 {
			t.Fatalf("%+v and a pause of %v, want %d expiring keys", d, got.Pause, want)
		}
	}
}

func TestSameEncodingsAsRedis(t *testing.T) {
	h := start(t)
	redis := startRedis(h)
	numbers := func(n int, format string) (args string) {
		for i := range n {
			args += fmt.Sprintf(format, i)
		}
		return args
	}
	long := strings.Repeat("a", listpackBytes)
	for _, line := range []string{
		"set k v", "set k -12", "set k 012", "set k " + long[:44], "set k " + long[:45], "rpush k a", "del k",
		"hset k a " + long, "hset k a a" + long, "hset k" + numbers(512, " %d v"), "hset k" + numbers(513, " %d v"),
		"sadd k 1 a", "sadd k" + numbers(512, " %d"), "sadd k" + numbers(513, " %d"),
		"zadd k 1 a" + long, "zadd k" + numbers(128, " 1 %d"), "zadd k" + numbers(129, " 1 %d"),
	} {
		lines := []string{"del k", line, "object encoding k", "object freq k", "object idletime k"}
		if got, want := h.run(lines...), redis.run(lines...); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%.60s: got %q, Redis says %q", line, got, want)
		}
	}
}
