package follow

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// The phases of a Follower.
const (
	Connecting int32 = iota
	Copying          // the snapshot
	Following        // the stream
)

// Status is how far a Follower is.
type Status struct {
	Phase    int32
	Commands int64 // that were repeated
	Fetched  int64 // keys that were fetched instead
	// Size and Read are the bytes of the snapshot; Size 0: unknown.
	Size, Read int64
	// Behind is the number of bytes of the stream that VegaDB does not have yet, and Lag how old
	// the first of them is.
	Behind int64
	Lag    time.Duration
}

// Status returns how far the Follower is. It may be called from any goroutine.
func (f *Follower) Status() Status {
	s := &f.status
	return Status{
		Phase:    s.phase.Load(),
		Commands: s.commands.Load(),
		Fetched:  s.repair.Load(),
		Size:     s.size.Load(),
		Read:     s.read.Load(),
		Behind:   max(s.known.Load()-s.applied.Load(), 0),
		Lag:      time.Duration(s.behind.Load()),
	}
}

// Watch measures the lag until the context ends. Run it on a goroutine of its own, beside Run.
func (f *Follower) Watch(ctx context.Context) {
	type moment struct {
		offset int64
		at     time.Time
	}
	source := meter{server: &f.o.Source}
	defer source.close()
	var open []moment // offsets that VegaDB does not have yet, oldest first
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		offset, err := source.offset(ctx)
		if err != nil {
			continue // Run tells about it
		}
		now := time.Now()
		open = append(open, moment{offset, now})
		f.status.known.Store(offset)
		applied := f.status.applied.Load()
		for len(open) > 0 && open[0].offset <= applied {
			open = open[1:]
		}
		lag := time.Duration(0)
		if len(open) > 0 {
			lag = now.Sub(open[0].at)
		}
		f.status.behind.Store(int64(lag))
	}
}

// meter reads how long a server's stream is.
type meter struct {
	server *redis.Server
	conn   *redis.Conn // nil: not connected
}

func (m *meter) offset(ctx context.Context) (n int64, err error) {
	if m.conn == nil {
		m.conn, err = m.server.Dial(ctx)
		if err != nil {
			return 0, err
		}
	}
	info, err := m.conn.Do("INFO", "replication")
	if err != nil {
		m.close()
		return 0, err
	}
	return offsetIn(info.Bulk)
}

func (m *meter) close() {
	if m.conn != nil {
		_ = m.conn.Close() // only reads
		m.conn = nil
	}
}
