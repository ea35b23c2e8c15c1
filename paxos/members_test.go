package paxos

import (
	"regexp"
	"slices"
	"testing"
)

func TestOnlyMembersComputeQuorums(t *testing.T) {
	reserved := regexp.MustCompile(`\.Replicas$|^(m|.*members)\.[nf]$|^wire\.(Majority|MaxFailures|QuorumOp|FastFollowers|MergeQuorum)$|^ir\.Merge$`)
	inMembers := 0
	for at, s := range selectors(t) {
		switch {
		case !reserved.MatchString(s):
		case at.Filename == "members.go":
			inMembers++
		default:
			t.Errorf("%v: %s belongs into a method of members", at, s)
		}
	}
	if inMembers == 0 {
		t.Error("the pattern does not even match members.go")
	}
}

func TestQuorumsOfFive(t *testing.T) {
	m, err := newMembers(&Config{Self: 1, Replicas: 5})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		set                           []ReplicaID
		majority, withSelf, allOthers bool
	}{
		{[]ReplicaID{0, 1}, false, false, false},
		{[]ReplicaID{0, 4}, false, true, false},
		{[]ReplicaID{0, 4, 5}, false, true, false},
		{[]ReplicaID{0, 1, 2, 4}, true, true, false},
		{[]ReplicaID{0, 2, 3, 4}, true, true, true},
	} {
		in := func(r ReplicaID) bool { return slices.Contains(c.set, r) }
		if a, b, all := m.majority(in), m.majorityWithSelf(in), m.allOthers(in); a != c.majority || b != c.withSelf || all != c.allOthers {
			t.Errorf("%v: majority %v, with self %v, all others %v", c.set, a, b, all)
		}
	}
	held := []Op{3, 99, 7, 8, 7}
	if op := m.quorumOp(2, func(r ReplicaID) Op { return held[r] }); op != 7 {
		t.Errorf("a majority holds op %d", op)
	}
	if best := m.bestFollowers(func(a, b ReplicaID) bool { return held[a] > held[b] }); !slices.Equal(best, []ReplicaID{3, 2}) {
		t.Errorf("the best followers are %v", best)
	}
	if v := m.nextLedBy(8, func(r ReplicaID) bool { return r == m.self }); v != 11 || !m.leads(v) {
		t.Errorf("the next view of replica 1 is %d", v)
	}
}
