package undo

import (
	"bytes"
	"context"
	"hash/crc32"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
)

// A replay rebuilds an earlier state by applying the change log to a base snapshot. To save memory,
// it loads only the keys on which the selected keys depend. To find them, it first reads the
// records backward, much like a compiler's liveness analysis. A key is live at a point in the log
// if its value at that point can affect the result. For example, if only the key "price" is
// selected:
//
//	record               live before it
//	SET draft 10         nothing
//	SET other 20         draft
//	RENAME draft price   draft
//	APPEND price 0       price
//
// The replay then applies only the ops that write a live key. Applying additional ops would use
// more memory but could not change the result, so it is safe for the analysis to overestimate the
// set of live keys.

// liveBefore returns the databases that are live before the flush or swap s, given that set is live
// after it.
func (s *step) liveBefore(set database.Set) database.Set {
	if !s.isSwap {
		return set.Without(s.databases)
	}
	// If exactly one of the swapped databases is live after the swap, the other one was live before
	// it.
	if dead := s.databases.Without(set); !dead.IsEmpty() && !s.databases.Without(dead).IsEmpty() {
		return set.Without(s.databases).Union(dead)
	}
	return set
}

// needs is the result of the liveness analysis for one partition. While the analysis is running, it
// describes the log position that the analysis has reached. Once the analysis is finished, that
// position is the start of the replay.
type needs struct {
	only     *Selection
	selected database.Set         // databases in which the selected prefixes are live
	keys     map[string]*lifetime // all other keys that were ever live, by name
	earliest int64                // lower bound on the time of later ops, in Unix ms
	pages    []neededPage         // pages that the replay must read, newest first
	children map[int]*needs       // partitions split off without a base snapshot

	expiries map[string]finalExpiry // by stored key
	swaps    []uint64               // indexes of records with a swap, newest first
}

// A lifetime records the databases in which a key name is currently live or was ever live, and a
// range of log indexes that covers every point at which it was live.
type lifetime struct {
	live, ever  database.Set
	first, last uint64 // log indexes; first is valid only if live is empty
}

// A neededPage is a range of the log that the replay must read.
type neededPage struct {
	changelog.Span
	timeline changelog.Timeline
	selected database.Set // union of needs.selected over the page
	earliest int64        // needs.earliest at the start of the page
}

// A step is an op that can change which keys are live: a flush, a swap, or an op that accesses
// keys.
type step struct {
	databases database.Set // affected by a flush or a swap
	isSwap    bool
	accesses  []redo.Access
}

// isSelected reports whether db is in dbs and name has one of the selection's prefixes.
func (n *needs) isSelected(dbs database.Set, db int, name []byte) bool {
	return dbs.Has(db) && db < database.Max && n.only.hasPrefix(name)
}

func (n *needs) isLive(stored []byte) bool {
	db, name := database.Split(stored)
	return n.isSelected(n.selected, db, name) || n.isTracked(stored)
}

// isTracked reports whether a key is tracked individually in n.keys and is currently live.
func (n *needs) isTracked(stored []byte) bool {
	db, name := database.Split(stored)
	l := n.keys[string(name)]
	return l != nil && l.live.Has(db)
}

// mayBeLive reports whether the replay must apply writes to a key in the record at index.
func (n *needs) mayBeLive(stored []byte, page *neededPage, index uint64) bool {
	db, name := database.Split(stored)
	l := n.keys[string(name)]
	inLifetime := l != nil && l.ever.Has(db) && index <= l.last && (!l.live.IsEmpty() || index >= l.first)
	return inLifetime || n.isSelected(page.selected, db, name)
}

// add marks name as live in the given databases, just before the record at index.
func (n *needs) add(name string, dbs database.Set, index uint64) {
	if n.keys[name] == nil {
		n.keys[name] = &lifetime{last: index}
	}
	l := n.keys[name]
	l.last = max(l.last, index)
	l.set(l.live.Union(dbs), index)
}

func (l *lifetime) set(live database.Set, index uint64) {
	if !l.live.IsEmpty() {
		l.first = index
	}
	l.live = live
	l.ever = l.ever.Union(live)
}

// stepBack moves the analysis backward over step s, which belongs to the record at index. If s
// writes a live key, the keys that it overwrites stop being live and the keys that it reads become
// live.
func (n *needs) stepBack(s *step, index uint64) {
	if s.accesses == nil {
		n.selected = s.liveBefore(n.selected)
		for _, l := range n.keys {
			l.set(s.liveBefore(l.live), index)
		}
		return
	}
	if !slices.ContainsFunc(s.accesses, func(a redo.Access) bool { return a.Writes && n.isLive(a.Key) }) {
		return
	}
	for _, a := range s.accesses {
		if db, name := database.Split(a.Key); !a.Reads && n.isTracked(a.Key) {
			l := n.keys[string(name)]
			l.set(l.live.Without(database.SetOf(db)), index)
		}
	}
	for _, a := range s.accesses {
		if db, name := database.Split(a.Key); a.Reads && !n.isLive(a.Key) {
			n.add(string(name), database.SetOf(db), index)
		}
	}
}

// analyze determines which keys and pages are needed to replay a partition from the index after up
// to the cut.
func (w *writer) analyze(ctx context.Context, partition int, after uint64) (*needs, error) {
	n := &needs{only: &w.only, keys: map[string]*lifetime{}, earliest: math.MaxInt64, children: map[int]*needs{}}
	n.expiries = map[string]finalExpiry{}
	last := w.cut[partition].Index
	n.add(changelog.StandbyKey, database.SetOf(0), last) // for checkStandby
	switch key := w.only.Key; {
	case key != nil:
		n.add(key.Name, database.SetOf(key.Database), last)
	case len(w.only.Databases) > 0:
		n.selected = database.SetOf(w.only.Databases...)
	default:
		n.selected = database.SetOf(database.All)
	}
	var records []changelog.Record
	for _, start := range slices.Backward(w.pages.between(partition, after, last)) {
		page := neededPage{timeline: start.Timeline, selected: n.selected}
		page.Span = changelog.Span{Partition: partition, After: start.Index, Last: last}
		records = records[:0]
		err := eachRecord(ctx, w.past.Source, page.Span, page.timeline, func(r *changelog.Record) error {
			records = append(records, *r)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if err := w.analyzePage(ctx, n, page, records); err != nil {
			return nil, err
		}
		last = start.Index
	}
	return n, nil
}

// analyzePage moves the analysis backward over one page of records. It adds the page to n.pages
// unless the replay can skip it entirely.
func (w *writer) analyzePage(ctx context.Context, n *needs, page neededPage, records []changelog.Record) error {
	isNeeded := false
	for i := range slices.Backward(records) {
		r := &records[i]
		if r.Split.At != 0 {
			if err := w.analyzeChild(ctx, n, r); err != nil {
				return err
			}
		}
		page.selected = page.selected.Union(n.selected)
		steps, writesLive, err := w.stepsOf(n, r)
		if err != nil {
			return err
		}
		for j := range slices.Backward(steps) {
			n.stepBack(&steps[j], r.Index)
			page.selected = page.selected.Union(n.selected)
		}
		w.clockWentBack = w.clockWentBack || r.TimeBefore != 0
		// A page is also needed if it has a flush or swap, a split, or a backward clock jump, since
		// those affect all keys.
		isNeeded = isNeeded || writesLive || r.AllKeys || r.Split.At != 0 || r.TimeBefore != 0
	}
	if isNeeded {
		page.earliest = n.earliest
		n.pages = append(n.pages, page)
	}
	return nil
}

// analyzeChild analyzes the partition that was split off by r and merges its needs into n. It does
// nothing if that partition has its own base snapshot.
func (w *writer) analyzeChild(ctx context.Context, n *needs, r *changelog.Record) error {
	_, hasBase := w.bases[r.Split.Into]
	_, isInState := w.cut[r.Split.Into]
	if hasBase || !isInState {
		return nil
	}
	child, err := w.analyze(ctx, r.Split.Into, r.Index)
	if err != nil {
		return err
	}
	n.children[r.Split.Into] = child
	n.selected = n.selected.Union(child.selected)
	n.earliest = min(n.earliest, child.earliest)
	for name, l := range child.keys {
		if !l.live.IsEmpty() {
			n.add(name, l.live, r.Index)
		}
	}
	return nil
}

// stepsOf returns the steps in a record, and reports whether the record writes a key that is live
// after it. Most single-key ops are omitted, because the only way that they can affect liveness is
// by overwriting an individually tracked key.
func (w *writer) stepsOf(n *needs, r *changelog.Record) (steps []step, writesLive bool, err error) {
	const accessBytes = 128 // approximate overhead per key in a step and a lifetime
	n.earliest = min(n.earliest, r.Time)
	defer w.flushReads()
	err = w.eachOp(r, func(op *redo.Op, at opPosition) error {
		switch op.Name {
		case "time":
			n.earliest = min(n.earliest, op.At)
		case "flush":
			steps = append(steps, step{databases: database.SetOf(op.A)})
		case "swap":
			steps = append(steps, step{databases: database.SetOf(op.A, op.B), isSwap: true})
			n.swaps = append(n.swaps, r.Index)
		}
		isStep := len(op.Accesses) > 1
		for _, a := range op.Accesses {
			writesLive = writesLive || (a.Writes && n.isLive(a.Key))
			if a.Reads {
				w.recordRead(n, r, at, op, a.Key)
			} else {
				isStep = isStep || n.isTracked(a.Key)
			}
		}
		if !isStep {
			return nil
		}
		accesses := slices.Clone(op.Accesses)
		for i := range accesses {
			accesses[i].Key = bytes.Clone(accesses[i].Key)
			w.stepBytes += int64(accessBytes + len(accesses[i].Key))
		}
		steps = append(steps, step{accesses: accesses})
		return w.memory.check(w.stepBytes)
	})
	return steps, writesLive, err
}

// nameSet is a 1 MiB Bloom filter of key names, with a single hash function. False positives are
// harmless: they only make a replay retain expired keys for longer.
type nameSet [1 << 20]byte

func nameHash(stored []byte) uint32 {
	_, name := database.Split(stored)
	return crc32.ChecksumIEEE(name)
}

func (s *nameSet) locate(hash uint32) (cell *byte, bit byte) {
	return &s[hash/8%uint32(len(s))], 1 << (hash % 8)
}

func (s *nameSet) add(hash uint32) {
	cell, bit := s.locate(hash)
	*cell |= bit
}

func (s *nameSet) mayHave(stored []byte) bool {
	cell, bit := s.locate(nameHash(stored))
	return *cell&bit != 0
}

// pageLog is a Source that records where each page begins, so that the pages can later be reread in
// reverse order. It is not safe for concurrent use.
type pageLog struct {
	changelog.Source
	starts map[int][]changelog.Cursor // by partition, in ascending order
}

func newPageLog(source changelog.Source) *pageLog {
	return &pageLog{source, map[int][]changelog.Cursor{}}
}

func (l *pageLog) Read(ctx context.Context, partition int, after uint64) (changelog.Page, error) {
	page, err := l.Source.Read(ctx, partition, after)
	if err == nil && page.Last > after {
		start := changelog.Cursor{Index: after, Timeline: page.Timelines.At(after)}
		l.starts[partition] = append(l.starts[partition], start)
	}
	return page, err
}

// between returns the start positions of the pages that cover the index range (after, last].
func (l *pageLog) between(partition int, after, last uint64) []changelog.Cursor {
	starts := []changelog.Cursor{{Index: after}}
	for _, start := range l.starts[partition] {
		if after < start.Index && start.Index < last {
			starts = append(starts, start)
		}
	}
	return starts
}
