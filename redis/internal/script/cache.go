package script

import (
	"bytes"
	"container/list"
	"sync"
)

// A cache holds at most maxCached scripts, which take at most maxCachedBytes.
const (
	maxCached      = 2000
	maxCachedBytes = 8 << 20
)

// Cache holds compiled scripts, and drops those that were not used for longest. The zero value is
// empty. It is safe for concurrent use.
type Cache struct {
	mu     sync.Mutex
	bySHA  map[string]*list.Element
	recent list.List // of *Script, the latest first
	bytes  int
}

// Load returns the script with a source, and compiles it if necessary. The text of an error is the
// reply for the client.
func (c *Cache) Load(source []byte) (*Script, error) {
	sha := digest(source)
	if s := c.Find([]byte(sha)); s != nil {
		return s, nil
	}
	s, err := newScript(sha, string(source))
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySHA == nil {
		c.bySHA = map[string]*list.Element{}
	}
	if c.bySHA[sha] == nil {
		c.bySHA[sha] = c.recent.PushFront(s)
		c.bytes += s.Bytes
	}
	for len(c.bySHA) > maxCached || c.bytes > maxCachedBytes {
		old := c.recent.Remove(c.recent.Back()).(*Script)
		delete(c.bySHA, old.SHA)
		c.bytes -= old.Bytes
	}
	return s, nil
}

// Find returns the script with a SHA-1 in either case, or nil.
func (c *Cache) Find(sha []byte) *Script {
	sha = bytes.ToLower(sha)
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.bySHA[string(sha)]
	if e == nil {
		return nil
	}
	c.recent.MoveToFront(e)
	return e.Value.(*Script)
}

// Len returns the number of scripts.
func (c *Cache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.bySHA)
}

// Flush drops all scripts.
func (c *Cache) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bySHA, c.bytes = nil, 0
	c.recent.Init()
}
