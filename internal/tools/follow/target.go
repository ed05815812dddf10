package follow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// sent is something that VegaDB was asked to execute, until its reply is there.
type sent struct {
	unit                   // of the old server's stream; without requests: something else
	places   []databaseKey // the keys that it uses
	restored *restored     // the value that was written; nil: none
	state    bool          // the state of this follower
	replies  int           // that belong to it
	before   int64         // the effect is only right if it was executed before this time, in unix ms of VegaDB; 0: always
}

// failure is a request that had another effect than on the old server.
type failure struct {
	sent
	err error
}

// target sends commands to VegaDB in one pipeline. Its replies are read by a separate goroutine.
type target struct {
	conn     *redis.Conn
	database int
	ahead    int64 // VegaDB's clock minus this machine's, in ms
	maxValue int   // the longest value that VegaDB surely accepts, in bytes

	inFlight chan sent
	pushed   int64 // into inFlight
	repaired int64 // pushed, when the last repair was sent
	answered atomic.Int64
	applied  *atomic.Int64 // offset up to which every command has a reply
	replaced atomic.Bool   // the state has gone: see state.go

	mu     sync.Mutex
	failed []failure // guarded by mu
	// suspects are the keys of failed. Commands that were sent before a failure was known pass the
	// fault on: after a lost list, LMOVE leaves its destination without an element. Guarded by mu.
	suspects map[databaseKey]bool
	err      error // guarded by mu; why the connection has ended
	done     chan struct{}
}

const (
	maxInFlight   = 16 << 10 // requests without a reply
	flushBytes    = 64 << 10
	clockMarginMs = 50 // for the accuracy with which VegaDB's clock is known
)

var errLost = errors.New("the connection to VegaDB has ended before the reply")

func openTarget(ctx context.Context, s *redis.Server, applied *atomic.Int64) (*target, error) {
	conn, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	t := &target{conn: conn, applied: applied, suspects: map[databaseKey]bool{}, inFlight: make(chan sent, maxInFlight),
		done: make(chan struct{})}
	now, err := conn.Do("TIME")
	if err != nil || len(now.Elements) != 2 {
		_ = conn.Close() // the first error has the cause
		return nil, errors.Join(errors.New("VegaDB does not answer TIME"), err)
	}
	seconds, _ := strconv.ParseInt(string(now.Elements[0].Bulk), 10, 64)
	micros, _ := strconv.ParseInt(string(now.Elements[1].Bulk), 10, 64)
	t.ahead = seconds*1000 + micros/1000 - nowMs()
	t.maxValue = 1 << 10 // the lowest setting
	if limit, err := conn.Setting("proto-max-bulk-len"); err == nil {
		n, _ := strconv.Atoi(limit)
		t.maxValue = max(t.maxValue, n)
	}
	go t.receive()
	return t, nil
}

// send adds a request to the pipeline. write puts its commands into the connection's buffer.
func (t *target) send(s sent, db int, write func(c *redis.Conn)) {
	if db != t.database {
		t.conn.Send("SELECT", strconv.Itoa(db))
		s.replies++
		t.database = db
	}
	write(t.conn)
	t.push(s)
}

// skip notes that a unit was handled without a command.
func (t *target) skip(u *unit) { t.push(sent{unit: unit{end: u.end, partial: u.partial}}) }

func (t *target) push(s sent) {
	if t.conn.Buffered() > flushBytes || len(t.inFlight) == cap(t.inFlight) {
		t.flush() // or the replies that make room would never come
	}
	t.inFlight <- s
	t.pushed++
}

// drain waits until everything is answered or lost.
func (t *target) drain() {
	t.flush()
	for t.answered.Load() < t.pushed {
		time.Sleep(time.Millisecond)
	}
}

// flush sends what is in the buffer. An error ends the connection, and receive reports it.
func (t *target) flush() {
	if err := t.conn.Flush(); err != nil {
		_ = t.conn.Conn.Close() // so that receive ends
	}
}

// receive reads the replies until the connection ends.
func (t *target) receive() {
	defer close(t.done)
	for s := range t.inFlight {
		err := t.reply(&s)
		if t.ended() {
			err = errLost
		}
		if s.before != 0 && s.before <= nowMs()+t.ahead+clockMarginMs {
			err = errors.Join(err, errExpired)
		}
		t.record(&s, err)
		if s.end != 0 && !s.partial {
			t.applied.Store(s.end)
		}
		t.answered.Add(1)
	}
}

var errSuspect = errors.New("an earlier command on one of its keys has failed")

// record adds a request to failed if it has an error, or may have passed one on.
func (t *target) record(s *sent, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil && len(s.places) > 1 && slices.ContainsFunc(s.places, func(p databaseKey) bool { return t.suspects[p] }) {
		err = errSuspect
	}
	if err == nil {
		return
	}
	t.failed = append(t.failed, failure{*s, err})
	for _, p := range s.places {
		t.suspects[p] = true
	}
}

func (t *target) ended() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err != nil
}

// reply reads the replies of one request and returns the first error among them.
func (t *target) reply(s *sent) (err error) {
	if t.ended() {
		return errLost
	}
	for range s.replies {
		var one error
		if s.state {
			var v resp.Value
			if v, one = t.conn.ReadValue(); one == nil && v.Null {
				t.replaced.Store(true)
			}
		} else {
			one = t.conn.Skip()
		}
		if one != nil && !isRefusal(one) {
			t.mu.Lock()
			t.err = one
			t.mu.Unlock()
			return one
		}
		err = cmp.Or(err, one)
	}
	return err
}

// repairing reports whether a repair has no reply yet. Call it before hasFailed.
func (t *target) repairing() bool { return t.answered.Load() < t.repaired }

func (t *target) hasFailed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.failed) > 0
}

// takeFailed returns the failures since the last call.
func (t *target) takeFailed() (list []failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	list = t.failed
	t.failed = nil
	clear(t.suspects)
	return list
}

// close waits for all replies that still arrive.
func (t *target) close() {
	t.flush()
	_ = t.conn.SetReadDeadline(time.Now().Add(10 * time.Second)) // an error ends receive, too
	close(t.inFlight)
	<-t.done
	_ = t.conn.Close() // everything is answered or lost
}
