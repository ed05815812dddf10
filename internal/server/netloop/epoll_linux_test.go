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

// startLoop starts a driver with one event loop for echo sessions.
func startLoop(t *testing.T) (l *loop, addr netip.AddrPort) {
	d := newLoopDriver(testOptions(config.Default()), 1)
	return d.(*loopDriver).loops[0], start(t, d)
}

// on runs f on the loop and waits for it.
func on(l *loop, f func()) {
	done := make(chan struct{})
	l.post(func() {
		f()
		close(done)
	})
	<-done
}

// That happens when the loop wants to sync, finds the log's goroutine at work, and has sent all held replies meanwhile.
func TestEventLoop_DoesNotAwaitTheLogWithoutHeldReplies(t *testing.T) {
	l, addr := startLoop(t)
	echoes(t, dial(t, addr))
	on(l, func() {
		l.opts.Log = stuckLog{}
		for _, c := range l.conns {
			c.holding = true
			l.holding = append(l.holding, c)
		}
		l.awaitLog()
		if l.awaits {
			t.Error("the loop waits for a position that the log will never reach")
		}
	})
}

// stuckLog never makes progress.
type stuckLog struct{ noLog }

func (stuckLog) NotifyDurable(uint64, func()) {}

// Out of descriptors, the server waits and goes on, and does not spin meanwhile.
func TestEventLoop_RunningOutOfDescriptorsPausesAccepting(t *testing.T) {
	l, addr := startLoop(t)
	began := time.Now()
	on(l, func() { l.pauseAccepting(unix.EMFILE) })
	echoes(t, dial(t, addr)) // the kernel takes the connection
	if waited := time.Since(began); waited < acceptAgain/4 {
		t.Errorf("accepted after %v, the pause is %v", waited, acceptAgain)
	}
}

// A late caller must not reach a descriptor that belongs to another file by now.
func TestEventLoop_EndedLoopTakesNoMail(t *testing.T) {
	l, addr := startLoop(t)
	client := dial(t, addr)
	echoes(t, client)
	var c *conn
	on(l, func() { c = slices.Collect(maps.Values(l.conns))[0] })
	client.Close()
	if err := l.driver.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if l.post(func() { t.Error("ran") }) {
		t.Error("an ended loop promises to run a function")
	}
	c.Close()
	c.Do(func() { t.Error("ran") })
	c.Deliver(nil)
	if l.wakeup != -1 || l.epoll != -1 || l.listener != -1 {
		t.Error("a descriptor is still open")
	}
}

func TestEventLoop_LeavesTheDescriptorOfAnEndedSessionAlone(t *testing.T) {
	l, addr := startLoop(t)
	client := dial(t, addr)
	echoes(t, client)
	running := make(chan struct{})
	release := make(chan struct{})
	defer close(release)
	on(l, func() {
		for fd := range l.conns { // an earlier connection has had the same descriptor
			ended := &conn{loop: l, fd: fd, ended: true, ses: new(echo)}
			ended.Deliver(func() {
				close(running)
				<-release
			})
		}
	})
	<-running
	echoes(t, client)
}
