//go:build integration || long

// Package lead makes VegaDB act as a Redis master, so that a Redis replica can copy its data with
// PSYNC. These tests use package follow, or a raw connection, as the replica.
package tools

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/lead"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The test writes to one node while a second node replicates it through package lead, and then
// compares the two.
func TestLead_VegaDBFollowsAnother(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := redis.Server{Dialer: bubble.Dialer(t), Address: vegadbtest.Start(t).Addr()}
		target := redis.Server{Dialer: bubble.Dialer(t), Address: vegadbtest.Start(t).Addr()}
		open := func(s redis.Server) *client.Client {
			return inprocess.Open(t, client.Options{Addresses: []string{s.Address}})
		}
		l, err := bubble.Listen(t, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() {
			_ = lead.Serve(ctx, l, lead.Options{Client: open(source), Password: "secret", Logf: t.Logf})
		})

		c, err := source.Dial(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		write := func(round int) {
			for i := range 120 {
				for _, args := range [][]string{
					{"SELECT", fmt.Sprint(i % 3)},
					{"SET", fmt.Sprint("s", i), fmt.Sprint(round), "EX", "1000"},
					{"RPUSH", fmt.Sprint("l", i%50), fmt.Sprint(round)},
					{"HINCRBY", fmt.Sprint("h", i%7), fmt.Sprint(i), "1"},
					{"DEL", fmt.Sprint("s", i*7%120)},
				} {
					if _, err := c.Do(args...); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		write(0)
		f := follow.New(follow.Options{
			Source: redis.Server{Dialer: bubble.Dialer(t), Address: l.Addr().String(),
				Password: "secret"}, Target: target, Client: open(target), Logf: t.Logf,
			Load: loader.LoadOptions{Store: loader.StoreIn(open(target), false)},
		})
		wg.Go(func() {
			if err := f.Run(ctx); ctx.Err() == nil {
				t.Errorf("Run() = %v, want the follower to run until the end of the test", err)
				cancel()
			}
		})
		// Keep writing during the initial copy, and write one more round (-1) once the follower is
		// streaming.
		for round := 1; f.Status().Phase != follow.Following; round++ {
			if ctx.Err() != nil {
				return // the follower has reported its error
			}
			write(round)
		}
		write(-1)
		if r, err := follow.Compare(ctx, []follow.Shard{{Server: source}}, target, 0, func(int64) {}); err != nil ||
			len(r.Differences) > 0 {
			t.Errorf("Compare found %+v, %v; want no differences", r.Differences, err)
		}
		// FLUSHDB must be replicated for its own database only. Database 1 keeps its keys, so more
		// than 40 must remain.
		for _, db := range []string{"2", "0"} {
			for _, args := range [][]string{{"SELECT", db}, {"FLUSHDB"}, {"MSET", "a", "1", "b", "2", "c", "3"}} {
				if _, err := c.Do(args...); err != nil {
					t.Fatal(err)
				}
			}
			for began := time.Now(); ; {
				r, err := follow.Compare(ctx, []follow.Shard{{Server: source}}, target, 0, func(int64) {})
				if err == nil && len(r.Differences) == 0 && r.Keys > 40 {
					break
				}
				if time.Since(began) > 30*time.Second {
					t.Fatalf("30s after FLUSHDB in database %s: Compare found %d keys and the differences "+
						"%+v, %v; want no differences", db, r.Keys, r.Differences, err)
				}
			}
		}
	})
}

// The test plays a Redis replica on a raw connection. The replica recognizes the end of the
// snapshot by a mark, so lead.Serve must send nothing more until the replica has acknowledged the
// snapshot. Package bubble provides a simulated clock and network.
func TestLead_NothingFollowsTheSnapshotUntilTheReplicaAcknowledgesIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		node := redis.Server{Dialer: bubble.Dialer(t), Address: vegadbtest.Start(t).Addr()}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		db, err := client.Open(t.Context(), client.Options{Dial: bubble.Dialer(t), Addresses: []string{node.Address}})
		must(err)
		defer db.Close()
		l, err := bubble.Listen(t, "127.0.0.1:0")
		must(err)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		messages := make(chan string, 8)
		logf := func(format string, args ...any) {
			if text := fmt.Sprintf(format, args...); !isAboutLag(text) {
				messages <- text
			}
		}
		wg.Go(func() { _ = lead.Serve(ctx, l, lead.Options{Client: db, Logf: logf}) })

		conn, err := bubble.Dial(t, l.Addr().String())
		must(err)
		defer conn.Close()
		in := bufio.NewReader(conn)
		readUpTo := func(end string) string {
			t.Helper()
			must(conn.SetDeadline(time.Now().Add(time.Minute)))
			var got []byte
			for !bytes.HasSuffix(got, []byte(end)) {
				b, err := in.ReadByte()
				must(err)
				got = append(got, b)
			}
			return string(got[:len(got)-len(end)])
		}
		_, err = fmt.Fprint(conn, "PSYNC ? -1\r\n")
		must(err)
		// Skip the snapshot. Its header is "$EOF:" and a mark, and it ends with the same mark.
		readUpTo("$EOF:")
		readUpTo(readUpTo("\r\n"))

		// A write made now must be held back until the replica sends REPLCONF ACK.
		_, err = db.Put(ctx, "key", []byte("written meanwhile"))
		must(err)
		must(conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond)))
		if _, err := in.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("received %d bytes after the snapshot's end mark (error: %v), want none before the ACK",
				in.Buffered(), err)
		}
		_, err = fmt.Fprint(conn, "REPLCONF ACK 0\r\n")
		must(err)
		readUpTo("written meanwhile")

		// A function is replicated, but a search index is only reported in the log.
		run(t, db, createIndex("late"))
		_, err = node.Do(ctx, "FUNCTION", "LOAD", "#!lua name=late\nredis.register_function('f', function() end)")
		must(err)
		readUpTo("name=late")

		must(conn.(interface{ CloseWrite() error }).CloseWrite())
		for _, want := range []string{
			"now streaming changes", `left out: the search index "late" of database 0`, "has disconnected",
		} {
			if got := <-messages; !strings.HasSuffix(got, want) {
				t.Errorf("message = %q, want one that ends with %q", got, want)
			}
		}
	})
}

// A user who may read only some keys cannot supply a complete copy, so Serve must fail when a
// replica connects.
func TestLead_FailsWithoutPermissionToReadAllKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		node := redis.Server{Dialer: bubble.Dialer(t), Address: vegadbtest.Start(t).Addr()}
		if _, err := node.Do(t.Context(), "ACL", "SETUSER", "shop", "on", "nopass", "~shop:*", "+@read"); err != nil {
			t.Fatal(err)
		}
		db := inprocess.Open(t, client.Options{Addresses: []string{node.Address}, Username: "shop", Password: "secret"})
		l, err := bubble.Listen(t, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var replica sync.WaitGroup
		defer replica.Wait()
		defer cancel()
		replica.Go(func() {
			_, _ = (&redis.Server{Dialer: bubble.Dialer(t), Address: l.Addr().String()}).Sync(ctx, "", 0)
		})
		err = lead.Serve(ctx, l, lead.Options{Client: db, Logf: t.Logf})
		if !errors.Is(err, client.ErrPermission) {
			t.Errorf("Serve() = %v, want ErrPermission", err)
		}
	})
}
