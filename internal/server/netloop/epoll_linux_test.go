package netloop

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// startLoop starts a driver with a single event loop that serves echo sessions.
func startLoop(t *testing.T) (l *loop, addr netip.AddrPort) {
	d := newLoopDriver(testOptions(config.Default()), 1)
	return d.(*loopDriver).loops[0], start(t, d)
}

// runOnLoop runs f on the loop's goroutine and waits for it to return.
func runOnLoop(l *loop, f func()) {
	done := make(chan struct{})
	l.post(func() {
		f()
		close(done)
	})
	<-done
}

// A reply is held until the write-ahead log has made its write durable, and loop.holding lists the
// connections that have such replies. A connection can remain in that list after its replies have
// been sent. This happens if the loop wants to sync but finds that the log's goroutine is already
// syncing. The loop must not register a log callback in that state.
func TestEventLoop_DoesNotAwaitTheLogWithoutHeldReplies(t *testing.T) {
	l, addr := startLoop(t)
	checkEcho(t, dial(t, addr))
	runOnLoop(l, func() {
		// List the connection as holding, but leave its heldUntil at 0, which means that no reply
		// is waiting.
		l.opts.Log = stuckLog{}
		for _, c := range l.conns {
			c.holding = true
			l.holding = append(l.holding, c)
		}
		l.awaitLog()
		if l.awaitingLog {
			t.Error("awaitLog registered a callback although no reply is held, want none")
		}
	})
}

// stuckLog is a Log that never calls NotifyDurable's callback.
type stuckLog struct{ noLog }

func (stuckLog) NotifyDurable(uint64, func()) {}

// When the process runs out of descriptors, the loop backs off instead of spinning, and resumes
// accepting afterward.
func TestEventLoop_RunningOutOfDescriptorsPausesAccepting(t *testing.T) {
	l, addr := startLoop(t)
	began := time.Now()
	// Simulate an accept that failed with "too many open files".
	runOnLoop(l, func() { l.pauseAccepting(unix.EMFILE) })
	checkEcho(t, dial(t, addr)) // waits in the kernel's accept queue
	if waited := time.Since(began); waited < loopAcceptBackoff/4 {
		t.Errorf("the connection was served after %v, want a pause of about %v", waited, loopAcceptBackoff)
	}
}

// After a loop has exited, its descriptor numbers may be reused for other files, so late calls must
// not touch them.
func TestEventLoop_StoppedLoopIgnoresLateCalls(t *testing.T) {
	l, addr := startLoop(t)
	client := dial(t, addr)
	checkEcho(t, client)
	// Keep the server's side of the connection, in order to call it after the loop has stopped.
	var c *conn
	runOnLoop(l, func() { c = slices.Collect(maps.Values(l.conns))[0] })
	client.Close()
	if err := l.driver.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if l.post(func() { t.Error("a function passed to post ran after Stop") }) {
		t.Error("post() after Stop = true, want false")
	}
	c.Close()
	// Like Close above, Do and Deliver must have no effect.
	c.Do(func() { t.Error("a function passed to Do ran after Stop") })
	c.Deliver(nil)
	if l.wakeup != -1 || l.epoll != -1 || l.listener != -1 {
		t.Errorf("after Stop, the wakeup, epoll and listener descriptors are %d, %d and %d, want -1",
			l.wakeup, l.epoll, l.listener)
	}
}

// When a session blocks the event loop, another goroutine takes over the loop and removes that
// session's descriptor from epoll. Here the blocking session belongs to a connection that is
// already closed, and a live connection has reused its descriptor number. The descriptor must stay
// in epoll, so that the live connection is still served.
func TestEventLoop_LeavesTheDescriptorOfAnEndedSessionAlone(t *testing.T) {
	l, addr := startLoop(t)
	client := dial(t, addr)
	checkEcho(t, client)
	running := make(chan struct{})
	release := make(chan struct{})
	defer close(release)
	runOnLoop(l, func() {
		for fd := range l.conns { // simulate an earlier connection with the same descriptor
			ended := &conn{loop: l, fd: fd, closed: true, ses: new(echo)}
			// The echo session calls this function on the loop's goroutine, which blocks the loop
			// and triggers the takeover.
			ended.Deliver(func() {
				close(running)
				<-release
			})
		}
	})
	<-running
	checkEcho(t, client)
}
