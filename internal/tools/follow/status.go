package follow

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// These are the phases of a Follower, which acts as a replica of a Redis server (the source) and
// writes the data that it receives to VegaDB.
const (
	Connecting int32 = iota
	Copying          // loading the snapshot
	Following        // replaying the command stream
)

// Status describes a Follower's progress.
type Status struct {
	Phase    int32
	Commands int64 // number of commands replayed
	Read     int64 // snapshot bytes read
	// Behind is the number of stream bytes that VegaDB has not applied yet, and Lag is the age of
	// the oldest of those bytes.
	Behind int64
	Lag    time.Duration
}

// Status returns the Follower's current progress. It may be called from any goroutine.
func (f *Follower) Status() Status {
	s := &f.status
	return Status{
		Phase:    s.phase.Load(),
		Commands: s.commands.Load(),
		Read:     s.read.Load(),
		Behind:   max(s.sourceOffset.Load()-s.applied.Load(), 0),
		Lag:      time.Duration(s.lag.Load()),
	}
}

// Watch measures the replication lag for Status until ctx is canceled. It periodically samples the
// source's replication offset, and takes the lag to be the age of the oldest sample that VegaDB has
// not reached. For example, if the source was at offsets 100, 200 and 300 at times 0, 200 ms and
// 400 ms, and VegaDB has applied 150 by the last of these, the lag is 200 ms.
//
// Watch also notices when the source begins to shut down (see acknowledge). Call it on its own
// goroutine, concurrently with Run.
func (f *Follower) Watch(ctx context.Context) {
	type sample struct {
		offset int64
		at     time.Time
	}
	source := lazyConn{server: &f.o.Source}
	defer source.close()
	var pending []sample // offsets not yet applied, oldest first
	for range timeutil.Ticks(ctx.Done(), 200*time.Millisecond) {
		offset, err := source.offset(ctx)
		if err != nil {
			continue // Run reports the error
		}
		if info, err := source.conn.Do("INFO", "server"); err == nil {
			f.status.sourceStopping.Store(infoField(info.Bulk, "shutdown_in_milliseconds") != "")
		} else {
			source.close()
		}
		now := time.Now()
		pending = append(pending, sample{offset, now})
		f.status.sourceOffset.Store(offset)
		applied := f.status.applied.Load()
		for len(pending) > 0 && pending[0].offset <= applied {
			pending = pending[1:]
		}
		lag := time.Duration(0)
		if len(pending) > 0 {
			lag = now.Sub(pending[0].at)
		}
		f.status.lag.Store(int64(lag))
	}
}

// lazyConn is a connection for read-only commands that is dialed on first use, and again after each
// close.
type lazyConn struct {
	server *redis.Server
	conn   *redis.Conn // nil while disconnected
}

func (m *lazyConn) connect(ctx context.Context) (_ *redis.Conn, err error) {
	if m.conn == nil {
		m.conn, err = m.server.Dial(ctx)
	}
	return m.conn, err
}

// offset returns the server's current replication offset.
func (m *lazyConn) offset(ctx context.Context) (n int64, err error) {
	if _, err := m.connect(ctx); err != nil {
		return 0, err
	}
	info, err := m.conn.Do("INFO", "replication")
	if err != nil {
		m.close()
		return 0, err
	}
	return offsetIn(info.Bulk)
}

func (m *lazyConn) close() {
	if m.conn != nil {
		_ = m.conn.Close() // the connection was only used for reads
		m.conn = nil
	}
}
