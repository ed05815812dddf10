package changelog

import (
	"cmp"
	"fmt"
	"slices"
)

// A Transaction is one complete write: either a single record or all the records of a batch.
type Transaction struct {
	Parts []Part // sorted by partition
	// Partial is set if some parts are missing, because they precede the position at which
	// the Merger started, because they had no ops and are no longer retained, or because their
	// partition lost its newest writes.
	Partial bool
}

// A Part is a transaction's record in one partition.
type Part struct {
	Partition int
	*Record
}

// Time returns the latest log time among the parts, in Unix milliseconds.
func (t *Transaction) Time() (latest int64) {
	for _, part := range t.Parts {
		latest = max(latest, part.Time)
	}
	return latest
}

// A Merger combines the records of all partitions into a single sequence of transactions. A write
// that spans several partitions (a Batch) has one record in each of them, and the Merger delivers
// it only when it is the next record in all of them. The consumer therefore never sees half of a
// transaction.
//
// The caller asks Wanted which pages of records are needed, supplies them with Add, and calls Next
// until it returns nil. Drain and Follow run this loop against a Source.
//
// A Merger buffers at most one page per partition. It is not safe for concurrent use.
type Merger struct {
	// Stop, if not nil, reports whether the merge should end before record r. If r belongs to a
	// batch, the other partitions of the batch stop there too, which may in turn hold back further
	// batches.
	Stop func(partition int, r *Record) bool

	queues      []*queue // sorted by partition
	byPartition map[int]*queue
	recent      *queue // the queue from which the previous transaction was chosen
	next        Transaction
}

// queue holds the records of one partition that have not been delivered yet.
type queue struct {
	Cursor
	records   []Record
	last      uint64          // Page.Last of the current page
	complete  int64           // Page.Complete of the current page
	timelines TimelineHistory // Page.Timelines of the current page
	// delivered is a time, in Unix milliseconds, such that every write acknowledged before it has
	// been delivered.
	delivered int64
}

// NewMerger returns a Merger that delivers the transactions after the given position.
func NewMerger(from Position) *Merger {
	m := &Merger{byPartition: map[int]*queue{}}
	for _, c := range from {
		m.track(c)
	}
	return m
}

// track starts tracking the partition of c. It does nothing if the partition is already tracked.
func (m *Merger) track(c Cursor) {
	at, found := slices.BinarySearchFunc(m.queues, c.Partition, func(q *queue, n int) int { return q.Partition - n })
	if !found {
		m.byPartition[c.Partition] = &queue{Cursor: c}
		m.queues = slices.Insert(m.queues, at, m.byPartition[c.Partition])
	}
}

// Position returns the position just after the transactions that Next has returned so far.
func (m *Merger) Position() Position {
	p := make(Position, len(m.queues))
	for i, q := range m.queues {
		p[i] = q.Cursor
	}
	return p
}

// Reached reports whether the Merger is at or past p in every partition of p.
func (m *Merger) Reached(p Position) bool {
	return !slices.ContainsFunc(p, func(c Cursor) bool {
		q := m.byPartition[c.Partition]
		return q == nil || q.Index < c.Index
	})
}

// Wanted returns the cursors of the partitions that have no buffered records and are ready for
// their next page.
func (m *Merger) Wanted() (wanted []Cursor) {
	for _, q := range m.queues {
		if len(q.records) == 0 {
			wanted = append(wanted, q.Cursor)
		}
	}
	return wanted
}

// Complete returns a time, in Unix milliseconds, such that Next has returned every write
// acknowledged before it. It returns zero until every partition has supplied a page with
// Page.Complete set.
func (m *Merger) Complete() (complete int64) {
	for i, q := range m.queues {
		if i == 0 || q.delivered < complete {
			complete = q.delivered
		}
	}
	return complete
}

// Add supplies the page that follows one of the cursors returned by Wanted. It returns a
// *TimelineError if the page comes from a log that has diverged from the cursor.
func (m *Merger) Add(partition int, page Page) error {
	q := m.byPartition[partition]
	if q == nil || len(q.records) > 0 || page.After != q.Index {
		return fmt.Errorf("partition %d: received the page after index %d out of order", partition, page.After)
	}
	if err := page.Timelines.Check(q.Cursor); err != nil {
		return err
	}
	if page.Passed.Compare(q.Passed) > 0 {
		q.Passed = page.Passed
	}
	q.timelines = page.Timelines
	q.records = page.Records
	q.last = page.Last
	q.complete = page.Complete
	q.endPage()
	return nil
}

// addResult is like Add, but takes the results of Source.Read. A log that has diverged from the
// cursor can also look like a gap, so if the read failed and the timelines differ, it returns the
// more informative *TimelineError.
func (m *Merger) addResult(partition int, page Page, err error) error {
	if err != nil {
		return cmp.Or(page.Timelines.Check(m.byPartition[partition].Cursor), err)
	}
	return m.Add(partition, page)
}

// moveTo advances the cursor to an index within the current page.
func (q *queue) moveTo(index uint64) {
	q.Index = index
	q.Timeline = q.timelines.At(index)
}

// endPage advances the cursor to the end of the current page if all of its records have been
// delivered.
func (q *queue) endPage() {
	if len(q.records) == 0 {
		q.records = nil
		q.moveTo(q.last)
		q.delivered = max(q.delivered, q.complete)
	}
}

// Next returns the next transaction, which remains valid until the next call. It returns nil if
// more pages are needed or if Stop has ended the merge. When several transactions are ready, Next
// prefers the oldest.
func (m *Merger) Next() *Transaction {
	q := m.choose()
	if q == nil {
		return nil
	}
	m.recent = q
	m.next = Transaction{Parts: m.next.Parts[:0]}
	batch := &q.records[0].Batch
	// A write to a single partition lists no members, so its only part is the first record of q.
	if len(batch.Members) == 0 {
		m.take(q)
	}
	for _, member := range batch.Members {
		if other := m.byPartition[member.Partition]; other.lacks(batch, member) {
			m.next.Partial = true
		} else {
			m.take(other)
		}
	}
	return &m.next
}

// choose returns the queue whose first record should be delivered next, or nil if no record is
// ready.
func (m *Merger) choose() (oldest *queue) {
	// Fast path: if the most recently used queue has another record from the same millisecond,
	// scanning the other partitions would not find an older one.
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

// ready reports whether the first record of q can be delivered together with all the other parts of
// its batch.
func (m *Merger) ready(q *queue) bool {
	batch := &q.records[0].Batch
	for _, member := range batch.Members {
		other := m.byPartition[member.Partition]
		switch {
		case other == nil:
			// The split that creates the partition must be delivered first.
			return false
		// This part will never arrive, so there is nothing to wait for.
		case other.lacks(batch, member):
		case len(other.records) == 0 || !isPart(&other.records[0], batch, member) || m.stops(other):
			return false
		}
	}
	// For a batch, the loop above has already checked Stop for q, provided that q is a member.
	return (len(batch.Members) == 0 && !m.stops(q)) || q.isMember(batch)
}

// stops reports whether Stop ends the merge at the first record of q.
func (m *Merger) stops(q *queue) bool { return m.Stop != nil && m.Stop(q.Partition, &q.records[0]) }

// isMember reports whether b lists q's partition as a member whose part is still pending. This is
// false only for a corrupt record, which Next would otherwise never remove from its queue.
func (q *queue) isMember(b *Batch) bool {
	return slices.ContainsFunc(b.Members, func(m Member) bool { return m.Partition == q.Partition && !q.HasPassed(b, m) })
}

// lacks reports whether the given member's part of batch b will never be the first record of q.
// Either the cursor has passed it, or the partition lost it, for example in a power failure, and
// went on to commit a later batch. That batch may in turn be waiting for b in another partition.
func (q *queue) lacks(b *Batch, member Member) bool {
	overtaken := member.Index == 0 && len(q.records) > 0 && q.records[0].Batch.ID.Compare(b.ID) > 0
	return overtaken || q.HasPassed(b, member)
}

// HasPassed reports whether c is already past the given member's part of batch b. The member must
// be in c's partition. A standalone node identifies the part by its index. A cluster uses the batch
// ID instead, which works because every partition commits batches in ID order.
func (c Cursor) HasPassed(b *Batch, member Member) bool {
	if member.Index != 0 {
		return member.Index <= c.Index
	}
	return b.ID.Compare(c.Passed) <= 0
}

// isPart reports whether r is the given member's part of batch b.
func isPart(r *Record, b *Batch, member Member) bool {
	if member.Index != 0 {
		return r.Index == member.Index
	}
	return r.Batch.ID == b.ID
}

// take moves the first record of q into the transaction being built. If the record is a split, it
// starts tracking the new partition.
func (m *Merger) take(q *queue) {
	r := &q.records[0]
	m.next.Parts = append(m.next.Parts, Part{q.Partition, r})
	q.records = q.records[1:]
	q.moveTo(r.Index)
	if r.Batch.ID != (BatchID{}) {
		q.Passed = r.Batch.ID
	}
	// The new partition's log continues from the index of the split. Its earlier writes were in the
	// parent's log, so it inherits the parent's delivered time.
	if r.Split.At != 0 {
		m.track(Cursor{Partition: r.Split.Into, Index: r.Index, Timeline: q.Timeline})
		child := m.byPartition[r.Split.Into]
		child.delivered = max(child.delivered, q.delivered)
	}
	q.endPage()
}
