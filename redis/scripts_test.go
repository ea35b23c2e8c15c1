package redis

import (
	"fmt"
	"strings"
	"testing"
)

func TestAScriptIsKnownAtEveryServer(t *testing.T) {
	s := start(t, Config{})
	a := s.dial()
	loaded := a.ask("SCRIPT LOAD " + lua("return 1"))
	b := s.another().dial()
	s.await("the other server", s.fleet.HasPeers)
	b.do("EVALSHA "+strings.ToUpper(loaded)+" 0", "1")
	source := lua("return redis.sha1hex(ARGV[1])")
	evaluated := a.ask("EVAL " + source + " 0 " + source)
	b.do("SCRIPT EXISTS "+evaluated+" "+strings.Repeat("0", 40), "[1 0]")
	a.do("SCRIPT FLUSH", "OK")
	b.do("EVALSHA "+loaded+" 0", "NOSCRIPT ...")

	var shas []string // of more scripts than the cluster keeps
	for i := range 17 {
		shas = append(shas, a.ask(fmt.Sprint("SCRIPT LOAD ", strings.Repeat("-", 250<<10), i)))
	}
	b.do("SCRIPT EXISTS "+shas[0]+" "+shas[16], "[0 1]")
}
