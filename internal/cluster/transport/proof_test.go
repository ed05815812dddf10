package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/savedas"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover authentication with the shared cluster secret. Both sides of a connection send
// a random nonce, and then follow each handshake message, request and reply with a tag: an HMAC
// keyed by the secret and both nonces (see proof.go).
//
// startNode(t, b, n, options...) starts a real transport for node n on a loopback port, and
// registers it in the address book b. By convention, node a dials and node z listens. z.calls and
// z.snapshots install z's handlers for requests and snapshot streams, and z.all returns the
// connections and frames (one-way messages) that z has seen. The 1 passed to Call and CallNode is
// an arbitrary request kind.

// withSecret configures a secret in which every byte is fill. If fill is 0, the node has no secret.
func withSecret(fill byte) func(*Options) {
	return func(o *Options) {
		if fill > 0 {
			o.Secret = bytes.Repeat([]byte{fill}, SecretBytes)
		}
	}
}

func echo(_ context.Context, _ ring.NodeID, _ uint8, body []byte) ([]byte, error) { return body, nil }

func TestSecret_NodesWithTheSameSecretCanCommunicate(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1, withSecret(7))
	z := startNode(t, b, 2, withSecret(7))
	sendUntilReceived(t, a, z, "hello")
	z.calls(echo)
	if reply, err := a.CallNode(t.Context(), z.id, 1, []byte("question")); err != nil || string(reply) != "question" {
		t.Errorf("CallNode() = %q, %v, want the request echoed back", reply, err)
	}
	z.calls(func(context.Context, ring.NodeID, uint8, []byte) ([]byte, error) { return nil, errors.New("no") })
	if _, err := a.CallNode(t.Context(), z.id, 1, nil); !errors.As(err, new(*RemoteError)) {
		t.Errorf("CallNode() with a failing Handler = %v, want a RemoteError", err)
	}
	z.snapshots(func(_ context.Context, _ ring.NodeID, _ []byte, _ int64, body io.Reader) error {
		_, err := io.Copy(io.Discard, body)
		return err
	})
	if err := a.SendSnapshot(t.Context(), z.id, []byte("header"), 4, strings.NewReader("data"), nil); err != nil {
		t.Error(err)
	}
}

func TestSecret_MismatchRejectsEveryKindOfConnection(t *testing.T) {
	// dials and listens select the secret of each side, where 0 means none (see withSecret).
	for name, test := range map[string]struct{ dials, listens byte }{
		"different secrets": {8, 7}, "only the listener has a secret": {0, 7}, "only the dialer has a secret": {7, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newAddrBook()
			z := startNode(t, b, 2, withSecret(test.listens))
			a := startNode(t, b, 1, withSecret(test.dials), func(o *Options) {
				o.Rejected = func(err *RejectedError) {
					if err.Code != WrongSecret {
						t.Errorf("got the rejection %v from an unauthenticated node, want only WrongSecret", err)
					}
				}
			})
			for _, purpose := range []func() error{
				func() error { _, err := a.CallNode(t.Context(), z.id, 1, nil); return err },
				func() error { _, err := a.Call(t.Context(), z.Addr(), 1, nil); return err },
				func() error { return a.SendSnapshot(t.Context(), z.id, nil, 0, strings.NewReader(""), nil) },
			} {
				if err := purpose(); err == nil || !strings.Contains(err.Error(), "--cluster-secret-file") {
					t.Errorf("got error %v, want one that mentions --cluster-secret-file", err)
				}
			}
			a.Send(z.id, []byte("a frame"))
			suite.Eventually(t, "the connection for frames to be rejected", func() bool {
				return strings.Contains(a.peerStats(z.id).LastError, "--cluster-secret-file")
			})
			if z.all() != "" {
				t.Errorf("the Handler was called for an unauthenticated node:\n%s", z.all())
			}
		})
	}
}

// Replaying the recorded bytes of an authenticated call on a new connection must fail.
func TestSecret_HandshakeCannotBeReplayed(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2, withSecret(7))
	a := startNode(t, b, 1, withSecret(7))
	tap := newTap(t, z.Addr(), nil)
	z.calls(echo)
	if _, err := a.Call(t.Context(), tap.addr, 1, []byte("question")); err != nil {
		t.Fatal(err)
	}
	// z chooses a new nonce for this connection, so the recorded tags are no longer valid.
	again := dialRaw(t, z.Addr())
	again.Write(tap.sent())
	again.(*net.TCPConn).CloseWrite()
	suite.Eventually(t, "the replay to be rejected", func() bool {
		return strings.Contains(z.logs.String(), errWrongSecret.Error())
	})
}

// An attacker between two nodes can disrupt a call, but cannot change its request, even with a
// correct frame checksum.
func TestSecret_CallCannotBeAlteredInTransit(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2, withSecret(7))
	a := startNode(t, b, 1, withSecret(7))
	z.calls(func(_ context.Context, _ ring.NodeID, _ uint8, body []byte) ([]byte, error) {
		t.Errorf("the Handler received the tampered request %q", body)
		return nil, nil
	})
	tap := newTap(t, z.Addr(), func(piece []byte) []byte {
		at := bytes.Index(piece, []byte("question"))
		if at < 0 {
			return piece
		}
		// Alter the payload and rebuild the frame with a valid checksum, so that only the tag can
		// reveal the change.
		request := append([]byte(nil), piece[frameHeader:]...)
		copy(request[at-frameHeader:], "Question")
		return appendFrame(nil, request)
	})
	if _, err := a.Call(t.Context(), tap.addr, 1, []byte("question")); err == nil {
		t.Error("Call() with a tampered request succeeded, want an error")
	}
}

// tap is a man-in-the-middle proxy for one connection. It records the bytes sent to the node and
// can modify them.
type tap struct {
	addr     string
	recorded chan []byte
}

// sent waits for the connection to close, and returns all bytes that the dialer sent.
func (t *tap) sent() []byte { return <-t.recorded }

// newTap starts a proxy to the given address. If tamper is not nil, it may rewrite each piece of
// data on its way to the node.
func newTap(t *testing.T, to string, tamper func([]byte) []byte) *tap {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	result := &tap{addr: listener.Addr().String(), recorded: make(chan []byte, 1)}
	go func() {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		defer client.Close()
		server, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		go func() {
			io.Copy(client, server)
			client.Close()
		}()
		var sent []byte
		buf := make([]byte, 64<<10)
		for {
			n, err := client.Read(buf)
			sent = append(sent, buf[:n]...)
			piece := buf[:n]
			if tamper != nil {
				piece = tamper(piece)
			}
			server.Write(piece)
			if err != nil {
				server.Close()
				result.recorded <- sent
				return
			}
		}
	}()
	return result
}

func TestSecret_FailedHandshakesThrottleTheAddress(t *testing.T) {
	now := time.Unix(1000, 0)
	f := failures{now: func() time.Time { return now }}
	if f.delay("a") != 0 {
		t.Errorf("delay() without failures = %v, want 0", f.delay("a"))
	}
	f.add("a")
	f.add("a")
	if f.delay("a") != 2*failureDelay || f.delay("b") != 0 {
		t.Errorf("delay() = %v after two failures and %v for another host, want %v and 0",
			f.delay("a"), f.delay("b"), 2*failureDelay)
	}
	for range 1000 {
		f.add("a")
	}
	if f.delay("a") != maxFailureDelay {
		t.Errorf("delay() after many failures = %v, want %v", f.delay("a"), maxFailureDelay)
	}
	// Failures from many different hosts must not grow the map without bound.
	for i := range uint32(2 * maxFailures) {
		f.add(string(binary.LittleEndian.AppendUint32(nil, i)))
	}
	if len(f.byHost) > maxFailures {
		t.Errorf("%d addresses are tracked, want at most %d", len(f.byHost), maxFailures)
	}
	now = now.Add(failureTTL)
	if f.delay("a") != 0 {
		t.Errorf("delay() after the failures expired = %v, want 0", f.delay("a"))
	}
}

func TestSecret_FileIsCreatedOnceAndValidated(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	// The first call creates the file, and the second leaves it alone.
	for i, want := range []bool{true, false} {
		if created, err := CreateSecret(path); err != nil || created != want {
			t.Errorf("call %d: CreateSecret() = %v, %v, want %v, nil", i, created, err, want)
		}
	}
	hasModes := runtime.GOOS != "windows"
	if info, err := os.Stat(path); err != nil || (hasModes && info.Mode().Perm() != 0o600) {
		t.Errorf("Stat() of the secret file = %v, %v, want mode 0600", info, err)
	}
	secret, err := ReadSecret(path)
	if err != nil || len(secret) != SecretBytes {
		t.Fatalf("ReadSecret() = %d bytes, %v, want %d bytes", len(secret), err, SecretBytes)
	}
	const short = "0123456789abcdef"
	os.WriteFile(path, []byte(short), 0o600)
	if _, err := ReadSecret(path); err == nil || strings.Contains(err.Error(), short) {
		t.Errorf("ReadSecret() of a short secret = %v, want an error that does not reveal the secret", err)
	}
}

func TestReadSecret_IsTheSameInEveryOrdinaryForm(t *testing.T) {
	digits := strings.Repeat("ef", SecretBytes)
	path := filepath.Join(t.TempDir(), "secret")
	for form, text := range savedas.Ordinary(" " + digits + "\n") {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadSecret(path); hex.EncodeToString(got) != digits {
			t.Errorf("%s: ReadSecret() = %x, %v, want %s", form, got, err, digits)
		}
	}
}
