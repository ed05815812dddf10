package search

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file lets indexes that are built at the same time, as after a restart, share one pass over a
// table. Otherwise each index would visit the keys of all the others.
//
// A sweep moves through the table in a circle. A scan joins it at its current position, and is
// complete after one full turn, so it sees every key that exists throughout. Whichever scan runs out
// of keys advances the sweep, and queues each key for the scans whose prefixes it matches. A scan
// that does not collect its keys is left behind, and later continues with a sweep of its own.

const (
	// scanEnd is the upper bound of store.Table.Scan cursors.
	scanEnd = 1 << 48
	// maxQueuedBytes is the size of the queued keys at which a scan is left behind.
	maxQueuedBytes = 64 << 10
	// queuedKeyBytes is the memory used by a queued key in addition to its bytes.
	queuedKeyBytes = 32
	// maxSweepPrefix is the length to which a sweep truncates prefixes.
	maxSweepPrefix = 63
)

// sweeps holds the shared sweep of each database in each table. It is safe for concurrent use.
type sweeps struct {
	mu  sync.Mutex // acquired before sweep.mu
	all map[sweepID]*sweep
}

type sweepID struct {
	table    *store.Table
	database int
}

// A sweep is a position in a table, together with the scans that move with it.
type sweep struct {
	sweepID
	mu       sync.Mutex // acquired before the table's stripes; guards all fields of the members too
	cursor   uint64
	members  []*scan
	byPrefix map[string][]*scan
	lengths  uint64 // bit n is set if a prefix of n bytes has been added
}

// A scan lists the keys of one kind that begin with certain prefixes, and possibly some other keys.
// Its methods must not be called concurrently.
type scan struct {
	sweep    *sweep
	kind     uint8
	prefixes []string

	cursor      uint64 // where to continue after being left behind
	distance    uint64 // how far the scan has come; it is complete at scanEnd
	isMember    bool
	queue       []string // stored keys
	queuedBytes int
}

// start begins a scan. The caller must stop it.
func (s *sweeps) start(id sweepID, kind uint8, prefixes []string) *scan {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[sweepID]*sweep{}
	}
	if s.all[id] == nil {
		s.all[id] = &sweep{sweepID: id}
	}
	c := &scan{sweep: s.all[id], kind: kind}
	for _, prefix := range prefixes {
		c.prefixes = append(c.prefixes, prefix[:min(len(prefix), maxSweepPrefix)])
	}
	c.sweep.mu.Lock()
	defer c.sweep.mu.Unlock()
	c.sweep.add(c)
	return c
}

// stop ends the scan. c may be nil.
func (c *scan) stop() {
	if c == nil {
		return
	}
	c.sweep.mu.Lock()
	defer c.sweep.mu.Unlock()
	c.sweep.remove(c)
}

// next returns up to keysPerStep stored keys. If no further keys are queued, it also updates
// progress, the fraction of the table whose keys have been returned, which is 1 at the end.
func (c *scan) next(progress *float64) (keys []string) {
	w := c.sweep
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(c.queue) == 0 && c.distance < scanEnd {
		if !c.isMember {
			c.sweep = &sweep{sweepID: w.sweepID, cursor: c.cursor}
			c.sweep.add(c)
		}
		c.sweep.advance()
	}
	n := min(len(c.queue), keysPerStep)
	keys = slices.Clone(c.queue[:n])
	c.queue = slices.Delete(c.queue, 0, n)
	for _, key := range keys {
		c.queuedBytes -= len(key) + queuedKeyBytes
	}
	if len(c.queue) == 0 {
		*progress = min(float64(c.distance)/scanEnd, 1)
	}
	return keys
}

func (w *sweep) add(c *scan) {
	if w.byPrefix == nil {
		w.byPrefix = map[string][]*scan{}
	}
	c.isMember = true
	w.members = append(w.members, c)
	for _, prefix := range c.prefixes {
		w.byPrefix[prefix] = append(w.byPrefix[prefix], c)
		w.lengths |= 1 << len(prefix)
	}
}

func (w *sweep) remove(c *scan) {
	if !c.isMember {
		return
	}
	c.isMember = false
	c.cursor = w.cursor
	isRemoved := func(other *scan) bool { return other == c }
	w.members = slices.DeleteFunc(w.members, isRemoved)
	for _, prefix := range c.prefixes {
		w.byPrefix[prefix] = slices.DeleteFunc(w.byPrefix[prefix], isRemoved)
		if len(w.byPrefix[prefix]) == 0 {
			delete(w.byPrefix, prefix)
		}
	}
}

// advance scans the next few keys for all members.
func (w *sweep) advance() {
	from := w.cursor
	w.cursor = w.table.ScanOnly(&store.Filter{Database: w.database}, from, keysPerStep, w.deliver)
	distance := w.cursor - from
	if w.cursor == 0 {
		distance = scanEnd - from
	}
	var leaving []*scan
	for _, c := range w.members {
		c.distance += distance
		if c.distance >= scanEnd || c.queuedBytes > maxQueuedBytes {
			leaving = append(leaving, c)
		}
	}
	for _, c := range leaving {
		w.remove(c)
	}
}

// deliver queues an entry's key for the members that it matches.
func (w *sweep) deliver(e *store.Entry) {
	_, key := database.Split(e.Key)
	var stored string // shared by all members
	for n := 0; n <= len(key) && w.lengths>>n != 0; n++ {
		if w.lengths>>n&1 == 0 {
			continue
		}
		for _, c := range w.byPrefix[string(key[:n])] {
			// The key may match several prefixes of one scan.
			isQueued := len(c.queue) > 0 && c.queue[len(c.queue)-1] == string(e.Key)
			if c.kind != e.Kind || isQueued {
				continue
			}
			if stored == "" {
				stored = string(e.Key)
			}
			c.queue = append(c.queue, stored)
			c.queuedBytes += len(stored) + queuedKeyBytes
		}
	}
}
