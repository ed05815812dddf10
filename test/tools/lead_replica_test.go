//go:build integration || long

package tools

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/lead"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A leadTest is a VegaDB node with 32 databases, for which lead.Serve runs on a simulated clock.
type leadTest struct {
	*testing.T
	vega     *resptest.Client
	link     net.Conn // a replica's connection
	in       *bufio.Reader
	messages chan string
	lags     chan string // the messages about the replica's lag
	stop     chan struct{}
	result   chan error // of Serve
}

func withDatabases(n int) func(*vegadb.Config) { return func(c *vegadb.Config) { c.Databases = n } }

func startLead(t *testing.T) *leadTest {
	address := vegadbtest.Start(t, withDatabases(32)).Addr()
	db := inprocess.Open(t, client.Options{Addresses: []string{address}})
	l := &leadTest{T: t, vega: resptest.Dial(t, address), messages: make(chan string, 100)}
	l.lags = make(chan string, 100)
	l.stop = make(chan struct{})
	l.result = make(chan error, 1)
	listener, err := bubble.Listen(t, "127.0.0.1:0")
	l.must(err)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	logf := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); isAboutLag(text) {
			l.lags <- text
		} else {
			l.messages <- text
		}
	}
	wg.Go(func() {
		l.result <- lead.Serve(t.Context(), listener, lead.Options{Client: db, Logf: logf, Stop: l.stop})
	})
	l.link, err = bubble.Dial(t, listener.Addr().String())
	l.must(err)
	context.AfterFunc(t.Context(), func() { l.link.Close() })
	l.in = bufio.NewReader(l.link)
	return l
}

func isAboutLag(message string) bool {
	return strings.Contains(message, "is behind") || strings.Contains(message, "has caught up")
}

func (l *leadTest) must(err error) {
	if l.Helper(); err != nil {
		l.Fatal(err)
	}
}

// receiveSnapshot requests a snapshot and returns it. It pauses after every kilobyte.
func (l *leadTest) receiveSnapshot(pause time.Duration) (snapshot []byte) {
	_, err := io.WriteString(l.link, "PSYNC ? -1\r\n")
	l.must(err)
	var id, mark string
	_, err = fmt.Fscanf(l.in, "+FULLRESYNC %s 0\n$EOF:%s\n", &id, &mark)
	l.must(err)
	for !bytes.HasSuffix(snapshot, []byte(mark)) {
		b, err := l.in.ReadByte()
		l.must(err)
		if snapshot = append(snapshot, b); len(snapshot)%1000 == 0 {
			time.Sleep(pause)
		}
	}
	return snapshot
}

// expectMessages checks that the next messages contain the given texts.
func (l *leadTest) expectMessages(texts ...string) {
	l.Helper()
	for _, want := range texts {
		if got := <-l.messages; !strings.Contains(got, want) {
			l.Fatalf("message = %q, want one with %q", got, want)
		}
	}
}

// replay executes the stream on a node, and acknowledges offsets as a Redis replica does. It drops
// JSON documents, as if that module were missing.
func (l *leadTest) replay(node *resptest.Client) {
	in := resp.NewReplyReader(l.in)
	acknowledge := func(offset int) { fmt.Fprintf(l.link, "REPLCONF ACK %d\r\n", offset) }
	acknowledge(0)
	offset, multi, queuedAcks := 0, -1, 0
	for v, err := in.ReadValue(); err == nil; v, err = in.ReadValue() {
		var args []string
		for _, arg := range v.Elements {
			args = append(args, string(arg.Bulk))
		}
		switch {
		case args[0] == "REPLCONF" && multi >= 0:
			queuedAcks++
		case args[0] == "REPLCONF", args[0] == "PING":
			acknowledge(offset)
		case args[0] == "RESTORE" && strings.Contains(args[3], "unsupported"):
		case args[0] == "MULTI":
			multi = offset
			node.Do(args)
		case args[0] == "EXEC":
			if aborted := node.Do(args) == "*-1\r\n"; !aborted {
				for range queuedAcks {
					acknowledge(multi)
				}
			}
			multi, queuedAcks = -1, 0
		default:
			node.Do(args)
		}
		offset += len(resptest.Command(args))
	}
}

func TestLead_WaitsForASlowCopyButNotForASilentReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := startLead(t)
		for key := range 3 {
			l.vega.Want("+OK", "SET", key, strings.Repeat("x", 1e6))
		}
		l.receiveSnapshot(40 * time.Millisecond) // takes two minutes
		_, err := io.WriteString(l.link, "REPLCONF ACK 0\r\n")
		l.must(err)
		l.expectMessages("3 keys sent", "has sent nothing for 1m0s")
	})
}

func TestLead_NamesTheKeysThatAReplicaCannotHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := startLead(t)
		l.vega.DoAll(`JSON.SET document $ '"unsupported"'`, "BF.ADD filter x")
		if snapshot := l.receiveSnapshot(0); bytes.Contains(snapshot, []byte("document")) {
			t.Error("the snapshot contains a value that may make the replica exit")
		}
		address := vegadbtest.Start(t, withDatabases(21)).Addr()
		var wg sync.WaitGroup
		defer wg.Wait()
		defer l.link.Close()
		node := resptest.Dial(t, address)
		wg.Go(func() { l.replay(node) })
		l.expectMessages(`"document" of database 0, which needs the RedisJSON module`, "incomplete (missing keys: 1)")

		// The replica has database 20, which needs no new snapshot, but lacks database 21.
		l.vega.DoAll("SELECT 20", "RPUSH jobs 1", "LPOP jobs", "SET kept 1", "SELECT 21", "SET high 1")
		l.expectMessages(`"high" of database 21`, "incomplete (missing keys: 2)")
		resptest.Check(t, resptest.Dial(t, address).DoAll("KEYS *", "SELECT 20", "KEYS *"),
			[]any{"filter"}, "+OK", []any{"kept"})
		l.vega.DoAll("DEL high", "SELECT 0", "SET document 1")
		l.expectMessages("no longer lacks any keys")
	})
}

func TestLead_SucceedsOnlyWhenTheReplicaHasEverything(t *testing.T) {
	for _, test := range []struct {
		name, command, wantError string
	}{
		{"complete", "SET last 1", ""},
		{"missing key", `JSON.SET last $ '"unsupported"'`, "cannot hold 1 of the keys"},
		{"flush", "FLUSHALL", "was flushed"},
		{"silent", "SET last 1", "has sent nothing"},
		{"disconnected", "SET last 1", "may be incomplete"},
	} {
		t.Run(test.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l := startLead(t)
				address := vegadbtest.Start(t).Addr()
				l.receiveSnapshot(0)
				_, err := io.WriteString(l.link, "REPLCONF ACK 0\r\n")
				l.must(err)
				l.vega.Want("+OK", "SET", "first", strings.Repeat("x", 1000))
				if got := <-l.lags; !strings.Contains(got, "is behind by 10") {
					t.Errorf("message = %q, want a lag of about 1,000 bytes", got)
				}
				close(l.stop)
				l.vega.DoAll(test.command) // a write that follows the request to stop counts too
				var wg sync.WaitGroup
				defer wg.Wait()
				defer l.link.Close()
				switch test.name {
				case "silent":
				case "disconnected":
					l.link.Close()
				default:
					node := resptest.Dial(t, address)
					wg.Go(func() { l.replay(node) })
				}
				switch err := <-l.result; {
				case err == nil && test.wantError == "":
					resptest.Dial(t, address).Want(2, "EXISTS", "first", "last")
				case err == nil || test.wantError == "" || !strings.Contains(err.Error(), test.wantError):
					t.Errorf("Serve() = %v, want the error %q", err, test.wantError)
				}
			})
		})
	}
}
