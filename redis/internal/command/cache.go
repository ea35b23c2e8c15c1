package command

import (
	"bytes"
	"sync"
)

// entryBytes is the memory of an entry of a cache, without its key and value.
const entryBytes = 96

// cache keeps the values that were set last. It is safe for concurrent use.
type cache struct {
	mu sync.Mutex
	// When young has taken half of the limit, it replaces old.
	young, old                  map[string][]byte
	youngBytes, limit, maxValue int
}

// newCache returns a cache that takes about limit bytes at most, and no value above maxValue.
func newCache(limit, maxValue int) cache {
	return cache{young: map[string][]byte{}, limit: limit, maxValue: maxValue}
}

// get returns the value of a key, or nil.
func (c *cache) get(key string) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value, ok := c.young[key]; ok {
		return value
	}
	return c.old[key]
}

// set records the value of a key, or with nil removes it.
func (c *cache) set(key string, value []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, ok := c.young[key]
	if ok {
		if value != nil && bytes.Equal(before, value) {
			return
		}
		c.youngBytes -= entryBytes + len(key) + len(before)
	}
	if value == nil || len(value) > c.maxValue {
		delete(c.young, key)
		delete(c.old, key)
		return
	}
	c.young[key] = bytes.Clone(value) // it may be a part of a large buffer
	if c.youngBytes += entryBytes + len(key) + len(value); c.youngBytes > c.limit/2 {
		c.old, c.young, c.youngBytes = c.young, map[string][]byte{}, 0
	}
}
