package metrics

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Usage counts the requests of one connection or one command since the last call to Take. Package
// top turns these counts into rates. Usage is safe for concurrent use, and the methods that count do
// nothing on a nil Usage, which stands for a connection that nobody is measuring.
type Usage struct {
	calls, errors, timed atomic.Uint64
	nanos, maxNanos      atomic.Int64
}

// Count records calls of a command, all with the same latency, for the connection u and for the
// command. command is nil if it is unknown, and latency is zero if it was not measured.
func (u *Usage) Count(command *Calls, calls, errors uint64, latency time.Duration) {
	if u == nil {
		return
	}
	u.add(calls, errors, latency)
	if command != nil {
		command.Usage.add(calls, errors, latency)
	}
}

func (u *Usage) add(calls, errors uint64, latency time.Duration) {
	u.calls.Add(calls)
	if errors > 0 {
		u.errors.Add(errors)
	}
	if calls == 0 || latency <= 0 {
		return
	}
	u.timed.Add(calls)
	u.nanos.Add(int64(calls) * int64(latency))
	for old := u.maxNanos.Load(); int64(latency) > old; old = u.maxNanos.Load() {
		u.maxNanos.CompareAndSwap(old, int64(latency))
	}
}

// Take returns the counts, not yet divided by any period, and resets them.
func (u *Usage) Take() (l wire.Load) {
	u.moveTo(&l)
	return l
}

// moveTo adds the counts to l, and resets them.
func (u *Usage) moveTo(l *wire.Load) {
	total := l.Latency*l.Timed + time.Duration(u.nanos.Swap(0)).Seconds()
	l.Calls += float64(u.calls.Swap(0))
	l.Errors += float64(u.errors.Swap(0))
	l.Timed += float64(u.timed.Swap(0))
	l.MaxLatency = max(l.MaxLatency, time.Duration(u.maxNanos.Swap(0)).Seconds())
	if l.Timed > 0 {
		l.Latency = total / l.Timed
	}
}

// TakeUsage returns the Usage of every command that clients have sent since the last call.
func (c *Counters) TakeUsage() (commands []wire.TopCommand) {
	loops := c.allLoops()
	for i, command := range c.commands {
		var load wire.Load
		for _, l := range loops {
			l.calls[i].Usage.moveTo(&load)
		}
		if load.Calls+load.Errors > 0 {
			commands = append(commands, wire.TopCommand{Name: command.name, Load: load})
		}
	}
	return commands
}
