package pubsub

import (
	"cmp"
	"context"
	"maps"
	"runtime"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file polls one partition's feed. Each poll carries a filter, so that the leader returns only
// the events that this process's clients need. The package comment explains how the filter is
// widened without losing an event.

const (
	// pollWait is how long a leader waits for an event before it sends an empty reply.
	pollWait = time.Second
	// pollTimeout is the timeout for one poll. It bounds how stale a client's cache can become when
	// a leader is lost.
	pollTimeout = 3 * time.Second
	// pollBackoff is the delay before a failed poll is retried.
	pollBackoff = 500 * time.Millisecond

	// maxFilterBytes limits the size of a filter, in which a key occupies keyHashBytes. If the
	// clients need more, the poller asks for all events.
	maxFilterBytes = 16 << 10
	keyHashBytes   = 4
	// pausePerByte spaces out the polls that carry a large filter, which would otherwise use more
	// bandwidth than the filter saves. Pauses below a millisecond are skipped.
	pausePerByte = time.Microsecond
	// maxInterruptions is the number of polls in a row that may be interrupted. The next one asks
	// for all events, so that new prefixes cannot keep every poll from completing.
	maxInterruptions = 3
	// maxMarks limits the length of poller.marks.
	maxMarks = 256
)

// A moment is a point in the life of a relay. Moments are ordered by seq, because two of them can
// have the same time.
type moment struct {
	seq uint64
	at  time.Time
}

// A mark records a reply from the leader. A key that was read after the reply was received reflects
// all events before its position.
type mark struct {
	received   moment
	position   uint64
	leaderTime time.Duration // zero if the poll had no filter
}

// A poller follows the feed of one partition.
type poller struct {
	relay     *relay
	partition int
	id        uint64 // see wire.EventFilter.Reader

	// These fields are used only by the poller's goroutine.
	position uint64
	marks    []mark // of the latest replies, oldest first

	// The remaining fields are guarded by relay.mu.

	// keys holds the partition's tracked keys. Each maps to the moment.seq from which on its
	// changes are reported. added holds those whose past changes have yet to be requested.
	keys  map[string]uint64
	added map[string]moment
	// unfilteredSince is the moment.seq since which all polls have asked for all events, or 0 if the
	// latest poll did not.
	unfilteredSince uint64
	current         *poll // nil unless a poll is in flight
	// awaitedSince is the time at which clients began to wait for the next reply, or zero.
	awaitedSince time.Time
}

// A poll is one request to the partition's leader.
type poll struct {
	filter      wire.EventFilter
	added       map[string]moment // taken from poller.added
	waits       bool              // whether the leader waits for an event
	interrupted chan struct{}
}

// track makes sure that the table learns of every change to key since a request began. relay.mu
// must be held.
func (p *poller) track(key string, began moment) {
	if since, ok := p.keys[key]; ok && since <= began.seq {
		return
	}
	if p.keys == nil {
		p.keys = map[string]uint64{}
	}
	p.keys[key] = began.seq
	if p.unfilteredSince != 0 && p.unfilteredSince < began.seq {
		return // no event has been skipped
	}
	p.add(key, began)
	if p.current != nil && p.current.waits {
		p.interrupt()
	}
}

// add makes the next poll ask for the changes to key since began. relay.mu must be held.
func (p *poller) add(key string, began moment) {
	if p.added == nil {
		p.added = map[string]moment{}
	}
	p.added[key] = began
}

// interrupt abandons the poll in flight, whose reply will be ignored. relay.mu must be held.
func (p *poller) interrupt() {
	for key, began := range p.current.added {
		if p.keys[key] == began.seq {
			p.add(key, began)
		}
	}
	close(p.current.interrupted)
	p.current = nil
}

// run polls the partition's leader until ctx is done. After a failed poll, it invalidates all keys,
// because changes may have gone unnoticed. It does the same after the first poll, for the keys that
// were read before polling began, or that were tracked by the poller of a split's parent.
func (p *poller) run(ctx context.Context) {
	table := &p.relay.hub.proxied
	for first := true; ctx.Err() == nil; first = false {
		began := time.Now()
		poll, reply, err := p.complete(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil || first {
			table.invalidateAll()
		}
		pause := pollBackoff
		if err == nil {
			p.receive(poll, &reply)
			pause = time.Duration(poll.filter.Size())*pausePerByte - time.Since(began)
		}
		p.relay.mu.Lock()
		p.awaitedSince = time.Time{}
		p.relay.mu.Unlock()
		if pause >= time.Millisecond {
			timeutil.Sleep(ctx, pause)
		}
	}
}

// complete sends polls until one of them finishes without being interrupted. An interrupted poll is
// not canceled, which would count as a failed request. The leader completes it when it receives the
// next one.
func (p *poller) complete(ctx context.Context) (*poll, wire.FilteredEvents, error) {
	deadline := time.Now().Add(pollTimeout)
	for interruptions := 0; ; interruptions++ {
		poll := p.begin(interruptions)
		from := p.position
		var reply wire.FilteredEvents
		var err error
		done := make(chan struct{})
		p.relay.work.Go(func() {
			ctx, cancel := context.WithDeadline(ctx, deadline)
			defer cancel()
			reply, err = p.send(ctx, poll, from)
			close(done)
		})
		select {
		case <-done:
		case <-poll.interrupted:
		}
		p.relay.mu.Lock()
		completed := p.current == poll
		p.current = nil
		p.relay.mu.Unlock()
		if completed {
			return poll, reply, err
		}
	}
}

// begin prepares the next poll, after the given number of polls have been interrupted.
func (p *poller) begin(interruptions int) *poll {
	r := p.relay
	r.mu.Lock()
	defer r.mu.Unlock()
	next := &poll{interrupted: make(chan struct{}), added: p.added}
	p.added = nil
	next.waits = len(next.added) == 0 && p.awaitedSince.IsZero()
	p.current = next

	f := &next.filter
	f.Reader = p.id
	f.Rewind = p.position
	if len(next.added) > 0 {
		earliest := slices.MinFunc(slices.Collect(maps.Values(next.added)), func(a, b moment) int {
			return cmp.Compare(a.seq, b.seq)
		})
		f.Rewind = p.markBefore(earliest).position
	}
	fits := len(p.keys)*keyHashBytes+r.prefixBytes <= maxFilterBytes
	if fits && r.prefixes[""] == 0 && interruptions < maxInterruptions {
		f.Prefixes = slices.Sorted(maps.Keys(r.prefixes))
		for key := range p.keys {
			f.Hashes = append(f.Hashes, wire.KeyHash([]byte(key)))
		}
		f.Normalize()
		p.unfilteredSince = 0
	} else {
		f.Prefixes = []string{""}
		p.unfilteredSince = cmp.Or(p.unfilteredSince, r.now().seq)
	}
	return next
}

// markBefore returns the last mark that precedes m. If there is none, it returns the zero mark,
// whose position is out of range in every feed.
func (p *poller) markBefore(m moment) mark {
	i, _ := slices.BinarySearchFunc(p.marks, m.seq, func(mark mark, seq uint64) int {
		return cmp.Compare(mark.received.seq, seq)
	})
	if i == 0 {
		return mark{}
	}
	return p.marks[i-1]
}

// send sends a poll for the events starting at position from, and waits for the reply. It omits a
// filter that would have no effect.
func (p *poller) send(ctx context.Context, poll *poll, from uint64) (events wire.FilteredEvents, err error) {
	body := wire.WatchBody{Partition: uint32(p.partition), From: wire.WatchPosition{Index: from}}
	if poll.waits {
		body.WaitMs = uint32(pollWait.Milliseconds())
	}
	req := wire.Request{Op: wire.OpWatch, OpFlags: wire.WatchPrefix | wire.WatchEvents, Body: body.Append(nil)}
	filtered := !poll.filter.MatchesAll() || len(poll.added) > 0
	if filtered {
		req.OpFlags |= wire.WatchFilter
		req.Body = poll.filter.Append(req.Body)
	}
	var reply wire.Response
	err = p.relay.hub.cluster.Forward(ctx, p.partition, &req, &reply)
	if err := cmp.Or(err, reply.Err()); err != nil {
		return events, err
	}
	if filtered {
		return wire.DecodeFilteredEvents(reply.Body)
	}
	events.Events, err = wire.DecodeEvents(reply.Body)
	return events, err
}

// receive delivers the events in a reply to this process's clients.
func (p *poller) receive(poll *poll, reply *wire.FilteredEvents) {
	h := p.relay.hub
	latest := mark{p.relay.now(), reply.Next, reply.Now}
	for i := range reply.List {
		e := &reply.List[i]
		replayed := i < reply.Replayed
		switch {
		case e.AllKeys() && replayed:
			for key := range poll.added {
				h.proxied.invalidateReaders(invalidation{key: key})
			}
		case e.AllKeys():
			h.proxied.invalidateAll()
			p.marks = nil // they may belong to another node's feed
		case invalidates(e.Class) && h.proxied.mayBeTracked(e.Key):
			inv := invalidation{key: string(e.Key), version: e.Version}
			concernsReaders := !replayed
			if began, added := poll.added[inv.key]; added {
				concernsReaders = reply.Times[i] >= leaderTimeAt(began, p.markBefore(began), latest)
			}
			if concernsReaders {
				h.proxied.invalidateReaders(inv)
			}
			if !replayed {
				h.proxied.broadcast(inv)
			}
		}
	}
	p.position = reply.Next
	if len(p.marks) == maxMarks {
		p.marks = slices.Delete(p.marks, 0, maxMarks/2)
	}
	p.marks = append(p.marks, latest)
}

// leaderTimeAt returns a time that the leader's clock had already shown at moment m, which lies
// between two marks. An earlier event is reflected in everything that was read after m.
//
// Each mark gives an estimate, which is too low by the time that its reply was in transit. If this
// process's clock is slower than the leader's or has stopped, the estimate from the earlier mark is
// lower still. If the leader's clock is the slower one, so is the estimate from the later mark. The
// minimum is therefore safe whichever clock is wrong.
func leaderTimeAt(m moment, before, after mark) time.Duration {
	// The margin allows for the resolution of the clocks.
	margin := 100 * time.Microsecond
	if runtime.GOOS == "windows" {
		margin = 32 * time.Millisecond
	}
	forward := before.leaderTime + m.at.Sub(before.received.at)
	backward := after.leaderTime - after.received.at.Sub(m.at)
	return min(forward, backward) - margin
}
