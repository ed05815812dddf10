package engine

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// The change feed: a native WATCH returns the changes of a key or prefix after a position in the log. If there
// are none, it waits for the first one. Each replica keeps the changes in its memory (package statemachine). So a
// client that reads slowly costs no memory here, and it can continue at another replica. See docs/decisions/0037.

const (
	feedPageBytes = 1 << 20          // a reply ends when it has reached this size
	feedMaxWait   = 30 * time.Second // the longest wait for the first change
	// feedLeaderCheck is how often a waiting request checks whether this node still leads the partition.
	feedLeaderCheck = time.Second
	// feedKept is how long a partition keeps changes after the last request, in log time. Once in each
	// feedRenewal, a request writes an entry that extends this time.
	feedKept    = 10 * time.Minute
	feedRenewal = time.Minute
	// feedRequestBytes is about the memory of a waiting request: its goroutine and timers.
	feedRequestBytes = 8 << 10
)

// The errors of this file are shared, so never change them.
var (
	errCompacted = wire.NewError(wire.Compacted,
		"the changes since this place are not known any more, or were never watched: "+
			"read the keys again, and begin a new watch")
	errFeedMemory = wire.NewError(wire.Busy, "buffer-limit has no room for another watch; try again, or raise it")
)

type feedCounters struct {
	waiting   atomic.Int64
	sent      atomic.Uint64
	compacted atomic.Uint64
	large     largePages
}

// FeedStats returns the number of requests that wait for changes now, the changes that were sent, and
// the requests whose changes were not known any more.
func (e *Engine) FeedStats() (waiting int64, sent, compacted uint64) {
	return e.feeds.waiting.Load(), e.feeds.sent.Load(), e.feeds.compacted.Load()
}

// feedReader waits for the changes of a key or prefix.
type feedReader struct {
	engine    *Engine
	partition *partition.Partition
	key       string
	prefix    bool
	from      wire.WatchPosition
	timeline  changelog.Timeline // first that of from, and later that of the reply
	offset    wire.VersionOffset // is added to the indexes that clients see
}

// readFeed executes a native WATCH.
func (c *Conn) readFeed(r *request.Request, out *request.Reply) (pending bool, err error) {
	e := c.engine
	body, flags := &r.Query.Watch, r.Query.Flags
	f := &feedReader{engine: e, partition: e.Partition(body.Key), key: string(body.Key), from: body.From}
	f.timeline = changelog.Timeline(body.Timeline)
	if flags&wire.WatchPrefix != 0 {
		f.prefix = true
		f.partition, err = e.numbered(body.Partition, r.Clustered)
		if err != nil {
			return false, err
		}
	}
	if r.Clustered {
		if err := e.Leadership.Leader(f.partition); err != nil {
			return false, err
		}
	}
	if flags&wire.WatchBegin != 0 {
		return c.beginWatch(r, out, f), nil
	}

	limit := min(time.Duration(body.WaitMs)*time.Millisecond, feedMaxWait)
	size := feedRequestBytes + len(f.key)
	if !c.client.Take(size) {
		return false, errFeedMemory
	}
	read := f.read
	if flags&wire.WatchEvents != 0 {
		read = f.readEvents
	}
	c.inBackground(func(later *request.Reply) (err error) {
		defer c.client.Give(size)
		e.feeds.waiting.Add(1)
		defer e.feeds.waiting.Add(-1)
		later.W.Buf, err = read(limit)
		later.Head.Version = uint64(f.timeline)
		later.Waited = true
		later.Position = f.partition.Latest()
		return cmp.Or(request.MayStillWatch(c.client, wire.OpWatch, []byte(f.key), f.prefix), err)
	})
	return true, nil
}

// numbered returns the partition with a number from a request.
func (e *Engine) numbered(number uint32, clustered bool) (*partition.Partition, error) {
	switch {
	case uint64(number) < uint64(len(e.Present())):
		return e.Partitions[number], nil
	case clustered && uint64(number) < uint64(len(e.Partitions)):
		return nil, partition.ErrNotHere // this node may have missed many automatic splits
	}
	return nil, request.ErrNoPartition
}

// appendBegin appends the op that begins the feed, or extends it.
func (f *feedReader) appendBegin(entry []byte, now int64) []byte {
	return command.AppendWatch(entry, command.Watch{Key: f.key, Prefix: f.prefix, Until: now + feedKept.Milliseconds()})
}

// read returns the changes after f.from, or no change when the time limit has passed. Even then the reply has a
// later position, so that the client keeps up with the log.
func (f *feedReader) read(limit time.Duration) ([]byte, error) {
	e := f.engine
	end := time.NewTimer(limit)
	defer end.Stop()
	leaderCheck := time.NewTicker(feedLeaderCheck)
	defer leaderCheck.Stop()
	f.offset = e.Versions.VersionOffset()
	if f.offset > 0 && f.from.Index <= uint64(f.offset) { // the watch is older than a restore
		return nil, errCompacted
	}
	f.from.Index = f.offset.Index(f.from.Index)
	for over := false; ; {
		changes, err := f.changes()
		if err != nil {
			return nil, err
		}
		f.renew(changes.Until)
		if len(changes.Bodies) > 0 || over {
			f.timeline = changes.Timeline
			e.feeds.sent.Add(uint64(len(changes.Bodies)))
			return f.reply(&changes)
		}
		select {
		case <-changes.News:
		case <-end.C:
			over = true
		case <-e.draining.Done():
			over = true
		case <-leaderCheck.C:
			over = !e.Leadership.Leads(f.partition) // the next request goes to the leader
		}
	}
}

// reply encodes changes with the versions that clients see.
func (f *feedReader) reply(changes *statemachine.Changes) ([]byte, error) {
	changes.Next.Index = f.offset.Version(changes.Next.Index)
	reply := wire.AppendWatchReply(nil, changes.Next, nil)
	for _, body := range changes.Bodies {
		var c wire.Change
		if _, err := c.Decode(body); err != nil {
			return nil, err
		}
		c.At.Index = f.offset.Version(c.At.Index)
		if c.Type != wire.ChangeSplit { // a split has the number of a partition in Previous
			c.Previous = f.offset.Version(c.Previous)
		}
		reply = c.Append(reply)
	}
	return reply, nil
}

// readEvents works like read, but returns the keyspace events that a proxy relays to its clients.
func (f *feedReader) readEvents(limit time.Duration) ([]byte, error) {
	e := f.engine
	ctx, cancel := context.WithTimeout(e.draining, limit)
	defer cancel()
	reply := e.Host.ReadEvents(ctx, f.partition.Number, f.from.Index)
	if e.draining.Err() != nil {
		return nil, dataset.ErrShuttingDown // after an empty reply, the proxy would ask again at once
	}
	return reply, nil
}

// changes returns the changes after f.from. A new leader may not have applied the entry that began the feed yet.
// So before changes refuses a request, it waits until the node has applied everything that is committed.
func (f *feedReader) changes() (statemachine.Changes, error) {
	e := f.engine
	changes, ok := e.Node.ChangeLog().Watched(f.partition, f.key, f.prefix, f.from, feedPageBytes)
	if ok && f.checkTimeline() == nil {
		return changes, nil
	}
	if _, err := e.AwaitReadBarrier(f.partition); err != nil {
		return changes, err
	}
	changes, ok = e.Node.ChangeLog().Watched(f.partition, f.key, f.prefix, f.from, feedPageBytes)
	switch forked := f.checkTimeline(); {
	case forked != nil:
		return changes, wire.NewError(wire.OtherTimeline, forked.Error())
	case ok:
		return changes, nil
	case !f.prefix && e.Partition([]byte(f.key)) != f.partition:
		return changes, partition.ErrNoLeader // after a split, the client asks the partition that has the key
	}
	e.feeds.compacted.Add(1)
	return changes, errCompacted
}

// checkTimeline returns an error if the client's position comes from another log, for example from before a
// restore.
func (f *feedReader) checkTimeline() error {
	seen := changelog.Cursor{Partition: f.partition.Number, Index: f.from.Index, Timeline: f.timeline}
	if f.from.Seen == 0 {
		seen.Index--
	}
	return f.partition.Lineage().Check(seen)
}

// renew extends the time for which the partition keeps the changes, if the last extension is older than
// feedRenewal.
func (f *feedReader) renew(until int64) {
	e := f.engine
	now := e.Node.Now()
	if until-now > (feedKept-feedRenewal).Milliseconds() || !e.Leadership.Leads(f.partition) {
		return
	}
	part := partition.Part{Partition: f.partition, Entry: f.appendBegin(command.Begin(nil), now)}
	if position, err := e.Commit(&dataset.Submission{Now: now, Parts: []partition.Part{part}}); err == nil {
		_ = e.Set.Log.FlushLog(position) // after an error of the log, the process ends
	}
}
