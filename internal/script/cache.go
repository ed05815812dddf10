package script

import (
	"container/list"
	"sync"
)

// cache holds compiled scripts by their digest, up to a number of bytes.
type cache struct {
	mu      sync.Mutex
	limit   func() int
	changed func(bytes int)
	bytes   int                      // guarded by mu, like all below
	scripts map[string]*list.Element // of *Script
	recent  *list.List               // the last used first
}

func newCache(limit func() int, changed func(bytes int)) *cache {
	return &cache{limit: limit, changed: changed, scripts: map[string]*list.Element{}, recent: list.New()}
}

func (c *cache) get(digest string) *Script {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.scripts[digest]
	if element == nil {
		return nil
	}
	c.recent.MoveToFront(element)
	return element.Value.(*Script)
}

// put adds a script and drops others to make room. The newest script always stays.
func (c *cache) put(s *Script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.scripts[s.digest] != nil {
		return
	}
	c.scripts[s.digest] = c.recent.PushFront(s)
	before := c.bytes
	c.bytes += s.bytes
	for c.bytes > c.limit() && c.recent.Len() > 1 {
		oldest := c.recent.Remove(c.recent.Back()).(*Script)
		delete(c.scripts, oldest.digest)
		c.bytes -= oldest.bytes
	}
	c.changed(c.bytes - before)
}

func (c *cache) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.scripts)
	c.recent.Init()
	c.changed(-c.bytes)
	c.bytes = 0
}
