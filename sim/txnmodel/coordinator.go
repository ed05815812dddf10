package main

import "fmt"

// batch is one or two jobs that are executed on the same copies and committed together.
type batch struct {
	copies  [nKeys]cell
	replies [2]values
	distant set // the copies without a value: see large.go
	trips
	writes

	id   id // 0: not used
	jobs set
	coin bool
	all  bool // it locks whole partitions
	sent bool // its PREPARE entries exist

	parts      set
	keysIn     [nParts]set // checked and locked
	sessionsIn [nParts]set
	slotsIn    [nParts]set // the keys that the partition must still own

	by [nEpochs + 1]opinion // of each epoch's coordinator

	// Only for the checker.
	committedIn, abortedIn set
	calledOff              bool // its coordinator may have told the clients that nothing was executed
}

func newBatch(id id, jobs set, coin, all bool) batch {
	return batch{id: id, jobs: jobs, coin: coin, all: all, sent: all} // a backup needs no copies
}

// opinion is the memory of a coordinator about a batch.
type opinion struct {
	asks    bool // its FENCE entries exist
	yes     set
	outcome outcome // if it is set, its FINISH entries exist
}

// hear counts the answer of partition p while the outcome is open. A coordinator and its successors decide by
// the same rule.
func (o *opinion) hear(r answer, p int, participants set) {
	if r == prepared {
		o.yes |= one(p)
	}
	switch {
	case r == no:
		o.decide(abort)
	case r == committed, o.yes == participants:
		o.decide(commit)
	}
}

// decide sets the outcome. It forgets the votes, so that states that differ only in them count as one.
func (o *opinion) decide(result outcome) {
	o.outcome = result
	o.yes = 0
}

type outcome uint8

const (
	open outcome = iota
	commit
	abort
)

func (o outcome) String() string { return [...]string{"open", "commit", "abort"}[o] }

func (i id) String() string { return fmt.Sprintf("%d.%d", i>>4, i&15) }

func (b *batch) own() *opinion { return &b.by[b.id.epoch()-1] }

func (b *batch) replyOf(i int) values {
	if i == b.jobs.first() {
		return b.replies[0]
	}
	return b.replies[1]
}

func (s *state) owner(k int) int {
	if k == d && s.parts[a].owns.has(d) {
		return a
	}
	return k
}

// win lets the leader of partition A become the coordinator. Its epoch is its Raft term.
func (m *model) win(s *state, epoch int) bool {
	first := &s.parts[a]
	if s.won.has(epoch) || epoch <= first.high.epoch() {
		return false
	}
	s.won |= one(epoch)
	if m.shortcut != epochWithoutFence {
		first.high = id(epoch << 4)
	}
	m.say("coordinator %d begins", epoch)
	return true
}

// begin lets the coordinator of an epoch take jobs into a new batch.
func (m *model) begin(s *state, epoch int, jobs set, coin bool) bool {
	n := 0
	next := id(epoch<<4 | 1)
	for ; n < m.batches && s.batches[n].id != 0; n++ {
		if earlier := &s.batches[n]; earlier.id.epoch() == epoch {
			if earlier.own().outcome == open {
				return false
			}
			next++
		}
	}
	all := m.ops[jobs.first()].kind == backup
	repeatsBackup := all && s.called&jobs != 0
	if !s.won.has(epoch) || n == m.batches || repeatsBackup {
		return false
	}
	batch := &s.batches[n]
	*batch = newBatch(next, jobs, coin, all)
	for i := range jobs.each {
		s.call(i)
		m.say("batch %v takes %d: %s", next, i+1, m.ops[i].name)
	}
	for p := range nParts {
		if all && s.parts[p].owns != 0 {
			batch.parts |= one(p)
			batch.slotsIn[p] = s.parts[p].owns
		}
	}
	return true
}

// execute runs the jobs of a batch on the copies that it has.
func (m *model) execute(batch *batch) *tx {
	t := &m.tx
	*t = tx{coin: batch.coin, travel: travel{distant: batch.distant, trips: batch.trips}}
	for _, keys := range batch.keysIn {
		t.present |= keys
	}
	for k := range nKeys {
		t.data[k] = batch.copies[k].list
	}
	place := 0
	for i := range batch.jobs.each {
		if reply := t.run(i, &m.ops[i]); t.missing == 0 {
			batch.replies[place] = reply
		}
		place++
	}
	return t
}

// copyKey copies a key from any replica, whether it is locked or not.
func (m *model) copyKey(s *state, batch *batch, k, lag int) {
	p := s.owner(k)
	batch.copies[k] = s.parts[p].behind(lag).data[k]
	if m.shortcut == versionAfterValue {
		batch.copies[k].version = s.parts[p].data[k].version
	}
	if k == d && lag > 0 {
		p = a // the coordinator has not seen the split either
	}
	batch.keysIn[p] |= one(k)
	batch.slotsIn[p] |= one(k)
	batch.parts |= one(p)
	if m.large.has(k) && batch.copies[k].version != 0 {
		batch.distant |= one(k)
		batch.copies[k].list = 0
		m.say("batch %v notes that %c has version %d", batch.id, 'a'+k, batch.copies[k].version)
		return
	}
	m.say("batch %v copies %c=%v", batch.id, 'a'+k, batch.copies[k].list)
}

// advance gets the next copy or result that the jobs need. After the last one, the batch is sent.
func (m *model) advance(s *state, n, lag int) bool {
	batch := &s.batches[n]
	if batch.id == 0 || batch.sent {
		return false
	}
	if t := m.execute(batch); !t.waits {
		m.copyKey(s, batch, t.missing-1, lag)
	} else if !m.executeAtLeader(s, batch, t.missing-1, lag, t.history) {
		return false
	}
	t := m.execute(batch)
	if t.missing != 0 {
		return true
	}
	batch.writes = t.writes
	batch.sent = true
	if t.keys == 0 && m.shortcut == replyNotStored && m.answerAsRead(s, batch) {
		return true
	}
	for i := range batch.jobs.each {
		partitionOfOp := m.ops[i].partitionOfOp
		if m.shortcut == sessionWithWrites {
			partitionOfOp = t.keys.first()
		}
		p := s.owner(partitionOfOp)
		batch.sessionsIn[p] |= one(i)
		batch.slotsIn[p] |= one(partitionOfOp)
		batch.parts |= one(p)
	}
	return true
}

// answerAsRead answers a job that has written nothing, if its copies are current and its session is new.
func (m *model) answerAsRead(s *state, batch *batch) bool {
	i := batch.jobs.first()
	for p := range batch.parts.each {
		part := &s.parts[p]
		if part.pending != 0 || part.sessions.has(i) {
			return false
		}
		for k := range batch.keysIn[p].each {
			if part.data[k] != batch.copies[k] {
				return false
			}
		}
	}
	batch.parts = 0
	m.reply(s, i, batch.replyOf(i))
	return true
}

// deliverPrepare applies PREPARE, and gives the vote to the coordinator unless it is lost.
func (m *model) deliverPrepare(s *state, n, p int, lost bool) bool {
	batch := &s.batches[n]
	if !batch.sent || !batch.parts.has(p) {
		return false
	}
	vote := m.prepare(s, n, p)
	own := batch.own()
	m.say("%c: PREPARE %v: %v%s", 'A'+p, batch.id, vote, lostText(lost))
	if lost || own.outcome != open {
		return true
	}
	own.hear(vote, p, batch.parts)
	batch.calledOff = own.outcome == abort
	if own.outcome == commit && !batch.all {
		for i := range batch.jobs.each {
			m.reply(s, i, batch.replyOf(i))
		}
	}
	return true
}

// giveUp is a time-out. Only the coordinator that has made the batch may abort it for that.
func (m *model) giveUp(s *state, n, epoch int) bool {
	batch := &s.batches[n]
	o := &batch.by[epoch-1]
	may := epoch == batch.id.epoch() || (o.asks && m.shortcut == successorTimesOut)
	if !may || !batch.sent || o.outcome != open {
		return false
	}
	o.decide(abort)
	m.say("coordinator %d gives up on %v", epoch, batch.id)
	return true
}

// deliverFinish applies FINISH from a coordinator that knows the outcome.
func (m *model) deliverFinish(s *state, n, p, epoch int) bool {
	batch := &s.batches[n]
	outcome := batch.by[epoch-1].outcome
	if outcome == open || !batch.parts.has(p) {
		return false
	}
	r := m.finish(s, n, p, epoch, outcome == commit)
	if r == accepted && outcome == abort && epoch == batch.id.epoch() {
		batch.calledOff = true
	}
	m.say("%c: FINISH %v %v from coordinator %d: %v", 'A'+p, batch.id, outcome, epoch, r)
	return true
}

// deliverFence is the recovery of a batch of an earlier epoch. It can begin once a partition has the
// batch pending.
func (m *model) deliverFence(s *state, n, p, epoch int, lost bool) bool {
	batch := &s.batches[n]
	o := &batch.by[epoch-1]
	isSuccessor := s.won.has(epoch) && epoch > batch.id.epoch()
	if !isSuccessor || !batch.parts.has(p) || !(o.asks || s.isPending(n)) {
		return false
	}
	o.asks = true
	r := m.fence(s, n, p, epoch)
	m.say("%c: FENCE from coordinator %d: %v is %v%s", 'A'+p, epoch, batch.id, r, lostText(lost))
	if !lost && o.outcome == open {
		o.hear(r, p, batch.parts)
	}
	return true
}

func (s *state) isPending(n int) bool {
	for p := range s.parts {
		if int(s.parts[p].pending) == n+1 {
			return true
		}
	}
	return false
}

func lostText(lost bool) string {
	if lost {
		return " (answer lost)"
	}
	return ""
}
