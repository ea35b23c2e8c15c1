package torture

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/client"
)

func TestTermsMustNotOverlap(t *testing.T) {
	at := func(n int) client.Stamp {
		s, _ := client.ParseStamp(fmt.Sprintf("%016x-00000000-00000001-0", n))
		return s
	}
	first, idle := term{Token: at(10), First: 1, Last: 5, Stamp: at(19)}, term{Token: at(20)}
	for next, ok := range map[term]bool{
		{Token: at(30), First: 6, Last: 6, Stamp: at(31)}: true,
		{Token: at(30), First: 4, Last: 6, Stamp: at(31)}: false,
		{Token: at(5), First: 6, Last: 6, Stamp: at(6)}:   false,
		{Token: at(15)}: false,
		{Token: at(20)}: false,
	} {
		if err := judgeTerms([]term{next, idle, first}); (err == nil) != ok {
			t.Errorf("%+v: %v", next, err)
		}
	}
}
