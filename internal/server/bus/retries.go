package bus

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file orders a client's messages across a retry. A retried script or transaction that has
// already committed receives its stored reply, which does not say whether it published anything, or
// in which log entry. The reply must therefore wait for the messages of every entry that has been
// applied so far. Otherwise, the client's next message could overtake them.
//
// This node's own queues are not enough. It may have loaded the stored reply from a snapshot, or
// have looked it up in a partition of which it has no replica. It therefore also waits for the queues
// that the other nodes report.

// newcomerTime is how long after its start a node may be unaware of other servers' subscribers.
const newcomerTime = 2 * lossTimeout

// mayHaveSubscribers reports whether any server could notice the order of messages.
func (b *Bus) mayHaveSubscribers() bool {
	return len(b.own.counts) > 0 || len(b.tables.byServer) > 0 || b.lastTick.Sub(b.startedAt) < newcomerTime
}

// retryCondition returns the condition for which a retried request must wait, or nil if it need not
// wait at all.
func (b *Bus) retryCondition() (ready func() bool) {
	newest := b.queues.newest()
	if !b.o.Standalone && b.mayHaveSubscribers() {
		others := &queueSurvey{since: b.now, applied: map[*peer]logPositions{}, clearedAt: map[*peer]time.Duration{}}
		b.syncWantedAt = b.now // request the reports immediately
		return func() bool { return others.isDone(b) && allDispatched(newest) }
	}
	if b.now-b.queues.usedAt > lossTimeout && b.queues.bytes == 0 {
		return nil
	}
	return func() bool { return allDispatched(newest) }
}

// A queueSurvey waits until the other nodes have delivered the messages of the entries that they had
// applied when it began, and this node has delivered them too.
type queueSurvey struct {
	since time.Duration
	// applied holds each node's first unapplied entries, according to its first report after since.
	applied map[*peer]logPositions
	// clearedAt is the time of the first report in which a node had no earlier entry queued.
	clearedAt map[*peer]time.Duration
}

func (s *queueSurvey) isDone(b *Bus) bool {
	done := b.peers.known
	for _, p := range b.peers.all {
		s.update(p)
		if s.applied[p] == nil && b.now-s.since > lagTimeout {
			p.lagging = true
		}
		isSkipped := p.failing || b.isSick(p) || (p.lagging && s.applied[p] == nil)
		isCleared := s.clearedAt[p] != 0 && p.syncedAt >= s.clearedAt[p]
		done = done && (isSkipped || isCleared)
	}
	return done
}

// update takes the latest report of p into account.
func (s *queueSurvey) update(p *peer) {
	if p.reportAt < s.since || s.clearedAt[p] != 0 {
		return
	}
	if s.applied[p] == nil {
		s.applied[p] = logPositions{}
		s.applied[p].merge(p.report.Applied...)
	}
	isEarlier := func(first wire.EntryPosition) bool { return first.Before(s.applied[p][first.Partition]) }
	if !slices.ContainsFunc(p.report.Queued, isEarlier) {
		s.clearedAt[p] = p.reportAt
	}
}
