//go:build integration || long

package server_test

import (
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
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover graceful shutdown (Server.Stop), and connections that close with requests in
// flight. Several use a disk whose fsync can be stalled, which keeps the replies to writes waiting
// in the server, where they count toward OutputBytes.
//
// onDrivers runs a test once for each network driver (event loops, and goroutines per connection).
// listen starts the harness's single-node server on a TCP port, dial connects to it, and stop calls
// Server.Stop with a timeout and returns how long it took.

// replyBytes returns the total size of the replies to a number of INCRs and GETs on one key. It
// assumes that every GET returns as many digits as the final value has.
func replyBytes(increments, reads int) (size int64) {
	for i := range increments {
		size += int64(len(fmt.Sprintf(":%d\r\n", i+1)))
	}
	return size + int64(reads*len(resptest.Bulk(strconv.Itoa(increments))))
}

func TestStop_RepliesToInFlightRequests(t *testing.T) {
	t.Parallel()
	const writes = 200
	onDrivers(t, func(t *testing.T, driver string) {
		disk := harness.NewStallingDisk()
		h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
		listen(h, driver)
		conn := dial(h)
		idle := dial(h)
		suite.Eventually(t, "both connections are accepted", func() bool { return len(h.Server.Connections.Open()) == 2 })
		release := disk.Stall()
		defer release()
		// The commands execute, but their replies must wait for the stalled fsync.
		write(t, conn, strings.Repeat("INCR n\r\n", writes)+"GET n\r\n")
		suite.Eventually(t, "the writes are waiting for the disk",
			func() bool { return h.Server.Stats.Snapshot().OutputBytes == replyBytes(writes, 1) })
		// Stop must close the idle connection immediately, but keep waiting for the busy one.
		stopped := make(chan struct{})
		go func() { defer close(stopped); stop(h, harness.Timeout) }()
		if out, err := io.ReadAll(idle); len(out) > 0 || err != nil {
			t.Errorf("an idle connection read %q, %v, want EOF", out, err)
		}
		select {
		case <-stopped:
			t.Error("Stop returned while writes were still waiting for the disk")
		default:
		}
		release()
		out, err := io.ReadAll(conn)
		// Once the disk resumes, every reply arrives: one line per INCR and two lines for the GET.
		if !strings.HasSuffix(string(out), ":200\r\n$3\r\n200\r\n") ||
			strings.Count(string(out), "\n") != writes+2 || err != nil {
			t.Errorf("the output ends with %q, %v, want all 200 INCR replies, the GET reply and EOF",
				out[max(0, len(out)-40):], err)
		}
		<-stopped
		if _, err := net.DialTimeout("tcp", h.Server.Addr().String(), harness.Timeout); err == nil {
			t.Error("a connection was accepted after Stop returned")
		}
	})
}

// Clients that send continuously must not prevent the server from stopping, and every acknowledged
// write must be on disk.
func TestStop_UnderLoadIsQuickAndLosesNothing(t *testing.T) {
	t.Parallel()
	const clients = 20
	onDrivers(t, func(t *testing.T, driver string) {
		disk := vfs.NewMem()
		h := harness.New(t, harness.Options{Dir: "data", FS: disk, Policy: wal.Always})
		listen(h, driver)
		// Each client writes 1, 2, 3 and so on to its own key until a write fails. acked holds each
		// client's last acknowledged value.
		var acked [clients]int
		var wg sync.WaitGroup
		for c := range clients {
			conn := dialRESP(h)
			wg.Go(func() {
				for i := 1; resptest.Match(conn.Do("SET", fmt.Sprint("client-", c), i), "+OK"); i++ {
					acked[c] = i
				}
			})
		}
		suite.Eventually(t, "500 commands are executed", func() bool { return h.Server.Stats.Snapshot().Calls > 500 })
		if took := stop(h, harness.Timeout); took > 20*time.Second {
			t.Errorf("Stop took %v, want at most 20s", took)
		}
		crashed := disk.CrashClone(nil) // simulate a power failure, which loses unsynced data
		wg.Wait()
		c := harness.New(t, harness.Options{Dir: "data", FS: crashed, Policy: wal.Always}).Connect()
		for i, n := range acked {
			got := c.Do(fmt.Sprintf("GET client-%d", i))
			stored, _ := strconv.Atoi(resptest.Words(got)) // 0 if the key is absent
			if stored != n && stored != n+1 {              // the last write may be durable but unacknowledged
				t.Errorf("client %d: the last acknowledged value was %d, but the disk has %q", i, n, got)
			}
		}
	})
}

// Stop waits for a client that is not reading its replies, but only for netloop.StopTimeout.
func TestStop_DoesNotWaitForPeersThatDoNotRead(t *testing.T) {
	t.Parallel()
	onDrivers(t, func(t *testing.T, driver string) {
		t.Parallel()
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		h.Connect().Do(fmt.Sprintf("SET big %s", strings.Repeat("x", 60<<10)))
		conn := dial(h)
		// Request about 18 MB, far more than the socket buffers hold, and never read it.
		conn.SetReadBuffer(16 << 10)
		write(t, conn, strings.Repeat("GET big\r\n", 300))
		suite.Eventually(t, "output piles up", func() bool { return h.Server.Stats.Snapshot().OutputBytes > 0 })
		if took := stop(h, harness.Timeout); took < netloop.StopTimeout || took > netloop.StopTimeout+20*time.Second {
			t.Errorf("Stop took %v, want slightly more than %v", took, netloop.StopTimeout)
		}
	})
}

func TestStop_AbortsPendingRequestsWhenTheContextIsDone(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		disk := harness.NewStallingDisk()
		h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
		listen(h, driver)
		release := disk.Stall()
		defer release()
		conn := dial(h)
		write(t, conn, "SET a 1\r\n")
		suite.Eventually(t, "the write is waiting for the disk",
			func() bool { return h.Server.Stats.Snapshot().OutputBytes > 0 })
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if err := h.Server.Stop(ctx); err == nil {
			t.Error("Stop with a canceled context returned nil, want an error")
		}
		if out, _ := io.ReadAll(conn); len(out) > 0 {
			t.Errorf("the client received %q before the write was durable", out)
		}
	})
}

// A connection that closes while its reads are pending must not leave them counted as in flight.
// This covers reads that are waiting for confirmation that the node is still the leader (a read
// barrier), and reads that have been confirmed but are waiting for output space. The client forces
// the latter by requesting a 512 KiB value 40 times and never reading. Both RESP and the native
// binary protocol are tested.
func TestStop_NoReadStaysInFlightWhenConnectionsGoAway(t *testing.T) {
	const size, gets = 512 << 10, 40
	onDrivers(t, func(t *testing.T, driver string) {
		h, p := harness.NewWithPeer(t, harness.Options{})
		h.Preload("k", size)
		listen(h, driver)
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
		frames := string(hello.Append(nil))
		for i := range gets {
			frames += string(harness.Frame(uint32(i), wire.OpGet, 0, []byte("k")))
		}
		for name, input := range map[string]string{"resp": strings.Repeat("GET k\r\n", gets), "native": frames} {
			// A read barrier confirms that this node is still the leader. The fake cluster layer p
			// holds each barrier until the test grants it. If granted is false, the connection is
			// reset while the reads are still waiting for theirs.
			for _, granted := range []bool{false, true} {
				conn := dial(h)
				conn.SetReadBuffer(4 << 10)
				write(t, conn, input)
				suite.Eventually(t, "the reads are waiting", func() bool {
					reads, _ := p.Waiting()
					return reads > 0 && (name == "resp" || h.Server.Stats.InFlight() == gets)
				})
				grant := func() {
					for reads, _ := p.Waiting(); reads > 0; reads-- { // one barrier per chunk of input
						// Complete the oldest pending barrier without an error.
						p.Grant(0, nil)
					}
				}
				if granted {
					grant()
					suite.Eventually(t, "the output is full", func() bool {
						if name == "resp" { // RESP reads wait in the input buffer
							return h.Server.Buffers.Leased() > 0
						}
						return h.Server.Stats.InFlight() < gets && h.Server.Stats.InFlight() > 0
					})
				}
				conn.SetLinger(0)
				conn.Close()
				suite.Eventually(t, "the connection is closed", func() bool {
					grant() // input that has already arrived is still executed
					return len(h.Server.Connections.Open()) == 0
				})
				suite.Eventually(t, name+": nothing is in flight", func() bool { return h.Server.Stats.InFlight() == 0 })
			}
		}
	})
}

// A connection that closes while its writes are waiting for the disk must not leave them counted.
func TestStop_NothingStaysInFlightWhenConnectionsGoAway(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		disk := harness.NewStallingDisk()
		h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
		listen(h, driver)
		release := disk.Stall()
		defer release()
		var conns []*net.TCPConn
		for range 5 {
			conn := dial(h)
			write(t, conn, strings.Repeat("INCR n\r\n", 10)+"GET n\r\n")
			conns = append(conns, conn)
		}
		suite.Eventually(t, "the writes are waiting for the disk",
			// Five connections each sent ten INCRs and one GET.
			func() bool { return h.Server.Stats.Snapshot().OutputBytes == replyBytes(50, 5) })
		// With a linger time of 0, Close resets the connection.
		for _, conn := range conns {
			conn.SetLinger(0)
			conn.Close()
		}
		release()
		suite.Eventually(t, "the connections are closed", func() bool { return len(h.Server.Connections.Open()) == 0 })
		suite.Eventually(t, "OutputBytes returns to 0", func() bool { return h.Server.Stats.Snapshot().OutputBytes == 0 })
		// The writes took effect even though their replies were never delivered.
		h.Connect().Want("50", "GET n")
	})
}
