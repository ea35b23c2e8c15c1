// Package serial has a map for keys that are serial numbers.
package serial

import (
	"maps"
	"slices"
)

const cells = 256

// Table maps numbers to pointers that are not nil. It needs no hashing while its numbers lie close
// together, as those of calls under way do. The zero value is empty.
type Table[T any] struct {
	cells [cells]cell[T]
	// others has the entries whose cells were taken.
	others map[uint64]*T
	len    int
}

type cell[T any] struct {
	number uint64
	value  *T
}

func (c *cell[T]) has(number uint64) bool { return c.value != nil && c.number == number }

// Add adds a number that is not in the table.
func (t *Table[T]) Add(number uint64, value *T) {
	t.len++
	if c := &t.cells[number%cells]; c.value == nil {
		*c = cell[T]{number, value}
		return
	}
	if t.others == nil {
		t.others = map[uint64]*T{}
	}
	t.others[number] = value
}

// Get returns the value of a number, or nil.
func (t *Table[T]) Get(number uint64) *T {
	if c := &t.cells[number%cells]; c.has(number) {
		return c.value
	}
	return t.others[number]
}

// Take removes a number, and returns its value, or nil.
func (t *Table[T]) Take(number uint64) *T {
	value := t.Get(number)
	if value == nil {
		return nil
	}
	t.len--
	if c := &t.cells[number%cells]; c.has(number) {
		c.value = nil
	} else {
		delete(t.others, number)
	}
	return value
}

// Len returns the number of entries.
func (t *Table[T]) Len() int { return t.len }

// Numbers returns all numbers in ascending order.
func (t *Table[T]) Numbers() []uint64 {
	numbers := slices.Collect(maps.Keys(t.others))
	for _, c := range &t.cells {
		if c.value != nil {
			numbers = append(numbers, c.number)
		}
	}
	slices.Sort(numbers)
	return numbers
}
