package useradmin

import (
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
)

// turnStore lets a command take one step each time that it is given a turn.
type turnStore struct {
	table *perm.Table
	turn  chan struct{}
	// waits is true when the command asks for its next turn, and false when it has ended.
	waits chan bool
}

func (s turnStore) await() {
	s.waits <- true
	<-s.turn
}

func (s turnStore) Read() (perm.Table, error) {
	s.await()
	return *s.table, nil
}

func (s turnStore) Write(records ...perm.Record) error {
	for _, r := range records { // they arrive one by one
		s.await()
		*s.table = s.table.Merge(r)
	}
	return nil
}

type command func(*User, Store) error

func issuing(plan func(*User) (perm.Record, error)) command {
	return func(u *User, s Store) error {
		r, err := plan(u)
		if err != nil {
			return err
		}
		return u.Issue(s, r)
	}
}

func commands(n byte) map[string]command {
	own := writes(fmt.Sprint(n))
	return map[string]command{
		"add":    issuing(func(u *User) (perm.Record, error) { return u.Add(credential(n), own) }),
		"rotate": issuing(func(u *User) (perm.Record, error) { return u.Rotate(credential(n)) }),
		"set":    func(u *User, s Store) error { _, err := u.SetAll(s, own); return err },
		"revoke": func(u *User, s Store) error { _, err := u.RevokeAll(s); return err },
	}
}

// interleave runs two commands. Each bit of order says whose step is next. It returns the valid
// credentials with their permissions, and which commands have succeeded.
func interleave(table perm.Table, pair [2]command, order uint) (outcome string, ok [2]bool) {
	var stores [2]turnStore
	var running [2]bool
	for i, c := range pair {
		s := turnStore{&table, make(chan struct{}), make(chan bool)}
		go func() {
			read, _ := s.Read()
			ok[i] = c(Find(read, "app"), s) == nil
			s.waits <- false
		}()
		stores[i], running[i] = s, <-s.waits
	}
	for ; running[0] || running[1]; order >>= 1 {
		i := order & 1
		if !running[i] {
			i = 1 - i
		}
		stores[i].turn <- struct{}{}
		running[i] = <-stores[i].waits
	}
	valid := map[wire.CredentialID][]string{}
	for _, r := range Find(table, "app").Valid() {
		valid[r.ID] = r.Write
	}
	return fmt.Sprint(valid), ok
}

// Whatever the order of their steps, two commands have the outcome of one after the other. A
// command that has failed has none.
func TestCommandsAboutOneUserAreAtomic(t *testing.T) {
	two := perm.Table{}
	for n := range byte(2) {
		r, err := Find(two, "app").issue(credential(n+1), writes("old"))
		if err != nil {
			t.Fatal(err)
		}
		two = two.Merge(r)
	}
	nothing := func(*User, Store) error { return errors.New("left out") }
	for _, table := range []perm.Table{{}, two} {
		for first, a := range commands(10) {
			for second, b := range commands(20) {
				serial := map[string]bool{}
				for _, pair := range [][2]command{{a, b}, {a, nothing}, {nothing, b}, {nothing, nothing}} {
					serial[fmt.Sprint(interleave(table, pair, 0))] = true
					serial[fmt.Sprint(interleave(table, pair, ^uint(0)))] = true
				}
				// A revocation cannot tell a credential that is added during it from a rotated one.
				if first+second == "addrevoke" || first+second == "revokeadd" {
					serial[fmt.Sprint("map[]", [2]bool{true, true})] = true
				}
				for order := range uint(1 << 8) {
					if got := fmt.Sprint(interleave(table, [2]command{a, b}, order)); !serial[got] {
						t.Fatalf("%s and %s with %d credentials, in the order %08b: %s, want one of %v", first, second, table.Len(), order, got, serial)
					}
				}
			}
		}
	}
}
