package simnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// fixture consists of a network running on simulated time and one established connection. Because
// time is simulated, the tests can check exactly how long each operation takes.
type fixture struct {
	*testing.T
	net            *Network
	server, caller net.Conn // on serverIP and clientIP, respectively
}

// simulate runs f inside a testing/synctest bubble, on a network with a latency of one millisecond.
func simulate(t *testing.T, f func(w *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{T: t, net: New(1)}
		w.net.SetDefault(Path{Latency: time.Millisecond})
		w.server, w.caller = connect(t, w.net)
		f(w)
		w.server.Close()
		w.caller.Close()
		w.net.Close()
	})
}

// send writes size bytes.
func (w *fixture) send(c net.Conn, size int) {
	w.Helper()
	if _, err := c.Write(make([]byte, size)); err != nil {
		w.Error(err)
	}
}

// receive reads size bytes, and returns how long that took.
func (w *fixture) receive(c net.Conn, size int) time.Duration {
	w.Helper()
	began := time.Now()
	if _, err := io.ReadFull(c, make([]byte, size)); err != nil {
		w.Fatal(err)
	}
	return time.Since(began)
}

// wantSilence fails the test unless a read from c times out after the given duration.
func (w *fixture) wantSilence(c net.Conn, within time.Duration) {
	w.Helper()
	c.SetReadDeadline(time.Now().Add(within))
	if n, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		w.Fatalf("Read = %d, %v, want a timeout", n, err)
	}
	c.SetReadDeadline(time.Time{})
}

// wantDuration fails the test unless got is equal to want or at most 1% longer.
func (w *fixture) wantDuration(got, want time.Duration) {
	w.Helper()
	if got < want || got > want+want/100 {
		w.Errorf("took %v, want %v", got, want)
	}
}

// wantEnd reads c to the end, and checks the resulting error and how long it took to appear. A nil
// want stands for a clean EOF.
func (w *fixture) wantEnd(c net.Conn, want error, after time.Duration) {
	w.Helper()
	began := time.Now()
	if _, err := io.Copy(io.Discard, c); !errors.Is(err, want) {
		w.Errorf("the connection ended with %v, want %v", err, want)
	}
	w.wantDuration(time.Since(began), after)
}

func TestFaults_LatencyAndBandwidthDelayDelivery(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.send(w.caller, 1)
		w.wantDuration(w.receive(w.server, 1), time.Millisecond)
		w.net.SetPath(clientIP, serverIP, Path{Latency: time.Second, Bandwidth: 100_000})
		// Send from another goroutine, because the data does not fit in the send buffer.
		go w.send(w.caller, 1_000_000)
		// Sending takes 10 s at this bandwidth, and the latency adds 1 s.
		w.wantDuration(w.receive(w.server, 1_000_000), 11*time.Second)
		w.send(w.server, 1)
		w.wantDuration(w.receive(w.caller, 1), time.Millisecond)
	})
}

func TestFaults_DataArrivesLateAfterAOneWayCut(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.net.SetPath(clientIP, serverIP, Path{Latency: time.Millisecond, Cut: true})
		// Send 3 + 4 bytes into the cut. The opposite direction must still deliver data.
		w.send(w.caller, 3)
		w.send(w.caller, 4)
		w.send(w.server, 1)
		w.receive(w.caller, 1)
		w.wantSilence(w.server, 10*time.Second)
		w.net.SetPath(clientIP, serverIP, Path{Latency: time.Millisecond})
		// The 7 bytes arrive with the next retransmission, which is several seconds away by now
		// because of exponential backoff.
		if late := w.receive(w.server, 7); late < time.Second || late > 10*time.Second {
			w.Errorf("the data arrived %v after the path was restored, want between 1s and 10s", late)
		}
	})
}

func TestFaults_LongCutTimesOutTheSender(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.net.SetPath(clientIP, serverIP, Path{Cut: true})
		w.send(w.caller, 1)
		// The sender gives up after 16 retransmission timeouts, which double from 0.2 s up to a
		// limit of 120 s.
		w.wantEnd(w.caller, syscall.ETIMEDOUT, 924600*time.Millisecond)
	})
}

// Only the return path is cut. The server receives the data, but the caller never sees an
// acknowledgment, so its send buffer fills up.
func TestFaults_WithoutAcknowledgementsWritesBlock(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.net.SetPath(serverIP, clientIP, Path{Cut: true})
		w.caller.SetWriteDeadline(time.Now().Add(time.Minute))
		n, err := w.caller.Write(make([]byte, 2*sendBuffer))
		if n != sendBuffer || !errors.Is(err, os.ErrDeadlineExceeded) {
			w.Errorf("Write = %d, %v, want a timeout after exactly filling the send buffer", n, err)
		}
		w.receive(w.server, sendBuffer)
	})
}

func TestFaults_SlowReaderSlowsTheWriter(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.caller.SetWriteDeadline(time.Now().Add(time.Second))
		n, _ := w.caller.Write(make([]byte, 10<<20))
		if n < receiveBuffer || n > receiveBuffer+sendBuffer+segmentBytes {
			w.Errorf("wrote %d bytes to a connection with no reader, want about the size of the socket buffers", n)
		}
		w.caller.SetWriteDeadline(time.Time{})
		// Once the server has read the backlog, the connection must work normally again.
		w.receive(w.server, n)
		w.send(w.caller, 1)
		w.receive(w.server, 1)
	})
}

func TestFaults_LargePacketsVanishAndSmallOnesArrive(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.net.SetPath(clientIP, serverIP, Path{Latency: time.Millisecond, MTU: 1400})
		// With its 40-byte header, 1000 bytes fit in the MTU of 1400. A write of 2000 bytes needs a
		// full 1500-byte packet, which does not.
		w.send(w.caller, 1000)
		w.receive(w.server, 1000)
		w.send(w.caller, 2000)
		w.send(w.caller, 1) // queued behind the oversized segment
		w.wantSilence(w.server, time.Minute)
		w.net.SetPath(clientIP, serverIP, Path{Latency: time.Millisecond, MTU: 1500})
		w.receive(w.server, 2001)
	})
}

func TestFaults_KeepaliveDetectsAPoweredOffMachine(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.net.PowerOff(serverIP)
		// The caller waits out the idle period and then sends defaultProbes probes at the same
		// interval. Its timer started 1 ms before this point, while the handshake's final ACK was
		// in flight.
		w.wantEnd(w.caller, syscall.ETIMEDOUT, defaultIdle+defaultProbes*defaultIdle-time.Millisecond)
		if _, err := w.server.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			w.Errorf("Read on a powered-off machine returned %v, want net.ErrClosed", err)
		}
	})
}

func TestFaults_RestartedMachineResetsOldConnections(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.net.PowerOff(serverIP)
		w.send(w.caller, 1)
		time.Sleep(time.Minute)
		w.net.Start(serverIP)
		// The first retransmission after the reboot is the ninth, at 0.2 s * (2^9 - 1) = 102.2 s.
		// That is 42.2 s from now, and the machine responds with a reset.
		w.wantEnd(w.caller, syscall.ECONNRESET, 42200*time.Millisecond)
	})
}

func TestFaults_KilledProcessHasItsSocketsClosed(t *testing.T) {
	simulate(t, func(w *fixture) {
		// Data that was written before the kill is still delivered, followed by a clean EOF.
		w.send(w.server, 100_000)
		w.server.(*conn).process.Kill()
		w.receive(w.caller, 100_000)
		w.wantEnd(w.caller, nil, 0)
	})
	simulate(t, func(w *fixture) {
		w.send(w.caller, 1)
		time.Sleep(time.Second)
		w.server.(*conn).process.Kill() // with unread input
		w.wantEnd(w.caller, syscall.ECONNRESET, time.Millisecond)
	})
}

func TestFaults_ClosedConnectionRespondsWithAReset(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.server.Close()
		w.wantEnd(w.caller, nil, time.Millisecond)
		w.send(w.caller, 1)
		time.Sleep(time.Second)
		if _, err := w.caller.Write([]byte("x")); !errors.Is(err, syscall.ECONNRESET) {
			w.Errorf("Write after the reset returned %v, want ECONNRESET", err)
		}
	})
}

func TestFaults_HalfClosedConnectionCanStillRead(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.caller.(*conn).CloseWrite()
		w.wantEnd(w.server, nil, time.Millisecond)
		w.send(w.server, 5)
		w.receive(w.caller, 5)
		if _, err := w.caller.Write([]byte("x")); !errors.Is(err, syscall.EPIPE) {
			w.Errorf("Write after CloseWrite returned %v, want EPIPE", err)
		}
	})
}

func TestFaults_ResetBreaksBothSides(t *testing.T) {
	simulate(t, func(w *fixture) {
		w.net.Reset(serverIP, clientIP)
		w.wantEnd(w.caller, syscall.ECONNRESET, 0)
		w.wantEnd(w.server, syscall.ECONNRESET, 0)
	})
}

func TestDial_FailsAsInARealNetwork(t *testing.T) {
	simulate(t, func(w *fixture) {
		server := w.net.Start(serverIP)
		caller := w.net.Start(clientIP)
		l, err := server.Listen(":700", net.KeepAliveConfig{})
		if err != nil {
			w.Fatal(err)
		}
		defer l.Close()
		// Each case lists the address to dial, the path to the server, the expected error, and how
		// long Dial must take. A response takes one round trip (2 ms). Without one, the seven SYN
		// timeouts add up to 1 + 2 + ... + 64 = 127 s.
		for _, c := range []struct {
			name, address string
			path          Path
			want          error
			after         time.Duration
		}{
			{"an open port", serverIP + ":700", Path{}, nil, 2 * time.Millisecond},
			{"a closed port", serverIP + ":701", Path{}, syscall.ECONNREFUSED, 2 * time.Millisecond},
			{"no machine", "10.0.0.9:700", Path{}, syscall.ETIMEDOUT, 127 * time.Second},
			{"a cut path", serverIP + ":700", Path{Cut: true}, syscall.ETIMEDOUT, 127 * time.Second},
		} {
			c.path.Latency = time.Millisecond
			w.net.SetPath(clientIP, serverIP, c.path)
			began := time.Now()
			conn, err := caller.Dial(w.Context(), c.address, net.KeepAliveConfig{})
			if !errors.Is(err, c.want) {
				w.Errorf("Dial with %s returned %v, want %v", c.name, err, c.want)
			}
			w.wantDuration(time.Since(began), c.after)
			if err == nil {
				conn.Close()
			}
		}
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		if _, err = caller.Dial(ctx, "10.0.0.9:700", net.KeepAliveConfig{}); !errors.Is(err, context.DeadlineExceeded) {
			w.Errorf("Dial with an expiring context returned %v, want context.DeadlineExceeded", err)
		}
	})
}

func TestFaults_PortIsFreeAgainAfterClose(t *testing.T) {
	simulate(t, func(w *fixture) {
		p := w.net.Start(serverIP)
		// The second iteration can listen on the port only if Close has freed it.
		for range 2 {
			l, err := p.Listen(serverIP+":700", net.KeepAliveConfig{})
			if err != nil {
				w.Fatal(err)
			}
			if _, err := p.Listen("0.0.0.0:700", net.KeepAliveConfig{}); !errors.Is(err, syscall.EADDRINUSE) {
				w.Errorf("Listen on a port that is in use returned %v, want EADDRINUSE", err)
			}
			l.Close()
		}
		if _, err := p.Listen(clientIP+":700", net.KeepAliveConfig{}); !errors.Is(err, syscall.EADDRNOTAVAIL) {
			w.Errorf("Listen on another machine's address returned %v, want EADDRNOTAVAIL", err)
		}
	})
}

func TestFaults_DescriptorLimitIsEnforced(t *testing.T) {
	simulate(t, func(w *fixture) {
		server := w.net.Start(serverIP)
		caller := w.net.Start(clientIP)
		// The listener uses one of the two descriptors, which leaves one for a connection.
		server.SetDescriptors(2)
		l, err := server.Listen(":700", net.KeepAliveConfig{})
		if err != nil {
			w.Fatal(err)
		}
		defer l.Close()
		// Two connections are dialed below. Both succeed, because the server needs a descriptor
		// only when it accepts one.
		dial := func() net.Conn {
			c, err := caller.Dial(w.Context(), serverIP+":700", net.KeepAliveConfig{})
			if err != nil {
				w.Fatal(err)
			}
			return c
		}
		defer dial().Close()
		defer dial().Close()
		first, err := l.Accept()
		if err != nil {
			w.Fatal(err)
		}
		if _, err := l.Accept(); !errors.Is(err, syscall.EMFILE) {
			w.Errorf("Accept at the descriptor limit returned %v, want EMFILE", err)
		}
		if _, err := server.Dial(w.Context(), clientIP+":1", net.KeepAliveConfig{}); !errors.Is(err, syscall.EMFILE) {
			w.Errorf("Dial at the descriptor limit returned %v, want EMFILE", err)
		}
		// Closing the first connection frees a descriptor for the second.
		first.Close()
		if second, err := l.Accept(); err != nil {
			w.Errorf("Accept after freeing a descriptor returned %v, want nil", err)
		} else {
			second.Close()
		}
	})
}

func TestFaults_SeedDeterminesTheJitter(t *testing.T) {
	// arrivals sends 20 bytes, one at a time, over a path with jitter and loss, and returns a
	// transcript of their timing.
	arrivals := func(seed uint64) (all []byte) {
		synctest.Test(t, func(t *testing.T) {
			w := &fixture{T: t, net: New(seed)}
			w.net.SetDefault(Path{Jitter: time.Second, Loss: 0.1})
			w.server, w.caller = connect(t, w.net)
			for range 20 {
				w.send(w.caller, 1)
				all = time.Now().Add(w.receive(w.server, 1)).AppendFormat(all, time.RFC3339Nano)
			}
			w.server.Close()
			w.caller.Close()
			w.net.Close()
		})
		return all
	}
	if !bytes.Equal(arrivals(1), arrivals(1)) {
		t.Error("two runs with the same seed had different arrival times, want identical times")
	}
	if bytes.Equal(arrivals(1), arrivals(2)) {
		t.Error("two runs with different seeds had identical arrival times, want different times")
	}
}

// If each queued write could be lost in turn, the last one would arrive about a minute late.
func TestLoss_SmallWritesShareARetransmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{T: t, net: New(1)}
		w.server, w.caller = connect(t, w.net)
		w.net.SetDefault(Path{Loss: 0.2})
		const writes = 1000
		for range writes {
			w.send(w.caller, 1)
		}
		if took := w.receive(w.server, writes); took > 5*time.Second {
			t.Errorf("%d small writes took %v to arrive, want at most 5s", writes, took)
		}
		w.server.Close()
		w.caller.Close()
		w.net.Close()
	})
}
