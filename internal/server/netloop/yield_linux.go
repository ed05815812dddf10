package netloop

import "time"

// yielder decides when a loop that blocks in epoll_wait should call runtime.Gosched.
//
// Such a loop never passes through the Go scheduler. After 10 ms, the runtime's monitor thread
// (sysmon) concludes that the goroutine has been running for too long and takes away its processor.
// The monitor then wakes up every 20 µs for a while, which on a lightly loaded node uses more CPU
// time than the requests do (docs/design/protocol.md). Yielding more often than every 10 ms avoids
// this.
type yielder struct {
	skip             int           // number of waits before the next call to due
	checked, yielded time.Duration // times of the last call to due and the last yield
}

const (
	// yieldInterval is the target interval between yields. It stays well below the runtime's 10 ms,
	// even if skipped checks add busyWaits × busyTime.
	yieldInterval = 4 * time.Millisecond
	// A loop is considered busy if it waits again within busyTime. A busy loop reads the clock only
	// once every busyWaits waits.
	busyTime  = time.Millisecond
	busyWaits = 4
)

// due reports whether the loop should yield now.
func (y *yielder) due(now time.Duration) bool {
	if now-y.checked < busyTime {
		y.skip = busyWaits - 1
	}
	y.checked = now
	if now-y.yielded < yieldInterval {
		return false
	}
	y.yielded = now
	return true
}
