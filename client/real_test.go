//go:build integration || long

package client_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/tlstest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the client against a real node rather than a fake server. vegadbtest.Start runs
// an in-memory node in the test process, and its optional arguments adjust the node's
// configuration.

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantErr fails the test unless err is an *Error that matches target, and returns that *Error.
func wantErr(t testing.TB, err, target error) *Error {
	t.Helper()
	e, ok := errors.AsType[*Error](err)
	if !ok || !errors.Is(err, target) {
		t.Fatalf("got error %v, want an *Error that matches %v", err, target)
	}
	return e
}

// Twenty goroutines increment a counter while the node is restarted three times. The final value
// must include every acknowledged increment.
func TestRealServer_KeepsAcknowledgedWritesAcrossARestart(t *testing.T) {
	dir := t.TempDir()
	address := "127.0.0.1:0"
	durable := func(cfg *vegadb.Config) { cfg.InMemory, cfg.DataDir, cfg.Addr = false, dir, address }
	node := vegadbtest.Start(t, durable)
	address = node.Addr()
	c, err := Open(context.Background(), Options{Addresses: []string{address}, Timeout: 30 * time.Second})
	must(t, err)
	defer c.Close()

	var acknowledged, unknown atomic.Int64
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				_, err := c.Increment(context.Background(), "n", 1)
				switch {
				case err == nil:
					acknowledged.Add(1)
				case errors.Is(err, ErrUnknownOutcome):
					unknown.Add(1)
				default:
					t.Error(err)
					return
				}
			}
		})
	}
	for range 3 {
		// Wait for 50 more acknowledged increments before each restart.
		before := acknowledged.Load()
		for acknowledged.Load() < before+50 {
			must(t, c.Ping(context.Background()))
		}
		vegadbtest.Stop(t, node)
		node = vegadbtest.Start(t, durable)
	}
	close(stop)
	wg.Wait()
	n, err := c.Increment(context.Background(), "n", 0)
	must(t, err)
	if n < acknowledged.Load() || n > acknowledged.Load()+unknown.Load() {
		t.Fatalf("counter = %d, want the %d acknowledged increments plus at most %d with an unknown outcome",
			n, acknowledged.Load(), unknown.Load())
	}
}

func TestRealServer_ChecksUsersAndPrefixes(t *testing.T) {
	t.Parallel()
	hash, err := auth.HashIterations("s3cret", 10_000)
	must(t, err)
	file := filepath.Join(t.TempDir(), "users.acl")
	// Disable anonymous access, and restrict ann to keys that start with "app:".
	users := fmt.Sprintf("user default off\nuser ann on %s #%s\n", authtest.Writer("app:"), hash)
	must(t, os.WriteFile(file, []byte(users), 0o600))
	node := vegadbtest.Start(t, func(cfg *vegadb.Config) {
		cfg.UsersFile = file
	})
	ctx := context.Background()

	_, err = Open(ctx, Options{Addresses: []string{node.Addr()}, DialTimeout: time.Minute})
	wantErr(t, err, ErrUnauthenticated)
	_, err = Open(ctx, Options{Addresses: []string{node.Addr()}, DialTimeout: time.Minute, Username: "ann", Password: "guess"})
	wantErr(t, err, ErrUnauthenticated)
	c, err := Open(ctx, Options{Addresses: []string{node.Addr()}, DialTimeout: time.Minute, Username: "ann", Password: "s3cret"})
	must(t, err)
	defer c.Close()
	_, err = c.Put(ctx, "app:1", nil)
	must(t, err)
	_, err = c.Put(ctx, "other", nil)
	wantErr(t, err, ErrPermission)
	wantErr(t, c.Flush(ctx), ErrPermission)
}

func TestRealServer_ServesTheClientOverTLS(t *testing.T) {
	dir := t.TempDir()
	cert, key, pool := tlstest.Certificate(t, dir)
	node := vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.TLSCert, cfg.TLSKey = cert, key })
	ctx := context.Background()
	c, err := Open(ctx, Options{Addresses: []string{node.Addr()}, TLS: &tls.Config{RootCAs: pool}})
	must(t, err)
	defer c.Close()
	for i := range 100 {
		value := make([]byte, i*1000)
		_, err := c.Put(ctx, "k", value)
		must(t, err)
		got, err := c.Get(ctx, "k")
		if err != nil || len(got) != len(value) {
			t.Fatalf("Get() returned %d bytes, %v, want %d", len(got), err, len(value))
		}
	}
	// A client that does not trust the self-signed certificate must fail to connect.
	_, err = Open(ctx, Options{Addresses: []string{node.Addr()}, TLS: &tls.Config{}})
	if wantErr(t, err, ErrUnavailable); !errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Fatal(err)
	}
}

func TestRealServer_ServesManyGoroutines(t *testing.T) {
	node := vegadbtest.Start(t)
	c, err := Open(context.Background(), Options{Addresses: []string{node.Addr()}})
	must(t, err)
	defer c.Close()
	var wg sync.WaitGroup
	for g := range 1000 {
		wg.Go(func() {
			key := fmt.Sprint("key", g)
			for i := range 20 {
				want := fmt.Sprint(g, ".", i)
				if _, err := c.Put(context.Background(), key, []byte(want)); err != nil {
					t.Error(err)
				}
				if got, err := c.Get(context.Background(), key); err != nil || string(got) != want {
					t.Errorf("Get(%s) = %q, %v, want %q", key, got, err, want)
				}
			}
		})
	}
	wg.Wait()
	if n, err := c.Count(context.Background()); err != nil || n != 1000 {
		t.Fatalf("Count() = %d, %v, want 1000", n, err)
	}
}

// breakingConn is a net.Conn that breaks after a given number of bytes have been read, losing any
// replies that are in flight.
type breakingConn struct {
	net.Conn
	remaining atomic.Int64
}

func (c *breakingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.remaining.Add(-int64(n)) < 0 {
		c.Conn.Close()
		return 0, errors.New("the line is cut")
	}
	return n, err
}

// Every connection breaks after 1,000 to 1,500 bytes of replies, which forces many writes to be
// retried. The counters show whether any write was applied twice.
func TestRealServer_AppliesRetriedWritesOnce(t *testing.T) {
	t.Parallel()
	node := vegadbtest.Start(t)
	var dials atomic.Int64
	opts := Options{Addresses: []string{node.Addr()}, Timeout: time.Minute}
	opts.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := (&net.Dialer{}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		c := &breakingConn{Conn: nc}
		// Vary the limit, so that connections break at different points within a reply.
		c.remaining.Store(1000 + dials.Add(1)*37%500)
		return c, nil
	}
	c, err := Open(context.Background(), opts)
	must(t, err)
	defer c.Close()
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			key := fmt.Sprint("counter-", w)
			var b Batch
			// Each iteration adds 3 to the counter: once directly and twice in a batch. The
			// IfAbsent write would fail if it were executed twice.
			for i := range int64(60) {
				if n, err := c.Increment(context.Background(), key, 1); n != 3*i+1 || err != nil {
					t.Errorf("Increment() = %d, %v, want %d", n, err, 3*i+1)
					return
				}
				b.Reset()
				b.Increment(key, 1)
				b.Put(fmt.Sprint(key, " ", i), nil, IfAbsent()) // a new key each time
				b.Increment(key, 1)
				results, err := c.Batch(context.Background(), &b)
				if err != nil || results[2].Int != 3*i+3 || results[1].Err() != nil {
					t.Errorf("Batch() = %+v, %v, want a successful Put and the sum %d", results, err, 3*i+3)
					return
				}
			}
		})
	}
	wg.Wait()
	if n := dials.Load(); n < 10 {
		t.Errorf("the client dialed %d connections, want at least 10 so that replies are lost", n)
	}
}

func TestBatch_RestoresValuesOfAllTypes(t *testing.T) {
	ctx := context.Background()
	c, err := Open(ctx, Options{Addresses: []string{vegadbtest.Start(t).Addr()}})
	must(t, err)
	defer c.Close()
	must(t, c.Hash("h").Set(ctx, "field", "value"))
	reply, err := c.DoRaw(ctx, [][]byte{[]byte("DUMP"), []byte("h")}, true, 2)
	must(t, err)
	payload := []byte(resptest.Words(string(reply)))
	corrupt := bytes.Clone(payload)
	// Flip one bit, which invalidates the payload's checksum.
	corrupt[1] ^= 1
	var b Batch
	b.Restore("copy", payload, WithTTL(time.Hour))
	b.Restore("copy", payload, IfAbsent())
	b.Restore("bad", corrupt)
	b.Put("last", []byte("v"))
	results, err := c.Batch(ctx, &b)
	must(t, err)
	for i, want := range []error{nil, ErrAlreadyExists, ErrInvalidArgument, nil} {
		if got := results[i].Err(); !errors.Is(got, want) {
			t.Errorf("error of write %d = %v, want %v", i, got, want)
		}
	}
	if value, err := c.Hash("copy").Get(ctx, "field"); err != nil || string(value) != "value" {
		t.Errorf("Hash.Get() = %q, %v, want the restored value", value, err)
	}
	if e, err := c.Get(ctx, "last"); err != nil || string(e) != "v" {
		t.Errorf(`Get() = %q, %v, want "v"`, e, err)
	}
}
