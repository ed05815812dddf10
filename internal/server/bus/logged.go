package bus

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file has the messages that travel in log entries.
//
// A commit across partitions has its messages in the entry of each partition, and they must follow the earlier
// messages of all these partitions. So when the commit reaches the front of a partition's queue, the sender first
// sends only a mark. The messages follow when the marks of all partitions have arrived. This cannot deadlock,
// because a partition takes part in only one such commit at a time, so all logs have these commits in the same order.

const (
	// takeoverTime is how long a replica that is not the leader waits for the messages before it sends them.
	takeoverTime = 500 * time.Millisecond
	// orderTimeout limits the wait for the messages of other partitions. A partition may be unavailable, and a
	// node that has restarted has forgotten the marks.
	orderTimeout = 2 * time.Second
	// chunkBits is the number of bits in Record.Entry and Record.Mark that number the chunks of one commit.
	chunkBits = 16
)

// inbox has the applied entries that the bus has not queued yet. It is drained by every step.
type inbox struct {
	mu      sync.Mutex
	entries []applied
}

type applied struct {
	partition int
	index     uint64
	parent    *int // is set instead of the announcement if the entry has created the partition
	wire.Announcement
}

// queues has, for each partition, the messages that this node has applied but has not received yet.
type queues struct {
	byPartition map[int]*queue
	bytes       int
	usedAt      time.Duration
	// expected has chunk.fence for the commits that this node has begun, by their tokens.
	expected map[uint64]uint64
}

type queue struct {
	chunks []*chunk
	sent   int // the number of chunks at the front that are in the outbox
	// dropped is the Entry.Seq of the last chunk that was dropped at the limit.
	dropped    uint64
	progressAt time.Duration
	// follows is the last chunk that the parent partition had queued at the split. It may be nil.
	follows *chunk
}

// chunk is a part of a commit's messages that fits into a record.
type chunk struct {
	record wire.Record
	bytes  int
	at     time.Duration
	// fence is the number of the first fence that began after the client had sent its request.
	fence uint64
	// ownMark and allMarks are set for the first chunk of a commit across partitions.
	ownMark  uint64
	allMarks []uint64
	gone     bool // it is in the outbox, or has left its queue
}

func allGone(chunks []*chunk) bool {
	return !slices.ContainsFunc(chunks, func(c *chunk) bool { return !c.gone })
}

// Expect announces a commit with messages. Its messages need a fence, which can then overlap with the commit.
func (b *Bus) Expect(token uint64) {
	const maxExpected = 4096
	b.lock()
	defer b.unlock()
	if len(b.queues.expected) == maxExpected { // the few commits in flight then start another fence
		clear(b.queues.expected)
	}
	b.outbox.wanted = b.outbox.fences + 1
	b.queues.expected[token] = b.outbox.wanted
	b.activate()
}

// Applied queues the messages of a log entry that this node has just applied. announcement is an encoded
// wire.Announcement, which Applied copies. It does not block.
func (b *Bus) Applied(partition int, index uint64, announcement []byte) error {
	a := applied{partition: partition, index: index}
	if err := a.Decode(bytes.Clone(announcement)); err != nil {
		return err
	}
	b.inbox.add(a)
	b.wake()
	return nil
}

// Split makes the messages of a new partition follow those that its parent has queued so far. It does not block.
func (b *Bus) Split(parent, child int) { b.inbox.add(applied{partition: child, parent: &parent}) }

func (in *inbox) add(a applied) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.entries = append(in.entries, a)
}

// appliedEntries returns, for each partition, the lowest Record.Entry that this node has not applied.
func (b *Bus) appliedEntries() (positions []wire.Position) {
	for partition, index := range b.o.AppliedIndexes() {
		positions = append(positions, wire.Position{Stream: uint64(partition), Seq: (index + 1) << chunkBits})
	}
	return positions
}

// queuedEntries returns the Record.Entry of the first chunk in each queue.
func (b *Bus) queuedEntries() (positions []wire.Position) {
	b.takeInbox()
	for _, q := range b.queues.byPartition {
		if len(q.chunks) > 0 {
			positions = append(positions, q.chunks[0].record.Entry)
		}
	}
	return positions
}

func (b *Bus) takeInbox() {
	b.inbox.mu.Lock()
	entries := b.inbox.entries
	b.inbox.entries = nil
	b.inbox.mu.Unlock()
	for i := range entries {
		b.enqueue(&entries[i])
	}
	for partition, q := range b.queues.byPartition {
		for len(q.chunks) > 0 && q.chunks[0].record.Entry.Seq <= b.history.entries[uint64(partition)] {
			b.dequeue(q)
		}
	}
}

// divide returns the records for the messages of a commit. The last record has the token as its mark.
func divide(token uint64, messages []wire.Message) (records []wire.Record) {
	for len(messages) > 0 {
		n := 1
		for size := messages[0].Size(); n < len(messages) && size+messages[n].Size() <= pushBytes; n++ {
			size += messages[n].Size()
		}
		records = append(records, wire.Record{Messages: messages[:n]})
		messages = messages[n:]
	}
	for i := range records {
		records[i].Mark = token + uint64(len(records)-1-i)<<chunkBits
	}
	return records
}

func (b *Bus) enqueue(a *applied) {
	qs := &b.queues
	q := qs.byPartition[a.partition]
	if q == nil {
		q = new(queue)
		qs.byPartition[a.partition] = q
	}
	if a.parent != nil {
		if parent := qs.byPartition[*a.parent]; parent != nil && len(parent.chunks) > 0 {
			q.follows = parent.chunks[len(parent.chunks)-1]
		}
		return
	}
	for qs.bytes > b.limit() && len(q.chunks) > 0 && q.sent == 0 {
		if b.o.Leads(a.partition) && b.now-q.chunks[0].at < requestTimeout {
			break // the publishers are still waiting, which limits the queue
		}
		q.dropped = q.chunks[0].record.Entry.Seq
		b.dequeue(q)
	}
	fence := cmp.Or(qs.expected[a.Token], b.outbox.fences+1)
	for i, r := range divide(a.Token, a.Messages) {
		r.Entry = wire.Position{Stream: uint64(a.partition), Seq: a.index<<chunkBits + uint64(i)}
		c := &chunk{record: r, bytes: sizeOf(&r), at: b.now, fence: fence}
		if i == 0 && a.Parts > 1 {
			c.ownMark = a.Token + 1 + a.Part
			for part := range min(a.Parts, 1<<chunkBits) {
				c.allMarks = append(c.allMarks, a.Token+1+part)
			}
		}
		q.chunks = append(q.chunks, c)
		qs.bytes += c.bytes
		b.o.Buffers.Add(c.bytes)
	}
	qs.usedAt = b.now
}

func (b *Bus) dequeue(q *queue) {
	c := q.chunks[0]
	b.queues.bytes -= c.bytes
	b.o.Buffers.Give(c.bytes)
	*c = chunk{gone: true}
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

// rewind makes all chunks be sent again.
func (qs *queues) rewind() {
	for _, q := range qs.byPartition {
		q.sent = 0
		for _, c := range q.chunks {
			c.gone = false
		}
	}
}

func (b *Bus) hasMark(mark uint64) bool {
	return b.history.hasMark(mark) || b.outbox.marks[mark] != nil
}

// sendLogged adds the chunks that are due to the outbox.
func (b *Bus) sendLogged() {
	for progressed := !b.outbox.isolated && b.peers.known; progressed; {
		before := b.outbox.last
		for partition, q := range b.queues.byPartition {
			for q.sent < len(q.chunks) && b.outbox.bytes <= b.limit() && b.sendChunk(partition, q) {
				q.chunks[q.sent].gone = true
				q.sent++
			}
		}
		if b.outbox.wanted > b.outbox.fences {
			b.fence()
		}
		progressed = b.outbox.last != before // a mark may have unblocked a partition that was checked earlier
	}
}

// sendChunk adds the next chunk of a queue to the outbox, and reports whether that was possible.
func (b *Bus) sendChunk(partition int, q *queue) bool {
	o := &b.outbox
	c := q.chunks[q.sent]
	if !b.o.Leads(partition) && b.now-max(c.at, q.progressAt) < takeoverTime+transferTime(c.bytes) {
		return false
	}
	if o.fenced < c.fence { // the client's previous message may not have arrived here yet
		o.wanted = max(o.wanted, c.fence)
		return false
	}
	// If this replica has installed a snapshot, another one may still have to send messages that the snapshot skipped.
	hasEarlier := func(p *peer) bool {
		first := seqOf(p.queued, uint64(partition))
		return !p.failing && first > b.history.entries[uint64(partition)] && first < c.record.Entry.Seq
	}
	if q.sent == 0 && slices.ContainsFunc(b.peers.all, hasEarlier) {
		return false
	}
	patient := b.now-c.at < orderTimeout
	if patient && q.follows != nil && !q.follows.gone {
		return false
	}
	if c.ownMark != 0 && !b.hasMark(c.ownMark) {
		b.add(wire.Record{Mark: c.ownMark})
	}
	r := c.record
	if b.hasMark(r.Mark) { // another partition of the commit has sent the messages
		r.Messages = nil
		r.Mark = 0
	} else if patient && slices.ContainsFunc(c.allMarks, func(mark uint64) bool { return !b.hasMark(mark) }) {
		return false
	}
	if q.dropped > b.history.entries[uint64(partition)] && q.sent == 0 {
		r.Flags |= wire.RecordAfterLoss
	}
	b.add(r)
	return true
}

// Announce sends the messages of a commit that has no log entry, and keeps them. Await tells the result.
func (b *Bus) Announce(token uint64, messages []wire.Message) {
	b.lock()
	defer b.unlock()
	if b.outbox.isolated {
		return
	}
	send := func(_ int64, err error) {
		if err != nil {
			return
		}
		for _, r := range divide(token, messages) { // the clients that wait for them limit their size
			b.add(r)
		}
	}
	b.fence().done = []Done{send} // the client's previous message may not have arrived here yet
}

// Await calls done when the messages of the commit with this token have been delivered. With the token 0, it waits
// for the messages of all entries that this node has applied. That is for a retry, whose commit is not known.
func (b *Bus) Await(token uint64, done Done) {
	b.lock()
	b.takeInbox()
	w := waiter{mark: token, done: done, ready: func() bool { return b.history.hasMark(token) }}
	if token == 0 {
		if b.now-b.queues.usedAt > lossTimeout && b.queues.bytes == 0 {
			b.mu.Unlock()
			done(0, nil)
			return
		}
		newest := b.queues.newest()
		w.ready = func() bool { return allGone(newest) }
	}
	b.await(w)
	b.unlock()
}
