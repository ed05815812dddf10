package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// sentRequest describes a request that has been sent to VegaDB and is waiting for its reply.
type sentRequest struct {
	unit                   // the replayed commands, if any
	keys     []databaseKey // keys that the request uses
	restored *fetchedValue // the value being written, for a repair
	state    bool          // the request writes the Follower's state
	replies  int           // number of replies to expect
	selects  bool          // a SELECT precedes the commands, and has an additional reply
	// deadline is the time, in Unix milliseconds on VegaDB's clock, by which the request must
	// execute, because one of its keys expires then. Zero means that there is no deadline.
	deadline int64
}

// A failure is a request that may not have had the same effect in VegaDB as on the source.
type failure struct {
	sentRequest
	err error
}

// target sends the commands of the source (the Redis server being migrated) to VegaDB over a single
// pipelined connection. The Follower's goroutine writes the commands and queues each request in
// inFlight. A separate goroutine, receive, reads the replies in the same order and records any
// failures. The Follower later repairs the keys of failed requests by fetching their values from
// the source.
type target struct {
	conn        *redis.Conn
	database    int
	clockOffset int64 // VegaDB's clock minus the local clock, in ms
	maxValue    int   // a value size that VegaDB is sure to accept

	inFlight  chan sentRequest
	closed    bool  // inFlight is closed, so nothing more may be sent
	pushed    int64 // number of requests added to inFlight
	repaired  int64 // value of pushed after the latest repair
	completed atomic.Int64
	applied   *atomic.Int64 // offset up to which all commands have replies
	replaced  atomic.Bool   // a conditional state write failed (see state.go)

	mu     sync.Mutex
	failed []failure // guarded by mu
	// suspects holds the keys of the requests in failed. A command that was sent before a failure
	// was detected can spread the inconsistency: if a list was lost, for example, LMOVE fails to
	// add an element to its destination. It is guarded by mu.
	suspects map[databaseKey]bool
	err      error // guarded by mu; why the connection failed
	done     chan struct{}
}

const (
	maxInFlight   = 16 << 10 // limit on requests awaiting a reply
	flushBytes    = 64 << 10
	clockMarginMs = 50 // uncertainty in our estimate of VegaDB's clock
)

// unknownDatabase is the value of target.database that forces a SELECT before the next request.
const unknownDatabase = -1

var (
	errLost          = errors.New("the connection to VegaDB was lost before the reply arrived")
	errWrongDatabase = errors.New("VegaDB rejected SELECT, so writes went to the wrong database")
)

// openTarget connects to VegaDB, queries its clock and value size limit, and starts the receive
// goroutine.
func openTarget(ctx context.Context, s *redis.Server, applied *atomic.Int64) (*target, error) {
	conn, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	t := &target{conn: conn, applied: applied, suspects: map[databaseKey]bool{},
		inFlight: make(chan sentRequest, maxInFlight),
		done:     make(chan struct{})}
	now, err := conn.Do("TIME")
	if err != nil || len(now.Elements) != 2 {
		_ = conn.Close() // the earlier error is more useful
		return nil, errors.Join(errors.New("VegaDB did not reply to TIME"), err)
	}
	seconds, _ := strconv.ParseInt(string(now.Elements[0].Bulk), 10, 64)
	micros, _ := strconv.ParseInt(string(now.Elements[1].Bulk), 10, 64)
	t.clockOffset = seconds*1000 + micros/1000 - nowMs()
	t.maxValue = 1 << 10 // the lowest possible limit
	if limit, err := conn.Setting("proto-max-bulk-len"); err == nil {
		n, _ := strconv.Atoi(limit)
		t.maxValue = max(t.maxValue, n)
	}
	go t.receive()
	return t, nil
}

// send adds a request to the pipeline, selecting database db first if necessary. The write function
// must add the request's commands to the connection's buffer.
func (t *target) send(s sentRequest, db int, write func(c *redis.Conn)) {
	if db != t.database {
		t.conn.Send("SELECT", strconv.Itoa(db))
		s.selects = true
		t.database = db
	}
	write(t.conn)
	t.push(s)
}

// skip records that a unit was handled without sending anything, so that the applied offset still
// advances past it.
func (t *target) skip(u *unit) { t.push(sentRequest{unit: unit{end: u.end, partial: u.partial}}) }

func (t *target) push(s sentRequest) {
	if t.conn.Buffered() > flushBytes || len(t.inFlight) == cap(t.inFlight) {
		// Flush before blocking, or the replies that free up space in inFlight would never arrive.
		t.flush()
	}
	t.inFlight <- s
	t.pushed++
}

// drain waits until every request has either received its reply or been lost.
func (t *target) drain() {
	t.flush()
	for t.completed.Load() < t.pushed {
		time.Sleep(time.Millisecond)
	}
}

// flush sends the buffered commands. On error it closes the connection, and receive then reports
// the failure.
func (t *target) flush() {
	if err := t.conn.Flush(); err != nil {
		_ = t.conn.Conn.Close() // unblocks receive
	}
}

// receive reads the replies for each request in inFlight until close is called. If the connection
// fails, it marks the remaining requests as lost.
func (t *target) receive() {
	defer close(t.done)
	for s := range t.inFlight {
		err := t.reply(&s)
		if t.broken() {
			err = errLost
		}
		// The exact execution time is unknown, but it precedes the reply. If the reply arrives near
		// or after the deadline, assume that the key had expired.
		if s.deadline != 0 && s.deadline <= nowMs()+t.clockOffset+clockMarginMs {
			err = errors.Join(err, errExpired)
		}
		t.record(&s, err)
		if s.end != 0 && !s.partial {
			t.applied.Store(s.end)
		}
		t.completed.Add(1)
	}
}

var errSuspect = errors.New("an earlier command on one of its keys failed")

// record adds a request to failed if it returned an error, or if it may have propagated a stale
// value from one of its keys to another.
func (t *target) record(s *sentRequest, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil && len(s.keys) > 1 && slices.ContainsFunc(s.keys, func(p databaseKey) bool { return t.suspects[p] }) {
		err = errSuspect
	}
	if err == nil {
		return
	}
	t.failed = append(t.failed, failure{*s, err})
	for _, p := range s.keys {
		t.suspects[p] = true
	}
}

func (t *target) broken() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err != nil
}

// reply reads the replies to one request and returns the first error among them.
func (t *target) reply(s *sentRequest) (err error) {
	if t.broken() {
		return errLost
	}
	first := 0
	if s.selects {
		first = -1
	}
	for i := first; i < s.replies; i++ {
		var replyErr error
		if s.state && i >= 0 {
			var v resp.Value
			if v, replyErr = t.conn.ReadValue(); replyErr == nil && v.Null {
				t.replaced.Store(true)
			}
		} else {
			replyErr = t.conn.Skip()
		}
		if replyErr != nil && !isErrorReply(replyErr) {
			t.mu.Lock()
			t.err = replyErr
			t.mu.Unlock()
			return replyErr
		}
		if i < 0 && replyErr != nil {
			replyErr = fmt.Errorf("%w: %w", errWrongDatabase, replyErr)
		}
		err = cmp.Or(err, replyErr)
	}
	return err
}

// repairing reports whether a repair is still waiting for its reply. Call it before hasFailed, so
// that a repair that fails between the two calls is not missed.
func (t *target) repairing() bool { return t.completed.Load() < t.repaired }

func (t *target) hasFailed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.failed) > 0
}

// takeFailed returns and clears the failures recorded since the last call.
func (t *target) takeFailed() (list []failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	list = t.failed
	t.failed = nil
	clear(t.suspects)
	return list
}

// close waits for any outstanding replies and then closes the connection. It may be called again.
func (t *target) close() {
	if t.closed {
		return
	}
	t.closed = true
	t.flush()
	_ = t.conn.SetReadDeadline(time.Now().Add(10 * time.Second)) // if this fails, receive fails too
	close(t.inFlight)
	<-t.done
	_ = t.conn.Close() // no replies are outstanding
}
