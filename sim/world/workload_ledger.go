//go:build simulated

package world

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/types"
)

// ledger is a workload that writes with client.Batch. Its data is easy to verify, so the scan,
// watch and backup workloads check their results against it as well. There are two kinds of data:
//
//   - Pairs of counters in the same partition. Each write batch increments both counters of a pair,
//     so they must always be equal.
//   - Items, whose value equals their key. Each write batch creates several items in arbitrary
//     partitions. An item is created once and deleted at most once.
type ledger struct {
	*user
	pairs [3]pair
	items []item
}

type pair struct {
	keys  [2]string
	sent  int64           // number of increments that may have taken effect
	acked []client.Result // acknowledged results for the first key
}

// item records when an item was created and deleted, according to the history's clock. A zero time
// means that the event has not happened yet.
type item struct {
	created           time.Duration // when the creation was acknowledged
	deleting, deleted time.Duration // when the deletion was sent, and when it was acknowledged
}

// mustExist reports whether a read that started at time since must find the item.
func (it item) mustExist(since time.Duration) bool {
	return it.created != 0 && it.created < since && it.deleting == 0
}

// mustBeGone reports whether a read that started at time since must not find the item.
func (it item) mustBeGone(since time.Duration) bool { return it.deleted != 0 && it.deleted < since }

const pairPrefix, itemPrefix = "pair-", "item-"

func itemKey(i int) string { return itemPrefix + strconv.Itoa(i) }

func newLedger(w *World) *ledger {
	l := &ledger{user: w.newUser("ledger", 0)}
	for i := range l.pairs {
		tag := fmt.Sprintf("%s{%d-%d}", pairPrefix, w.cfg.Seed%100, i)
		l.pairs[i].keys = [2]string{tag + "a", tag + "b"}
	}
	return l
}

func (l *ledger) run(ctx context.Context) {
	l.start(ctx, l.increment)
	l.repeat(ctx, func(ctx context.Context) {
		if l.rng.IntN(2) == 0 {
			l.changeItems(ctx)
		} else {
			_, _ = l.readPair(ctx, &l.pairs[l.rng.IntN(len(l.pairs))]) // may fail during faults
		}
	})
}

func (l *ledger) increment(ctx context.Context, _ *user) {
	p := &l.pairs[l.rng.IntN(len(l.pairs))]
	var b client.Batch
	b.Increment(p.keys[0], 1)
	b.Increment(p.keys[1], 1)
	p.sent++
	r, err := l.client.Batch(ctx, &b)
	if err == nil {
		if err = r[0].Err(); r[0].Status != r[1].Status || r[0].Int != r[1].Int {
			l.w.fail("a write batch incremented %v with different results: %+v", p.keys, r)
		}
	}
	outcome := replyOf("", err).Outcome
	l.w.countEvent("batches: " + string(outcome))
	switch outcome {
	case lincheck.OK:
		l.checkCounter("a batch", p, r[0].Int, p.lowerBound()+1)
		p.acked = append(p.acked, r[0])
	case lincheck.Failed:
		p.sent--
	}
}

// lowerBound returns the most recently acknowledged value, which is a lower bound for later reads.
func (p *pair) lowerBound() int64 {
	if len(p.acked) == 0 {
		return 0
	}
	return p.acked[len(p.acked)-1].Int
}

// checkCounter fails the run unless got is at least minValue and at most the number of increments
// sent. reader names the operation in the failure message.
func (l *ledger) checkCounter(reader string, p *pair, got, minValue int64) {
	if got < minValue || got > p.sent {
		l.w.fail("%s returned %d for %v, want between %d and %d", reader, got, p.keys, minValue, p.sent)
	}
}

// readPair reads and checks both counters.
func (l *ledger) readPair(ctx context.Context, p *pair) (int64, error) {
	minValue := p.lowerBound()
	r, err := l.client.GetBatch(ctx, p.keys[:])
	if err != nil {
		return 0, err
	}
	for i := range r {
		if err := r[i].Err(); err != nil && !errors.Is(err, client.ErrNotFound) {
			return 0, err
		}
	}
	if !bytes.Equal(r[0].Value, r[1].Value) {
		l.w.fail("a read saw half of a write batch: %v are %s and %s", p.keys, r[0].Value, r[1].Value)
	}
	l.checkCounter("a read", p, counterValue(r[0].Value), minValue)
	return counterValue(r[0].Value), nil
}

func counterValue(value []byte) int64 { return int64(integer(string(value))) }

// changeItems creates several items and possibly deletes one.
func (l *ledger) changeItems(ctx context.Context) {
	const created = 4
	var b client.Batch
	first := len(l.items)
	l.items = append(l.items, make([]item, created)...)
	var acked []*time.Duration
	for i := first; i < len(l.items); i++ {
		b.Put(itemKey(i), []byte(itemKey(i)))
		acked = append(acked, &l.items[i].created)
	}
	if i := l.rng.IntN(len(l.items)); l.items[i].created != 0 && l.items[i].deleting == 0 {
		l.items[i].deleting = l.w.rec.Now()
		b.Delete(itemKey(i))
		acked = append(acked, &l.items[i].deleted)
	}
	results, _ := l.client.Batch(ctx, &b) // even after an error, some results may be known
	for i := range results {
		if results[i].Status.OK() {
			*acked[i] = l.w.rec.Now()
		}
	}
}

// A mark records the state of the ledger at the start of a scan or backup.
type mark struct {
	time        time.Duration
	lowerBounds []int64 // the lower bound for each pair
}

func (l *ledger) mark() mark {
	m := mark{time: l.w.rec.Now()}
	for i := range l.pairs {
		m.lowerBounds = append(m.lowerBounds, l.pairs[i].lowerBound())
	}
	return m
}

// checkCopy checks a set of entries that was read between since and now. The set must include every
// entry that existed throughout that interval, and must not include any entry that never existed
// during it.
func (l *ledger) checkCopy(reader string, since mark, got map[string]client.Entry) {
	for i := range l.pairs {
		for _, key := range l.pairs[i].keys {
			l.checkCounter(reader, &l.pairs[i], counterValue(got[key].Value), since.lowerBounds[i])
		}
	}
	for i, it := range l.items {
		switch e, found := got[itemKey(i)]; {
		case !found && it.mustExist(since.time):
			l.w.fail("%s that started at %v is missing %s, which was created at %v",
				reader, since.time, itemKey(i), it.created)
		case found && it.mustBeGone(since.time):
			l.w.fail("%s that started at %v contains %s, which was deleted at %v",
				reader, since.time, e.Key, it.deleted)
		case found && string(e.Value) != e.Key:
			l.w.fail("%s contains the wrong value %q for %s", reader, e.Value, e.Key)
		}
	}
}

func (l *ledger) check(ctx context.Context) {
	l.w.eventually(ctx, "a scan", func() error { return (&scans{l.user, l}).scan(ctx, 1000, 0) })
}

// checkHidden is called between two writes of the same log entry, and checks that the first write
// is not visible yet. Real goroutines can be preempted at that point but simulated goroutines
// cannot, so the replicaChecker itself attempts what a concurrent reader would do.
func (v *replicaChecker) checkHidden(t *store.Table, index uint64, entry []byte) {
	_ = types.Table().EachKey(entry, func(key []byte) { // the replica itself reports invalid entries
		h := t.Hash(key)
		if s := t.Stripe(h); s.TryLock() {
			defer s.Unlock()
			var e store.Entry
			if s.Find(h, key, &e) && e.Version == index {
				v.w.fail("a reader could see %s before all writes in the entry at index %d were applied", key, index)
			}
		}
	})
}
