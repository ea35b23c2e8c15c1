package lockkeys

import "testing"

func TestOnlyTheRenewedKeysOfALockAreLeftOut(t *testing.T) {
	const prefix = "a/{e8b7be43}/"
	place := Place(Prefix("a"), 7)
	start, end, ok := Renewed(place)
	if place != prefix+"place/0000000000000000007" || !ok {
		t.Fatalf("%q is no place", place)
	}
	for key, want := range map[string]bool{
		Place(prefix, 1): true, Room(prefix, 1<<62): true, prefix + "owner": false, prefix + "length": false, prefix + "last": false, prefix + "s": false,
	} {
		if got := start <= key && key < end; got != want {
			t.Errorf("%q is left out: %v", key, got)
		}
	}
	for _, key := range []string{"", "b" + place[1:], place + "0", place[1:], place[len(prefix):]} {
		if _, _, ok := Renewed(key); ok {
			t.Errorf("%q is taken for a place", key)
		}
	}
}
