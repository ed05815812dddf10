package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// WATCH returns the changes of a key or prefix behind a place, and waits for the first one. The changes are in the memory of each replica (package
// replica), so a client that reads slowly costs no memory here, and it can continue at another replica. See docs/decisions/0037.

const (
	watchPageBytes = 1 << 20          // size at which a reply ends
	watchMaxWait   = 30 * time.Second // for the first change
	// watchLooks is how often a waiting request checks whether this node still leads the partition.
	watchLooks = time.Second
	// watchKept is how long changes are remembered after the last request, in log time. Every watchRenew, a request extends it with an entry.
	watchKept  = 10 * time.Minute
	watchRenew = time.Minute
	// maxWatchedKeyBytes limits a watched key or prefix. Every replica keeps up to 4,096 of them for
	// each partition, so they take at most 8 MiB, as their changes do.
	maxWatchedKeyBytes = 2 << 10
	// watchRequestBytes is about the memory of a waiting request: its goroutine and timers.
	watchRequestBytes = 8 << 10
)

var (
	errCompacted      = &wire.Error{Status: wire.Compacted, Text: "the changes since this place are not known any more, or were never watched: read the keys again, and begin a new watch"}
	errWatchPartition = &wire.Error{Status: wire.InvalidArgument, Text: "there is no such partition"}
	errWatchKey       = &wire.Error{Status: wire.TooLarge, Text: "a watched key or prefix may have 2 KiB"}
	errWatchRoom      = &wire.Error{Status: wire.Busy, Text: "buffer-limit has no room for another watch"}
	errEventsEnd      = &wire.Error{Status: wire.ShuttingDown, Text: "the server is shutting down"}
)

// decodeWatch reads a WATCH, and checks the user's right to all keys that it can show.
func (s *Session) decodeWatch(req *wire.Request, partitions int) (b wire.WatchBody, err error) {
	switch err := b.Decode(req.Body, &s.srv.limits); {
	case err != nil:
		return b, err
	case !s.login.mayUse(b.Key):
		return b, errKeyForbidden
	case req.OpFlags&wire.WatchEvents != 0 && (req.OpFlags != wire.WatchEvents|wire.WatchPrefix || len(b.Key) > 0):
		return b, wire.ErrConflict
	case len(b.Key) > maxWatchedKeyBytes:
		return b, errWatchKey
	case req.OpFlags&wire.WatchPrefix != 0 && uint64(b.Partition) >= uint64(partitions):
		return b, s.noPartition(int(b.Partition), errWatchPartition)
	}
	return b, nil
}

// mayStillWatch checks the user's rights again when a request has waited. It is safe for concurrent use.
func (s *Session) mayStillWatch(key []byte) *wire.Error {
	switch user := s.sharedUser(); {
	case user == nil:
		return errUserGone
	case !user.AllowsKey(key):
		return errKeyForbidden
	}
	return nil
}

func (s *nativeSession) watch(req *wire.Request) error {
	b, err := s.decodeWatch(req, s.srv.partitionCount())
	if err != nil {
		return err
	}
	prefix := req.OpFlags&wire.WatchPrefix != 0
	p := s.srv.partition(b.Key)
	if prefix {
		p = s.srv.partitions[b.Partition]
	}
	if s.clustered {
		if err := s.srv.node.Leader(p); err != nil {
			return err
		}
	}
	f := &watchRequest{srv: s.srv, p: p, key: string(b.Key), prefix: prefix, from: b.From}
	if req.OpFlags&wire.WatchBegin != 0 {
		s.startTiming(req)
		return s.submit(req, p, f.begins(s.now), commandReply{})
	}
	limit := min(time.Duration(b.WaitMs)*time.Millisecond, watchMaxWait)
	await := f.await
	if req.OpFlags&wire.WatchEvents != 0 {
		await = f.awaitEvents
	}
	size := watchRequestBytes + len(f.key)
	if !s.account.Take(size) {
		return errWatchRoom
	}
	s.async(func(_ context.Context, w *wait) {
		defer s.account.Give(size)
		body, err := await(limit)
		if denied := s.mayStillWatch([]byte(f.key)); denied != nil {
			err = denied
		}
		w.began = time.Now() // the time of waiting is not the request's
		w.answer(body, err)
	}, func() { s.depend(p.Latest()) })
	return nil
}

// watches counts the requests that wait for changes, and ends them when the server stops.
type watches struct {
	ctx     context.Context
	end     context.CancelFunc
	waiting atomic.Int64
	sent    atomic.Uint64 // changes
	gone    atomic.Uint64 // requests whose changes were not known any more
}

// watchRequest is a WATCH that waits for changes.
type watchRequest struct {
	srv    *Server
	p      *node.Partition
	key    string
	prefix bool
	from   wire.Place
}

// begins returns the entry that begins the watch, or extends it.
func (f *watchRequest) begins(now int64) []byte {
	return command.AppendWatch(command.Begin(nil), command.Watch{Key: f.key, Prefix: f.prefix, Until: now + watchKept.Milliseconds()})
}

// await returns the changes behind a place, or none after the time limit. It then returns a later place, so that the client keeps up with the
// log.
func (f *watchRequest) await(limit time.Duration) ([]byte, error) {
	f.srv.watches.waiting.Add(1)
	defer f.srv.watches.waiting.Add(-1)
	end := time.NewTimer(limit)
	defer end.Stop()
	look := time.NewTicker(watchLooks)
	defer look.Stop()
	for over := false; ; {
		c, err := f.changes()
		if err != nil {
			return nil, err
		}
		f.renew(c.Until)
		if len(c.Bodies) > 0 || over {
			f.srv.watches.sent.Add(uint64(len(c.Bodies)))
			return wire.AppendWatchReply(nil, c.Next, c.Bodies), nil
		}
		select {
		case <-c.News:
		case <-end.C:
			over = true
		case <-f.srv.watches.ctx.Done():
			over = true
		case <-look.C:
			over = !f.srv.node.Leads(f.p) // the next request goes to the leader
		}
	}
}

// awaitEvents is await for a request with the flag wire.WatchEvents.
func (f *watchRequest) awaitEvents(limit time.Duration) ([]byte, error) {
	f.srv.watches.waiting.Add(1)
	defer f.srv.watches.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(f.srv.watches.ctx, limit)
	defer cancel()
	reply := f.srv.hub.ReadEvents(ctx, f.p.Number, f.from.Index)
	if f.srv.watches.ctx.Err() != nil {
		return nil, errEventsEnd // an empty reply would be followed by the next request at once
	}
	return reply, nil
}

// changes returns the changes behind the place. A new leader may not have applied the entry that began the watch yet, so a refusal has to wait until
// it has applied all that is committed.
func (f *watchRequest) changes() (c node.Changes, err error) {
	for current := false; ; current = true {
		c, ok := f.srv.node.Changes(f.p, f.key, f.prefix, f.from, watchPageBytes)
		if ok {
			return c, nil
		}
		if current && !f.prefix && f.srv.partition([]byte(f.key)) != f.p {
			return c, node.ErrNoLeader // the partition was split: the client asks the one that has the key now
		}
		if current {
			f.srv.watches.gone.Add(1)
			return c, errCompacted
		}
		allowed := make(permission, 1)
		if grant, err := f.srv.node.BeginRead(f.p, wire.Linearizable, 0, allowed); err != nil {
			return c, err
		} else if !grant.Wait {
			continue
		}
		if err := <-allowed; err != nil {
			return c, err
		}
	}
}

// permission is a node.ReadWaiter that passes on the result.
type permission chan error

func (r permission) Done()            { r <- nil }
func (r permission) Failed(err error) { r <- err }

// renew extends the watch if its time is soon over.
func (f *watchRequest) renew(until int64) {
	now := f.srv.nowMs()
	if until-now > (watchKept-watchRenew).Milliseconds() || !f.srv.node.Leads(f.p) {
		return
	}
	if pos, err := f.srv.node.Submit(f.p, now, f.begins(now), nil); err == nil {
		_ = f.srv.local.Log.Settle(pos) // after an error, the process ends
	}
}
