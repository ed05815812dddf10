package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the two kinds of traffic that use a connection of their own: calls (a request
// and its reply) and snapshots (a stream of any length). By convention, node a sends and node z
// receives.
//
// startNode(t, b, n, options...) starts a real transport for node n on a loopback port, and
// registers it in the address book b. z.calls, z.snapshots and z.frames install z's handler for
// each kind of message. The methods under test take these arguments:
//
//	CallNode(ctx, nodeID, kind, body)   // Call takes an address; kind is opaque
//	SendSnapshot(ctx, nodeID, header, size, body, pace)
//
// size is -1 if it is unknown, and pace is an optional callback for rate limiting.

func TestCall_ReturnsTheRemoteHandlersReplyOrError(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	z.calls(func(_ context.Context, from ring.NodeID, kind uint8, body []byte) ([]byte, error) {
		if kind == 9 {
			return nil, errors.New("there is\nno kind 9")
		}
		return fmt.Appendf(nil, "%x %d %s", from[0], kind, body), nil
	})
	for name, call := range map[string]func(kind uint8, body []byte) ([]byte, error){
		"by node":    func(kind uint8, body []byte) ([]byte, error) { return a.CallNode(t.Context(), z.id, kind, body) },
		"by address": func(kind uint8, body []byte) ([]byte, error) { return a.Call(t.Context(), z.Addr(), kind, body) },
	} {
		// The Handler replies with the caller's node number, the kind and the body.
		if reply, err := call(7, []byte("hello")); err != nil || string(reply) != "1 7 hello" {
			t.Errorf("%s: the call returned %q, %v, want %q", name, reply, err, "1 7 hello")
		}
		// The newline in the Handler's error must arrive as a space, because remote text is
		// sanitized for logging.
		_, err := call(9, nil)
		if remote := (*RemoteError)(nil); !errors.As(err, &remote) || remote.Node != z.id || remote.Text != "there is no kind 9" {
			t.Errorf("%s: a call of an unknown kind returned %v, want the handler's RemoteError", name, err)
		}
	}
	suite.Eventually(t, "the connections to be closed", func() bool { return z.accepted() == 0 })
}

func TestCall_NonMemberMayOnlyMakeSmallCalls(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2)
	z.calls(func(_ context.Context, from ring.NodeID, _ uint8, body []byte) ([]byte, error) {
		return fmt.Appendf(nil, "stranger: %v", from.IsZero()), nil
	})
	a := startNode(t, b, 1, func(o *Options) { o.Cluster = ring.NodeID{} })
	if reply, err := a.Call(t.Context(), z.Addr(), 1, []byte("may I join?")); err != nil || string(reply) != "stranger: true" {
		t.Fatalf("Call() by a node without a cluster = %q, %v, want %q", reply, err, "stranger: true")
	}
	// Limits.NonMemberCallBytes defaults to 64 KiB.
	if _, err := a.Call(t.Context(), z.Addr(), 1, make([]byte, 65<<10)); err == nil {
		t.Error("Call() by a non-member with a 65 KiB request succeeded, want an error")
	}
	err := a.SendSnapshot(t.Context(), z.id, nil, 0, strings.NewReader(""), nil)
	if rejected := (*RejectedError)(nil); !errors.As(err, &rejected) || rejected.Code != BadRequest {
		t.Errorf("SendSnapshot() by a non-member = %v, want a BadRequest rejection", err)
	}
}

func TestCall_CancellationReachesBothSides(t *testing.T) {
	b := newAddrBook()
	quick := withLimits(func(l *Limits) { l.Keepalive = 5 * time.Millisecond })
	a := startNode(t, b, 1, quick)
	z := startNode(t, b, 2, quick)
	started := make(chan struct{})
	handlerDone := make(chan error)
	z.calls(func(ctx context.Context, _ ring.NodeID, _ uint8, _ []byte) ([]byte, error) {
		started <- struct{}{}
		<-ctx.Done()
		handlerDone <- ctx.Err()
		return nil, ctx.Err()
	})
	for name, test := range map[string]struct {
		limit time.Duration // the caller's timeout; if 0, the call is canceled instead
		want  error
	}{"cancelled": {0, context.Canceled}, "timed out": {50 * time.Millisecond, context.DeadlineExceeded}} {
		ctx, cancel := context.WithCancel(t.Context())
		if test.limit > 0 {
			ctx, cancel = context.WithTimeout(t.Context(), test.limit)
		}
		result := make(chan error)
		go func() {
			_, err := a.CallNode(ctx, z.id, 1, nil)
			result <- err
		}()
		<-started
		if test.limit == 0 {
			cancel()
		}
		if err := <-result; !errors.Is(err, test.want) {
			t.Errorf("%s: CallNode() = %v, want %v", name, err, test.want)
		}
		<-handlerDone
		cancel()
	}
}

// pattern is an endless reader whose bytes depend on their offset, so that missing or reordered
// data is detected.
type pattern struct{ at int64 }

func (p *pattern) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(p.at >> (8 * (p.at % 3)))
		p.at++
	}
	return len(b), nil
}

func TestSnapshot_ArrivesIntact(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	var got []byte
	z.snapshots(func(_ context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error {
		if from != a.id || string(header) != "partition 3" {
			return fmt.Errorf("from %v, header %q", from, header)
		}
		all, err := io.ReadAll(body)
		if err == nil && size >= 0 && int(size) != len(all) {
			err = fmt.Errorf("announced %d, got %d", size, len(all))
		}
		got = all
		return err
	})
	for _, size := range []int64{0, 1, bodyPiece - 1, bodyPiece, bodyPiece + 1, 10*bodyPiece + 17} {
		// Send each body with its true size and with an unknown size (-1). The pace callback must
		// see every byte exactly once.
		for _, announced := range []int64{size, -1} {
			var paced int64
			err := a.SendSnapshot(t.Context(), z.id, []byte("partition 3"), announced, iotest.HalfReader(io.LimitReader(&pattern{}, size)), func(n int) { paced += int64(n) })
			want, _ := io.ReadAll(io.LimitReader(&pattern{}, size))
			if err != nil || !bytes.Equal(got, want) || paced != size {
				t.Errorf("size %d, announced %d: SendSnapshot() = %v with %d bytes received and %d paced, "+
					"want the whole body intact", size, announced, err, len(got), paced)
			}
		}
	}
}

func TestSnapshot_ReceiverErrorAbortsTheTransfer(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	z.snapshots(func(_ context.Context, _ ring.NodeID, _ []byte, _ int64, body io.Reader) error {
		io.ReadFull(body, make([]byte, 100))
		return errors.New("the disk is full")
	})
	endless := &pattern{}
	err := a.SendSnapshot(t.Context(), z.id, nil, -1, endless, nil)
	if remote := (*RemoteError)(nil); !errors.As(err, &remote) || remote.Text != "the disk is full" {
		t.Errorf("after %d bytes, SendSnapshot() = %v, want the Handler's RemoteError", endless.at, err)
	}
}

func TestSnapshot_InterruptedTransferFailsOnBothSides(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	received := make(chan error, 1)
	z.snapshots(func(_ context.Context, _ ring.NodeID, _ []byte, _ int64, body io.Reader) error {
		_, err := io.Copy(io.Discard, body)
		received <- err
		return err
	})
	// Each case gives the announced size (-1 if unknown), the body, and a substring of the sender's
	// error.
	broken := errors.New("the image went away")
	ctx, cancel := context.WithCancel(t.Context())
	for name, test := range map[string]struct {
		size int64
		body io.Reader
		want string
	}{
		"the source fails":    {-1, io.MultiReader(io.LimitReader(&pattern{}, 1<<20), iotest.ErrReader(broken)), broken.Error()},
		"the source is short": {2 << 20, io.LimitReader(&pattern{}, 1<<20), "announced"},
		"the source is long":  {1 << 20, io.LimitReader(&pattern{}, 2<<20), "announced"},
		"the sender cancels":  {-1, io.MultiReader(io.LimitReader(&pattern{}, 1<<20), cancelReader{cancel}, &pattern{}), context.Canceled.Error()},
	} {
		if err := a.SendSnapshot(ctx, z.id, nil, test.size, test.body, nil); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: SendSnapshot() = %v, want an error containing %q", name, err, test.want)
		}
		if ctx.Err() != nil {
			ctx, cancel = context.WithCancel(t.Context())
		}
		if err := <-received; err == nil {
			t.Errorf("%s: the receiver read the body without an error, want the truncation to be reported", name)
		}
	}
	cancel()
}

// cancelReader cancels a context when it is read, which lets a test cancel partway through a body.
type cancelReader struct{ cancel func() }

func (c cancelReader) Read([]byte) (int, error) { c.cancel(); return 0, io.EOF }

func TestSnapshot_StalledTransferDoesNotBlockFrames(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	var frames, read atomic.Int64
	stalled := make(chan struct{})
	release := make(chan struct{})
	z.frames(func(ring.NodeID, []byte) { frames.Add(1) })
	z.snapshots(func(_ context.Context, _ ring.NodeID, _ []byte, _ int64, body io.Reader) error {
		n, err := io.CopyN(io.Discard, body, 1<<20)
		read.Add(n)
		close(stalled)
		<-release
		rest, _ := io.Copy(io.Discard, body)
		read.Add(rest)
		return err
	})
	const size = 64 << 20
	result := make(chan error)
	go func() { result <- a.SendSnapshot(t.Context(), z.id, nil, size, io.LimitReader(&pattern{}, size), nil) }()
	<-stalled // the Handler has stopped reading, so the snapshot's connection fills up
	for i := range int64(100) {
		a.Send(z.id, []byte("heartbeat"))
		suite.Eventually(t, "a frame", func() bool { return frames.Load() > i })
	}
	close(release)
	if err := <-result; err != nil || read.Load() != size {
		t.Errorf("SendSnapshot() = %v with %d bytes received, want nil and %d bytes", err, read.Load(), size)
	}
}
