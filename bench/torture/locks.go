package torture

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/client"
)

// term is what one owner of a lock has done.
type term struct {
	Token client.Stamp `json:"token"`
	// First and Last are the sums of the first and the last guarded addition to a counter, or 0.
	// They order the owners without any clock. Stamp is that of the last one.
	First int64        `json:"first"`
	Last  int64        `json:"last"`
	Stamp client.Stamp `json:"stamp"`
	// Fenced means that a transaction has passed its guard, and was then kept from committing.
	Fenced bool `json:"fenced"`
}

// judgeTerms checks that tokens rise, and that no transaction of a former owner has committed.
func judgeTerms(terms []term) error {
	slices.SortFunc(terms, func(a, b term) int { return a.Token.Compare(b.Token) })
	var before term
	for _, t := range terms {
		switch {
		case t.Token.Compare(before.Token) == 0:
			return fmt.Errorf("two owners of the lock have the token %q", t.Token)
		case before.Stamp.Compare(t.Token) > 0:
			return fmt.Errorf("the owner of the lock with the token %v has committed at %v, after the grant of %v", before.Token, before.Stamp, t.Token)
		case t.First != 0 && t.First <= before.Last:
			return fmt.Errorf("the owner of the lock with the token %v has counted to %d, and one with a lower token to %d", t.Token, t.First, before.Last)
		}
		t.Last = max(t.Last, before.Last)
		before = t
	}
	return nil
}
