package changelog

import (
	"cmp"
	"fmt"
	"slices"
)

// Transaction is a whole write: one record, or all records of a batch.
type Transaction struct {
	Parts []Part // in ascending order of partitions
	// Partial is set if other parts are before the position at which the Merger began, or had no ops and are
	// no longer kept.
	Partial bool
}

// Part is the record of a transaction in one partition.
type Part struct {
	Partition int
	*Record
}

// Time returns the latest log time of the parts, in unix ms.
func (t *Transaction) Time() (latest int64) {
	for _, part := range t.Parts {
		latest = max(latest, part.Time)
	}
	return latest
}

// Merger joins the records of partitions into transactions. It keeps at most one page of each partition.
// It is not safe for concurrent use. Drain and Follow connect it with a Source.
type Merger struct {
	// Stop reports whether the merge ends before a record. That also stops the other partitions of
	// its batch, and so on. It may be nil.
	Stop func(partition int, r *Record) bool

	queues   []*queue // in ascending order of partitions
	byNumber map[int]*queue
	recent   *queue // has begun the last transaction
	next     Transaction
}

// queue has the records of a partition that were not delivered yet.
type queue struct {
	Cursor
	records  []Record
	last     uint64  // of the page
	complete int64   // of the page
	lineage  Lineage // of the page
	// delivered is a time up to which all acknowledged writes were delivered, unix ms.
	delivered int64
}

// NewMerger returns a Merger that begins after a position.
func NewMerger(from Position) *Merger {
	m := &Merger{byNumber: map[int]*queue{}}
	for _, c := range from {
		m.follow(c)
	}
	return m
}

// follow adds a partition, unless the Merger has it.
func (m *Merger) follow(c Cursor) {
	at, found := slices.BinarySearchFunc(m.queues, c.Partition, func(q *queue, n int) int { return q.Partition - n })
	if !found {
		m.byNumber[c.Partition] = &queue{Cursor: c}
		m.queues = slices.Insert(m.queues, at, m.byNumber[c.Partition])
	}
}

// Position returns the place after the transactions that Next has returned.
func (m *Merger) Position() Position {
	p := make(Position, len(m.queues))
	for i, q := range m.queues {
		p[i] = q.Cursor
	}
	return p
}

// Reached reports whether Position is at p or after it, in each partition of p.
func (m *Merger) Reached(p Position) bool {
	return !slices.ContainsFunc(p, func(c Cursor) bool {
		q := m.byNumber[c.Partition]
		return q == nil || q.Index < c.Index
	})
}

// Wanted returns the cursors of the partitions whose next page Add would take.
func (m *Merger) Wanted() (wanted []Cursor) {
	for _, q := range m.queues {
		if len(q.records) == 0 {
			wanted = append(wanted, q.Cursor)
		}
	}
	return wanted
}

// Complete returns a time in unix ms: Next has returned every write that was acknowledged before it. It
// is 0 until each partition has had a page with Page.Complete.
func (m *Merger) Complete() (complete int64) {
	for i, q := range m.queues {
		if i == 0 || q.delivered < complete {
			complete = q.delivered
		}
	}
	return complete
}

// Add takes the page after a cursor of Wanted. The error is a *TimelineError if the page is from another log.
func (m *Merger) Add(partition int, page Page) error {
	q := m.byNumber[partition]
	if q == nil || len(q.records) > 0 || page.After != q.Index {
		return fmt.Errorf("partition %d: the page after index %d is not the next one", partition, page.After)
	}
	if err := page.Lineage.Check(q.Cursor); err != nil {
		return err
	}
	if page.Passed.Compare(q.Passed) > 0 {
		q.Passed = page.Passed
	}
	q.lineage = page.Lineage
	q.records = page.Records
	q.last = page.Last
	q.complete = page.Complete
	q.endPage()
	return nil
}

// addResult is Add for the results of Source.Read. It prefers a *TimelineError to the gap that a fork may cause.
func (m *Merger) addResult(partition int, page Page, err error) error {
	if err != nil {
		return cmp.Or(page.Lineage.Check(m.byNumber[partition].Cursor), err)
	}
	return m.Add(partition, page)
}

// moveTo moves the cursor to an index of the page.
func (q *queue) moveTo(index uint64) {
	q.Index = index
	q.Timeline = q.lineage.At(index)
}

// endPage moves the cursor to the end of a page that has no more records.
func (q *queue) endPage() {
	if len(q.records) == 0 {
		q.records = nil
		q.moveTo(q.last)
		q.delivered = max(q.delivered, q.complete)
	}
}

// Next returns the next transaction, which is valid until the next call. It returns nil if it needs more
// pages, or if Stop has ended the merge. Among the transactions that may come next, it prefers the oldest.
func (m *Merger) Next() *Transaction {
	q := m.choose()
	if q == nil {
		return nil
	}
	m.recent = q
	m.next = Transaction{Parts: m.next.Parts[:0]}
	batch := &q.records[0].Batch
	if len(batch.Members) == 0 {
		m.take(q)
	}
	for _, member := range batch.Members {
		if other := m.byNumber[member.Partition]; other.HasPassed(batch, member) {
			m.next.Partial = true
		} else {
			m.take(other)
		}
	}
	return &m.next
}

// choose returns the queue whose first record comes next; nil: none.
func (m *Merger) choose() (oldest *queue) {
	// Within one millisecond, a look at all other partitions would find nothing better.
	sameTime := m.recent != nil && len(m.recent.records) > 0 && m.recent.records[0].Time <= m.next.Time()
	if sameTime && m.ready(m.recent) {
		return m.recent
	}
	for _, q := range m.queues {
		if len(q.records) == 0 {
			continue
		}
		older := oldest == nil || q.records[0].Time < oldest.records[0].Time
		if older && m.ready(q) {
			oldest = q
		}
	}
	return oldest
}

// ready reports whether the first record of q, and all other parts of its batch, can be delivered.
func (m *Merger) ready(q *queue) bool {
	batch := &q.records[0].Batch
	for _, member := range batch.Members {
		other := m.byNumber[member.Partition]
		switch {
		case other == nil: // its split comes first
			return false
		case other.HasPassed(batch, member):
		case len(other.records) == 0 || !isPart(&other.records[0], batch, member) || m.stops(other):
			return false
		}
	}
	return (len(batch.Members) == 0 && !m.stops(q)) || q.isMember(batch)
}

func (m *Merger) stops(q *queue) bool { return m.Stop != nil && m.Stop(q.Partition, &q.records[0]) }

// isMember is false only for damaged records, which would never leave their queue.
func (q *queue) isMember(b *Batch) bool {
	return slices.ContainsFunc(b.Members, func(m Member) bool { return m.Partition == q.Partition && !q.HasPassed(b, m) })
}

// HasPassed reports whether the part of a batch in this partition is before the cursor.
func (c Cursor) HasPassed(b *Batch, member Member) bool {
	if member.Index != 0 {
		return member.Index <= c.Index
	}
	return b.ID.Compare(c.Passed) <= 0
}

func isPart(r *Record, b *Batch, member Member) bool {
	if member.Index != 0 {
		return r.Index == member.Index
	}
	return r.Batch.ID == b.ID
}

// take moves the first record of q into the next transaction.
func (m *Merger) take(q *queue) {
	r := &q.records[0]
	m.next.Parts = append(m.next.Parts, Part{q.Partition, r})
	q.records = q.records[1:]
	q.moveTo(r.Index)
	if r.Batch.ID != (BatchID{}) {
		q.Passed = r.Batch.ID
	}
	if r.Split.At != 0 {
		m.follow(Cursor{Partition: r.Split.Into, Index: r.Index, Timeline: q.Timeline})
		child := m.byNumber[r.Split.Into]
		child.delivered = max(child.delivered, q.delivered)
	}
	q.endPage()
}
