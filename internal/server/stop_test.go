//go:build integration || long

package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// repliesTo returns the size of the replies to INCRs of one key, and to GETs that see at least as many digits as the last one.
func repliesTo(increments, reads int) (size int64) {
	for i := range increments {
		size += int64(len(fmt.Sprintf(":%d\r\n", i+1)))
	}
	digits := len(strconv.Itoa(increments))
	return size + int64(reads*len(fmt.Sprintf("$%d\r\n%d\r\n", digits, increments)))
}

func TestStop_AnswersWhatIsInFlight(t *testing.T) {
	t.Parallel()
	const writes = 200
	onDrivers(t, func(t *testing.T, driver string) {
		disk := newStallingDisk()
		h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
		h.listen(driver)
		conn := h.dial()
		idle := h.dial()
		h.await("both connections are accepted", func() bool { return len(h.srv.Shared.Sessions.Open()) == 2 })
		release := disk.stall()
		defer release()
		write(t, conn, strings.Repeat("INCR n\r\n", writes)+"GET n\r\n")
		h.await("the writes wait for the disk", func() bool { return h.srv.Stats().OutputBytes == repliesTo(writes, 1) })
		stopped := make(chan struct{})
		go func() { defer close(stopped); h.stop(timeout) }()
		if out, err := io.ReadAll(idle); len(out) > 0 || err != nil {
			t.Errorf("an idle connection: %q, %v", out, err)
		}
		select {
		case <-stopped:
			t.Error("stopped while writes waited for the disk")
		default:
		}
		release()
		out, err := io.ReadAll(conn)
		if !strings.HasSuffix(string(out), ":200\r\n$3\r\n200\r\n") || strings.Count(string(out), "\n") != writes+2 || err != nil {
			t.Errorf("replies end with %q, %v", out[max(0, len(out)-40):], err)
		}
		<-stopped
		if _, err := net.DialTimeout("tcp", h.srv.Addr().String(), timeout); err == nil {
			t.Error("a connection was accepted after the end")
		}
	})
}

// Clients that send without pause must not keep a server from stopping, and what
// they were told must be on the disk.
func TestStop_UnderLoadIsQuickAndLosesNothing(t *testing.T) {
	t.Parallel()
	const clients = 20
	onDrivers(t, func(t *testing.T, driver string) {
		disk := vfs.NewMem()
		h := newHarness(t, harnessOptions{dir: "data", fs: disk, policy: wal.Always})
		h.listen(driver)
		var told [clients]int
		var wg sync.WaitGroup
		for c := range clients {
			conn := h.dial()
			wg.Go(func() {
				in := bufio.NewReader(conn)
				for i := 1; ; i++ {
					if _, err := fmt.Fprintf(conn, "SET client-%d %d\r\n", c, i); err != nil {
						return
					}
					if line, _ := in.ReadString('\n'); line != "+OK\r\n" {
						return
					}
					told[c] = i
				}
			})
		}
		h.await("work is done", func() bool { return h.srv.Stats().Calls > 500 })
		if took := h.stop(timeout); took > 20*time.Second {
			t.Errorf("stopping took %v", took)
		}
		after := disk.CrashClone(nil) // the power goes: what is not synced is lost
		wg.Wait()
		c := newHarness(t, harnessOptions{dir: "data", fs: after, policy: wal.Always}).connect()
		for i, n := range told {
			got := c.send(fmt.Sprintf("GET client-%d\r\n", i))
			var length, have int
			fmt.Sscanf(got, "$%d\r\n%d\r\n", &length, &have)
			if have != n && have != n+1 { // one more may have been written and not told
				t.Errorf("client %d was told %d, the disk has %q", i, n, got)
			}
		}
	})
}

// A peer that does not read is waited for a little while and no more.
func TestStop_DoesNotWaitForPeersThatDoNotRead(t *testing.T) {
	t.Parallel()
	onDrivers(t, func(t *testing.T, driver string) {
		t.Parallel()
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		h.connect().send(fmt.Sprintf("SET big %s\r\n", strings.Repeat("x", 60<<10)))
		conn := h.dial()
		conn.SetReadBuffer(16 << 10)
		write(t, conn, strings.Repeat("GET big\r\n", 300))
		h.await("output piles up", func() bool { return h.srv.Stats().OutputBytes > 0 })
		if took := h.stop(timeout); took < netloop.StopTimeout || took > netloop.StopTimeout+20*time.Second {
			t.Errorf("stopping took %v, patience is %v", took, netloop.StopTimeout)
		}
	})
}

func TestStop_WhenTheTimeIsUpEndsWhatStillWaits(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		disk := newStallingDisk()
		h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
		h.listen(driver)
		release := disk.stall()
		defer release()
		conn := h.dial()
		write(t, conn, "SET a 1\r\n")
		h.await("the write waits", func() bool { return h.srv.Stats().OutputBytes > 0 })
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if err := h.srv.Stop(ctx); err == nil {
			t.Error("a stop that ran out of time calls itself a success")
		}
		if out, _ := io.ReadAll(conn); len(out) > 0 {
			t.Errorf("told %q before the write was durable", out)
		}
	})
}

// The same for reads: those that wait for leave, and those that have it and for whose
// replies there is no room.
func TestStop_NoReadStaysInFlightWhenConnectionsGoAway(t *testing.T) {
	const size, gets = 512 << 10, 40
	onDrivers(t, func(t *testing.T, driver string) {
		h, p := clustered(t, harnessOptions{})
		h.preload("k", size)
		h.listen(driver)
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
		frames := string(hello.Append(nil))
		for i := range gets {
			frames += string(frameOf(uint32(i), wire.OpGet, 0, []byte("k")))
		}
		for name, input := range map[string]string{"resp": strings.Repeat("GET k\r\n", gets), "native": frames} {
			for _, leave := range []bool{false, true} {
				conn := h.dial()
				conn.SetReadBuffer(4 << 10)
				write(t, conn, input)
				h.await("the reads wait", func() bool {
					reads, _ := p.waiting()
					return reads > 0 && (name == "resp" || h.srv.Shared.InFlight.Load() == gets)
				})
				grant := func() {
					for reads, _ := p.waiting(); reads > 0; reads-- { // one for each input
						p.grant(0, nil)
					}
				}
				if leave {
					grant()
					h.await("the output is full", func() bool {
						if name == "resp" { // its reads wait in the input
							return h.srv.Shared.Unsent.Load() > 0
						}
						return h.srv.Shared.InFlight.Load() < gets && h.srv.Shared.InFlight.Load() > 0
					})
				}
				conn.SetLinger(0)
				conn.Close()
				h.await("the connection has gone", func() bool { return len(h.srv.Shared.Sessions.Open()) == 0 })
				if !leave {
					grant()
				}
				h.await(name+": nothing is in flight", func() bool { return h.srv.Shared.InFlight.Load() == 0 })
			}
		}
	})
}

// A connection that goes away while its writes wait must not leave them counted.
func TestStop_NothingStaysInFlightWhenConnectionsGoAway(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		disk := newStallingDisk()
		h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
		h.listen(driver)
		release := disk.stall()
		defer release()
		var conns []*net.TCPConn
		for range 5 {
			conn := h.dial()
			write(t, conn, strings.Repeat("INCR n\r\n", 10)+"GET n\r\n")
			conns = append(conns, conn)
		}
		h.await("the writes wait", func() bool { return h.srv.Stats().OutputBytes == repliesTo(50, 5) })
		for _, conn := range conns {
			conn.SetLinger(0)
			conn.Close()
		}
		h.await("the connections have gone", func() bool { return len(h.srv.Shared.Sessions.Open()) == 0 })
		release()
		h.await("no output is counted", func() bool { return h.srv.Stats().OutputBytes == 0 })
		if got := h.connect().send("GET n\r\n"); got != "$2\r\n50\r\n" {
			t.Errorf("the writes had been accepted, and the counter is %q", got)
		}
	})
}
