package bus

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file handles pub/sub messages that are published by scripts and transactions and stored in
// Raft log entries. Each replica splits an entry's messages into chunks and queues them per
// partition until they have been delivered. The partition's leader sends each chunk as a record,
// the bus's unit of broadcast, by adding it to its outbox. Followers do so only if the leader
// stalls.
//
// Before it sends a chunk, a node completes a fence: an empty record whose acknowledgments reveal
// what a majority has delivered. This orders the chunk after any message that the same client
// published earlier through another server.
//
// A cross-partition commit stores its messages in the log entry of every partition involved, and
// they must be delivered after the earlier messages of all those partitions. When such a commit
// reaches the front of a partition's queue, the sender therefore first sends only a mark, an empty
// record that signals that this partition is ready. The messages are sent once the marks of all
// partitions have arrived. For example, suppose that commit X spans two partitions:
//
//	partition 0: X, c
//	partition 1: a, X
//
// Partition 0 sends its mark and waits. Partition 1 sends a, its own mark, and then X. Only then
// does partition 0 send c. This cannot deadlock, because a partition takes part in only one
// cross-partition commit at a time, so these commits appear in the same order in every log.
//
// A mark is identified by the number in Record.Mark, which is derived from the commit's token, a
// random ID. The records that carry the messages have such numbers too, so that they are delivered
// only once.
//
// Receivers remember only in memory which chunks they have delivered. A chunk is called inherited if
// its entry may have been committed before this node started. If the other nodes have restarted too,
// nobody knows whether it was delivered. A replica therefore never sends the messages of an inherited
// chunk. It leaves them to the replicas that kept running, and if none sends them, it sends a notice
// of loss in their place. Receivers ignore the notice if they have delivered the entry or know that it
// predates their subscribers.

const (
	// takeoverTime is how long a follower waits for the leader to send the messages before it sends
	// them itself.
	takeoverTime = 500 * time.Millisecond
	// inheritedWait is how long an inherited chunk waits for another replica to send its messages. It
	// must exceed takeoverTime.
	inheritedWait = 2 * takeoverTime
	// orderTimeout limits how long a chunk waits for the messages of other partitions or replicas. A
	// limit is needed because they may be unavailable, and because a node loses its marks when it
	// restarts. See Bus.awaitsMarks for how the time is counted.
	orderTimeout = 2 * time.Second
	// chunkBits is the number of bits in Record.Entry and Record.Mark that are used to number the
	// chunks of one commit.
	chunkBits = 16
)

// logPositions holds the latest known log position of each partition.
type logPositions map[uint64]wire.EntryPosition

func (l logPositions) covers(p wire.EntryPosition) bool { return !l[p.Partition].Before(p) }

func (l logPositions) merge(positions ...wire.EntryPosition) {
	for _, p := range positions {
		if !l.covers(p) {
			l[p.Partition] = p
		}
	}
}

// entryPosition returns the position of the first chunk of a log entry.
func entryPosition(partition int, index, term uint64) wire.EntryPosition {
	return wire.EntryPosition{Partition: uint64(partition), Seq: index << chunkBits, Term: term}
}

// inbox holds applied log entries until the bus queues their messages. It has its own lock so that
// the Raft loop never waits for Bus.mu. Every step drains it.
type inbox struct {
	mu      sync.Mutex
	entries []inboxEntry
}

// An inboxEntry is the messages of an applied log entry, or a notice of a split or a snapshot.
type inboxEntry struct {
	partition   int
	index, term uint64
	inherited   bool
	parent      *int // set instead of Announcement if a split created the partition
	skipped     bool // set instead of Announcement if a snapshot was installed
	wire.Announcement

	appliedAt, createdAt time.Time // see chunk
}

// queues holds, for each partition, the messages from log entries that this node has applied but
// that the bus has not yet delivered to it.
type queues struct {
	byPartition map[int]*queue
	// payloads holds the messages of the queued chunks, by Record.Mark.
	payloads map[uint64]*payload
	bytes    int
	usedAt   time.Duration
	// stalledAt is the last time at which this node was unable to send or receive records.
	stalledAt time.Duration
	// expected maps the token of each commit that this node has started to the fence that its
	// chunks must wait for. See Bus.Expect.
	expected map[uint64]uint64
}

// A queue holds one partition's undelivered chunks in log order.
type queue struct {
	chunks []*chunk
	sent   int // number of leading chunks that are in the outbox
	// dropped is the position of the last chunk that this node will never send, because the queues
	// were full or because it gave up waiting for another replica.
	dropped wire.EntryPosition
	// awaited is the earlier chunk that only another replica has, and awaitedAt is when this node
	// began to wait for it.
	awaited   wire.EntryPosition
	awaitedAt time.Duration
	// progressAt is the time at which a chunk last left the queue.
	progressAt time.Duration
	// follows is the last chunk that was queued for this partition's keys before the split that
	// created the partition, or nil. This queue's chunks are sent after it.
	follows *chunk
	// endsInGap is set if a snapshot has been installed since the last chunk was queued.
	endsInGap bool
}

// A payload holds the messages of a chunk. The partitions of a cross-partition commit all queue the
// same messages, so their chunks share one copy.
type payload struct {
	messages []wire.Message
	bytes    int
	chunks   int // the number of chunks that use it
}

// A chunk is a portion of a commit's messages that is small enough for one record.
type chunk struct {
	record wire.Record
	bytes  int // the size of record, including its shared payload
	at     time.Duration
	// appliedAt and createdAt are the real times at which this node applied the entry, and at which the
	// commit began according to the log's timestamps.
	appliedAt, createdAt time.Time
	// fence is the number of the first fence (see Bus.fence) that started after the client sent its
	// request. The chunk is not sent until that fence is complete, which orders it after the
	// client's earlier messages.
	fence uint64
	// ownMark and allMarks are set only on the first chunk of a cross-partition commit. They are
	// the mark of this partition and the marks of all partitions in the commit.
	ownMark  uint64
	allMarks []uint64
	// followsGap is set if other replicas may hold chunks that precede this one and that this
	// replica lacks, until their queues have been checked.
	followsGap bool
	inherited  bool
	dispatched bool // moved to the outbox, or removed from its queue
}

func allDispatched(chunks []*chunk) bool {
	return !slices.ContainsFunc(chunks, func(c *chunk) bool { return !c.dispatched })
}

// Expect tells the bus that a commit with messages is about to start. Those messages will need a
// fence, and starting it now lets the fence run concurrently with the commit.
func (b *Bus) Expect(token uint64) {
	const maxExpected = 4096
	b.lock()
	defer b.unlock()
	// Clearing the map is harmless, because the few commits that are still in flight just start
	// another fence.
	if len(b.queues.expected) == maxExpected {
		clear(b.queues.expected)
	}
	b.outbox.neededFence = b.outbox.fences + 1
	b.queues.expected[token] = b.outbox.neededFence
	b.activate()
}

// Applied queues the messages of a log entry that this node has just applied. announcement is an
// encoded wire.Announcement. inherited is set if the messages may have been delivered before this
// node started, and age is the time since the commit began. Applied copies announcement and does not
// block.
func (b *Bus) Applied(partition int, index, term uint64, announcement []byte, inherited bool, age time.Duration) error {
	a := inboxEntry{partition: partition, index: index, term: term, inherited: inherited}
	a.appliedAt = time.Now()
	a.createdAt = a.appliedAt.Add(-age)
	if err := a.Decode(bytes.Clone(announcement)); err != nil {
		return err
	}
	b.inbox.add(a)
	b.wake()
	return nil
}

// Split orders the messages of a new partition after the messages that its parent has queued so
// far. It does not block.
func (b *Bus) Split(parent, child int) { b.inbox.add(inboxEntry{partition: child, parent: &parent}) }

// Skipped records that this node will not see the messages of some of a partition's entries, because
// it has installed a snapshot. It does not block.
func (b *Bus) Skipped(partition int) { b.inbox.add(inboxEntry{partition: partition, skipped: true}) }

func (in *inbox) add(a inboxEntry) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.entries = append(in.entries, a)
}

// appliedEntries returns, for each partition, the lowest Record.Entry that this node has not
// applied yet.
func (b *Bus) appliedEntries() (positions []wire.EntryPosition) {
	b.o.LastApplied(func(partition int, index, term uint64) {
		positions = append(positions, entryPosition(partition, index+1, term))
	})
	return positions
}

// queuedEntries returns the Record.Entry of the first chunk in each queue.
func (b *Bus) queuedEntries() (positions []wire.EntryPosition) {
	b.takeInbox()
	for _, q := range b.queues.byPartition {
		if len(q.chunks) > 0 {
			positions = append(positions, q.chunks[0].record.Entry)
		}
	}
	return positions
}

// takeInbox moves the entries from the inbox to the queues, and then removes the chunks that have
// already been delivered.
func (b *Bus) takeInbox() {
	b.inbox.mu.Lock()
	entries := b.inbox.entries
	b.inbox.entries = nil
	b.inbox.mu.Unlock()
	for i := range entries {
		b.enqueue(&entries[i])
	}
	for _, q := range b.queues.byPartition {
		for len(q.chunks) > 0 && b.history.entries.covers(q.chunks[0].record.Entry) {
			b.dequeue(q)
		}
	}
}

// splitMessages splits a commit's messages into records of about pushBytes each. token is the
// commit's unique ID, from which the records' marks are derived. The last record's mark is the
// token itself, so seeing that mark means that the whole commit has been delivered.
func splitMessages(token uint64, messages []wire.Message) (records []wire.Record) {
	for len(messages) > 0 {
		n := 1
		for size := messages[0].Size(); n < len(messages) && size+messages[n].Size() <= pushBytes; n++ {
			size += messages[n].Size()
		}
		records = append(records, wire.Record{Messages: messages[:n]})
		messages = messages[n:]
	}
	for i := range records {
		// Earlier records add multiples of 1<<chunkBits to the token. That leaves the small offsets
		// (token+1, token+2 and so on) for the partitions' marks; see enqueue.
		records[i].Mark = token + uint64(len(records)-1-i)<<chunkBits
	}
	return records
}

// enqueue splits a's messages into chunks and appends them to the partition's queue. If the queues
// are full, it first discards that partition's oldest chunks. For a partition split, it only
// records which of the parent's chunks must be sent first.
func (b *Bus) enqueue(a *inboxEntry) {
	qs := &b.queues
	q := qs.byPartition[a.partition]
	if q == nil {
		q = new(queue)
		qs.byPartition[a.partition] = q
	}
	if a.skipped {
		q.endsInGap = true
		return
	}
	if a.parent != nil {
		if parent := qs.byPartition[*a.parent]; parent != nil {
			q.follows = parent.follows // the parent may itself have split off a moment ago
			if n := len(parent.chunks); n > 0 {
				q.follows = parent.chunks[n-1]
			}
		}
		return
	}
	for qs.bytes > b.limit() && len(q.chunks) > 0 && q.sent == 0 {
		if b.o.Leads(a.partition) && b.now-q.chunks[0].at < requestTimeout {
			// The publishers are still waiting for their replies, which already bounds the queue.
			break
		}
		q.dropped = q.chunks[0].record.Entry
		b.dequeue(q)
	}
	// Use the fence that Expect requested for this commit, or else the next one to be started.
	fence := cmp.Or(qs.expected[a.Token], b.outbox.fences+1)
	for i, r := range splitMessages(a.Token, a.Messages) {
		r.Entry = entryPosition(a.partition, a.index, a.term)
		r.Entry.Seq += uint64(i)
		c := &chunk{record: r, bytes: sizeOf(&r), at: b.now, fence: fence, followsGap: q.endsInGap}
		c.appliedAt = a.appliedAt
		c.createdAt = a.createdAt
		q.endsInGap = false
		if i == 0 && a.Parts > 1 {
			c.ownMark = a.Token + 1 + a.Part
			for part := range min(a.Parts, 1<<chunkBits) {
				c.allMarks = append(c.allMarks, a.Token+1+part)
			}
		}
		q.chunks = append(q.chunks, c)
		b.chargeQueues(recordBytes)
		b.shareMessages(c)
		if a.inherited {
			c.inherited = true
			b.replaceWithLoss(c)
		}
	}
	qs.usedAt = b.now
}

// chargeQueues accounts for a change of n bytes in the size of the queues.
func (b *Bus) chargeQueues(n int) {
	b.queues.bytes += n
	b.o.Buffers.Add(n)
}

// shareMessages makes a new chunk use the payload for its mark, which it creates if necessary.
func (b *Bus) shareMessages(c *chunk) {
	p := b.queues.payloads[c.record.Mark]
	if p == nil {
		p = &payload{messages: c.record.Messages, bytes: c.bytes - recordBytes}
		b.queues.payloads[c.record.Mark] = p
		b.chargeQueues(p.bytes)
	}
	p.chunks++
	c.record.Messages = p.messages
}

// releaseMessages removes the messages from c, if it still has them, and frees them unless another
// chunk uses them.
func (b *Bus) releaseMessages(c *chunk) {
	if c.record.Messages == nil {
		return
	}
	c.record.Messages = nil
	c.bytes = recordBytes
	p := b.queues.payloads[c.record.Mark]
	p.chunks--
	if p.chunks == 0 {
		delete(b.queues.payloads, c.record.Mark)
		b.chargeQueues(-p.bytes)
	}
}

// replaceWithLoss turns c into a notice that its messages are lost.
func (b *Bus) replaceWithLoss(c *chunk) {
	b.releaseMessages(c)
	c.record.Flags |= wire.RecordAfterLoss
}

// dequeue removes the first chunk of q and releases its memory.
func (b *Bus) dequeue(q *queue) {
	c := q.chunks[0]
	b.releaseMessages(c)
	b.chargeQueues(-recordBytes)
	*c = chunk{dispatched: true}
	q.chunks = q.chunks[1:]
	q.sent = max(q.sent-1, 0)
	q.progressAt = b.now
}

// newest returns the last chunk of each queue.
func (qs *queues) newest() (chunks []*chunk) {
	for _, q := range qs.byPartition {
		if n := len(q.chunks); n > 0 {
			chunks = append(chunks, q.chunks[n-1])
		}
	}
	return chunks
}

// rewind marks all queued chunks as unsent, so that they are sent again after the given fence.
func (qs *queues) rewind(fence uint64) {
	for _, q := range qs.byPartition {
		q.sent = 0
		q.awaited = wire.EntryPosition{}
		for _, c := range q.chunks {
			c.dispatched = false
			c.fence = fence
		}
	}
}

// discardBlocking is called when a majority has not accepted r in time. It turns the chunks that may
// be the cause into notices of loss, because sending them again and again would block all later
// messages. There are two such cases:
//
//   - The nodes are responding, and r holds a single huge message, for which they probably have no
//     memory.
//   - The queues exceed their limit. Other replicas hold the same chunks, which may leave them without
//     the memory to receive the very records that would empty their queues.
func (b *Bus) discardBlocking(r *outgoing) {
	responding := b.countNodes(func(p *peer) bool { return b.now-p.heardAt < staleTimeout })
	isTooLarge := r.bytes >= 2*pushBytes && responding >= b.majority()
	isOverfull := b.queues.bytes > b.limit()
	for _, q := range b.queues.byPartition {
		for _, c := range q.chunks {
			if isOverfull || (isTooLarge && c.record.Entry == r.Entry) {
				b.replaceWithLoss(c)
			}
		}
	}
}

// hasMark reports whether a record with the given mark has been delivered or is in the outbox.
func (b *Bus) hasMark(mark uint64) bool {
	return b.history.hasMark(mark) || b.outbox.marks[mark] != nil
}

// sendLogged moves all chunks that are ready from the queues to the outbox.
func (b *Bus) sendLogged() {
	for progressed := !b.outbox.isolated && b.peers.known; progressed; {
		before := b.outbox.last
		for partition, q := range b.queues.byPartition {
			for q.sent < len(q.chunks) && b.outbox.bytes <= b.limit() && b.sendChunk(partition, q) {
				q.chunks[q.sent].dispatched = true
				q.sent++
			}
		}
		if b.outbox.neededFence > b.outbox.fences {
			b.fence()
		}
		// Repeat if anything was sent, because a new mark may have unblocked a partition that was
		// checked earlier.
		progressed = b.outbox.last != before
	}
}

// sendChunk tries to add the next unsent chunk of q to the outbox. It returns false if the chunk
// has to wait.
func (b *Bus) sendChunk(partition int, q *queue) bool {
	o := &b.outbox
	c := q.chunks[q.sent]
	// A follower sends the chunk only if the leader appears to have stopped making progress.
	if !b.o.Leads(partition) && b.now-max(c.at, q.progressAt) < takeoverTime+transferTime(c.bytes) {
		return false
	}
	if o.fenced < c.fence { // the client's previous message may not have arrived here yet
		o.neededFence = max(o.neededFence, c.fence)
		return false
	}
	if q.sent == 0 && b.awaitsReplica(q) {
		c.followsGap = true
		return false
	}
	// A replica reports only its first chunk, so the gap becomes visible only in a report that it
	// sends after all chunks before the gap have been delivered. A new fence collects such reports.
	if c.followsGap {
		if q.sent == 0 {
			c.followsGap = false
			c.fence = o.fences + 1
			o.neededFence = max(o.neededFence, c.fence)
		}
		return false
	}
	// This wait needs no timeout, because this node sends that chunk itself if nobody else does.
	if q.follows != nil && !q.follows.dispatched {
		return false
	}
	if c.ownMark != 0 && !b.hasMark(c.ownMark) {
		b.add(wire.Record{Mark: c.ownMark})
	}
	if !c.inherited && b.mayBeForgotten(c) {
		c.inherited = true
		b.replaceWithLoss(c)
	}
	r := c.record
	if b.hasMark(r.Mark) { // another partition has already sent the messages
		r = wire.Record{Entry: r.Entry}
	} else if b.awaitsMarks(c) || (c.inherited && b.now-c.at < inheritedWait) {
		return false
	}
	// Discarded chunks were never delivered, so tell the receivers that they missed messages.
	if !b.history.entries.covers(q.dropped) && q.sent == 0 {
		r.Flags |= wire.RecordAfterLoss
	}
	b.add(r)
	return true
}

// awaitsMarks reports whether c must keep waiting for the marks of the other partitions of its commit.
// It gives up only on a partition that appears to be unavailable.
//
// The wait starts over after this node has been stalled, because an outage delays the marks as much
// as it delays c. It is twice as long for a mark that is in one of this node's own queues, since
// that partition is available, and is at worst waiting out orderTimeout for a third one.
func (b *Bus) awaitsMarks(c *chunk) bool {
	waited := b.now - max(c.at, b.queues.stalledAt)
	return slices.ContainsFunc(c.allMarks, func(mark uint64) bool {
		if b.hasMark(mark) {
			return false
		}
		return waited < orderTimeout || (waited < 2*orderTimeout && b.queues.holdsMark(mark))
	})
}

// holdsMark reports whether mark is the ownMark of a queued chunk.
func (qs *queues) holdsMark(mark uint64) bool {
	for _, q := range qs.byPartition {
		if slices.ContainsFunc(q.chunks, func(c *chunk) bool { return c.ownMark == mark }) {
			return true
		}
	}
	return false
}

// awaitsReplica reports whether the first chunk of q must wait, because another replica has earlier
// messages queued. This replica never applied their entries if it has installed a snapshot. If the
// other replica does not send them in time, they count as dropped.
func (b *Bus) awaitsReplica(q *queue) bool {
	next := q.chunks[0].record.Entry
	earliest := next
	for _, p := range b.peers.all {
		for _, first := range p.queued {
			if first.Partition == next.Partition && first.Before(earliest) && !b.history.entries.covers(first) {
				earliest = first
			}
		}
	}
	switch {
	case earliest == next:
		return false
	case earliest != q.awaited:
		q.awaited = earliest
		q.awaitedAt = b.now
	case b.now-q.awaitedAt > orderTimeout:
		q.dropped = earliest
		return false
	}
	return true
}

// Announce sends the messages of a commit that does not have a log entry. It retains the bytes of
// the messages, but not the slice. Use Await to get the result.
func (b *Bus) Announce(token uint64, messages []wire.Message) {
	b.lock()
	defer b.unlock()
	if b.outbox.isolated {
		return
	}
	messages = slices.Clone(messages)
	send := func(_ int64, err error) {
		if err != nil {
			return
		}
		// The outbox limit is not checked here. The total size is bounded because clients wait for
		// these messages.
		for _, r := range splitMessages(token, messages) {
			b.add(r)
		}
	}
	b.fence().done = []Done{send} // the client's previous message may not have arrived here yet
}

// Await calls done once the messages of the commit with the given token have been delivered. If
// token is 0, it waits for the messages of all entries that have been applied. That case is used
// for a retried request, whose original commit is unknown (see retries.go).
func (b *Bus) Await(token uint64, done Done) {
	b.lock()
	b.takeInbox()
	w := waiter{mark: token, done: done, ready: func() bool { return b.history.hasMark(token) }}
	if token == 0 {
		w.ready = b.retryCondition()
	}
	if w.ready == nil {
		b.mu.Unlock()
		done(0, nil)
		return
	}
	b.await(w)
	b.unlock()
}
