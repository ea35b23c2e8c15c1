package main_test

import (
	"regexp"
	"testing"
)

func TestWatch(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	stamps := regexp.MustCompile(`[0-9a-f]{16}-[-0-9a-fx.]+`)
	// watch returns the first stamp of the output.
	watch := func(want string, args ...string) string {
		t.Helper()
		got := s.do("", append([]string{"watch", "w/"}, args...)...)
		if got.exit != 0 || stamps.ReplaceAllString(got.out, "S") != want {
			t.Fatalf("%q: %+v, want %q", args, got, want)
		}
		return stamps.FindString(got.out)
	}
	s.want(0, "", "", "put", "w/a", "1")
	stamp := watch("reset\nstored\tw/a\t1\ncommit\tS\n", "--follow", "--limit", "1")
	s.want(0, "", "", "txn", "delete w/a", "put w/b 2", "put other 3")
	s.want(0, "", "", "put", "w/c", "")
	stamp = watch("deleted\tw/a\nstored\tw/b\ncommit\tS\n", "--after", stamp, "--keys-only", "--limit", "1")
	watch(`{"stamp":"S","changes":[{"key":"w/c","result":"stored","value":""}]}`+"\n", "--after", stamp, "--limit", "1", "-o", "json")
	watch("reset\ncommit\tS\n", "--exact", "--follow", "--limit", "1")
	s.want(1, "", "--exact needs a key", "watch", "--exact")
	s.want(1, "", "Hint: changes are missing", "watch", "--after", stamp+"7")
	s.want(1, "", "it must be a stamp", "watch", "--after", "yesterday")
}
