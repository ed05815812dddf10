package coordinator

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// Recovery ends the batches that earlier coordinators have left pending. After its FENCE, a partition accepts
// no PREPARE from an earlier coordinator. So a participant that has not voted yes by then never will.

// outcome is the decision about a pending batch.
type outcome uint8

const (
	undecided outcome = iota
	committed
	aborted
)

// decide returns the outcome of a pending batch from its participants' answers to FENCE. An answer is nil if it
// has not arrived yet. The batch is committed if one participant has already committed it, or if all have it
// pending. It is aborted if one participant has neither. In any other case, decide must wait for more answers.
func decide(id txn.ID, answers []*txn.Answer) outcome {
	if mutant.On(mutant.SuccessorAborts) {
		return aborted // bug: a client may have the reply of this batch
	}
	var silent, unprepared bool
	for _, a := range answers {
		switch {
		case a == nil:
			silent = true
		case slices.Contains(a.Shared, id):
			return committed
		case a.Pending != id:
			unprepared = true
		}
	}
	switch {
	case mutant.On(mutant.SuccessorCommits): // bug: a partition may never have seen the batch
	case unprepared:
		return aborted
	case silent:
		return undecided // all may have voted yes, and a client may have its reply
	}
	return committed
}

// fenceAll makes sure that the first n partitions get their FENCE.
func (e *epoch) fenceAll(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addParticipants(n)
}

// addParticipants is fenceAll with e.mu held.
func (e *epoch) addParticipants(n int) {
	for partition := len(e.participants); partition < n; partition++ {
		e.participants = append(e.participants, &participant{term: e.node.Term(partition)})
		e.start(func() { e.fence(partition) })
	}
}

// fence waits for a partition's answer to FENCE, and ends the batches that can be decided then.
func (e *epoch) fence(partition int) {
	answer, ok := e.sendFence(partition)
	if !ok {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.participants[partition]
	p.fence = &answer
	if !answer.Pending.IsZero() {
		p.undecided = true
		e.addParticipants(slices.Max(answer.Participants) + 1) // this node may not know of a split yet
	}
	e.finishDecided()
	e.notify()
}

// finishDecided sends FINISH for each pending batch whose outcome is known. e.mu is held.
func (e *epoch) finishDecided() {
	for partition, p := range e.participants {
		if !p.undecided {
			continue
		}
		var answers []*txn.Answer
		for _, other := range p.fence.Participants {
			answers = append(answers, e.participants[other].fence)
		}
		if outcome := decide(p.fence.Pending, answers); outcome != undecided {
			p.undecided = false
			e.recovered.Add(1)
			e.finish(partition, p.fence.Pending, outcome == committed, nil)
		}
	}
}

// sendFence returns a partition's answer to FENCE, or false if the epoch has ended.
func (e *epoch) sendFence(partition int) (txn.Answer, bool) {
	message := &txn.Fence{Epoch: e.number}
	request := exchange.Request{Kind: exchange.Fence, Partition: partition, Body: message.Append(nil)}
	return e.awaitAnswer(e.exchange.Start(request), request)
}

// recheckNewLeaders starts a recheck of each partition that has a new term.
func (e *epoch) recheckNewLeaders() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for partition, p := range e.participants {
		if term := e.node.Term(partition); term > p.term {
			p.term = term
			p.rechecks++
			e.start(func() { e.recheck(partition, p) })
		}
	}
}

// recheck unlocks a batch that is pending although the partition has confirmed its FINISH. With a weak fsync policy,
// that entry is lost if the partition's majority loses power. Nobody knows the outcome any more, so the partition
// loses its share of the batch, like its other writes of that moment.
func (e *epoch) recheck(partition int, p *participant) {
	e.mu.Lock()
	for !p.idle() {
		progress := e.nextProgress()
		e.mu.Unlock()
		select {
		case <-progress:
		case <-e.ctx.Done():
			return
		}
		e.mu.Lock()
	}
	e.mu.Unlock()
	answer, ok := e.sendFence(partition)

	e.mu.Lock()
	defer e.mu.Unlock()
	if ok && !answer.Pending.IsZero() {
		e.finish(partition, answer.Pending, false, nil)
	}
	p.rechecks--
	e.notify()
}
