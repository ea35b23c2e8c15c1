package main

import (
	"context"
	"slices"
	"testing"
)

// numbered is a connection that knows whether it is open.
type numbered struct {
	n      int
	closed bool
}

func (c *numbered) Close() error { c.closed = true; return nil }

// Clients take shared connections in turn, and close only their own.
func TestPool(t *testing.T) {
	for size, want := range map[int][]int{0: {0, 1, 2, 3, 4}, 1: {0, 0, 0, 0, 0}, 2: {0, 1, 0, 1, 0}} {
		p, dialed := pool[*numbered]{size: size}, []*numbered{}
		var got []int
		for range want {
			conn, own, err := p.take(t.Context(), func(context.Context) (*numbered, error) {
				dialed = append(dialed, &numbered{n: len(dialed)})
				return dialed[len(dialed)-1], nil
			})
			if _ = (client{own: own}).Close(); err != nil || conn.closed != (size == 0) {
				t.Errorf("size %d: %+v, %v", size, conn, err)
			}
			got = append(got, conn.n)
		}
		p.close()
		if !slices.Equal(got, want) || slices.ContainsFunc(dialed, func(c *numbered) bool { return !c.closed }) {
			t.Errorf("size %d: clients took %v, want %v, or a connection is open", size, got, want)
		}
	}
}
