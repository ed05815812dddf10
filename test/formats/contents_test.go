//go:build unix && (integration || long)

package formats

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file reads a server's contents. The recorder reads them from a release and the tests read
// them from this build, with the same functions.

// mismatch is part of every failure that reports different contents.
const mismatch = "differs from the release"

// highDatabase is the only database above 15 that fixtures use.
const highDatabase = 40

// contents is what a release reported about its data. Fixtures store it as JSON.
type contents struct {
	EndMs     int64    // when the contents were read, in Unix milliseconds
	Commands  []string `json:",omitempty"` // names of the write commands in the log
	Keys      []key
	Queries   []query    `json:",omitempty"`
	Exchanges []exchange `json:",omitempty"`
	// PeerAddrs maps the directory of each node in a cluster to the address that its peers know.
	PeerAddrs map[string]string `json:",omitempty"`
}

type key struct {
	Database  int
	Key, Dump []byte
	ExpireAt  int64
}

// A query is a Redis command that reads something other than keys, such as a function or an index.
type query struct {
	Args  []string
	Reply string
}

// An exchange is a native request whose response depends on replicated state other than keys. It
// either retries a write, which returns the stored reply, or reads the changes of a watch.
type exchange struct {
	Name     string
	Request  []byte // the frame, without its length
	Response []byte // as returned by ask
}

// expect checks that the server at addr has the contents.
func (want *contents) expect(t *testing.T, addr string) {
	t.Helper()
	// The exchanges come first, because watches expire while the keys are being read.
	for _, e := range want.Exchanges {
		var request wire.Request
		must(0, request.Decode(e.Request))
		if got := ask(t, addr, request); !bytes.Equal(got, e.Response) {
			t.Errorf("the response for %s %s: got %.200q, want %.200q", e.Name, mismatch, got, e.Response)
		}
	}
	conn := dial(t, addr)
	want.expectKeys(t, conn)
	for _, q := range want.Queries {
		suite.EventuallySucceeds(t, func() error { // a search index is built in the background
			if got := format(conn.Do(q.Args...)); got != q.Reply {
				return fmt.Errorf("the reply to %q %s: got %s, want %s", q.Args, mismatch, got, q.Reply)
			}
			return nil
		})
	}
}

// expectKeys checks that a server has the keys, and no others except the ignored ones.
func (want *contents) expectKeys(t *testing.T, conn *redis.Conn, ignored ...string) {
	t.Helper()
	got := map[string]key{}
	for _, k := range readKeys(conn, want.EndMs) {
		if !slices.Contains(ignored, string(k.Key)) {
			got[k.name()] = k
		}
	}
	for _, k := range want.Keys {
		opened, found := got[k.name()]
		delete(got, k.name())
		// Skip hashes with fields that expire soon, because opening a fixture takes several simulated
		// seconds.
		if k.hasFieldExpiringBy(want.EndMs + 30_000) {
			continue
		}
		same := found && types.Table().Equal(must(rdb.Restore(k.Dump)), must(rdb.Restore(opened.Dump)))
		if !same || opened.ExpireAt != k.ExpireAt {
			t.Errorf("key %s %s: got %.200q with expiration time %d, want %.200q and %d",
				k.name(), mismatch, opened.Dump, opened.ExpireAt, k.Dump, k.ExpireAt)
		}
	}
	for name := range got {
		t.Errorf("key %s %s, in which it did not exist", name, mismatch)
	}
}

func (k *key) name() string { return strconv.Itoa(k.Database) + ":" + strconv.Quote(string(k.Key)) }

// hasFieldExpiringBy reports whether the key is a hash with a field that expires by the given Unix
// time in milliseconds.
func (k *key) hasFieldExpiringBy(ms int64) bool {
	const hashWithExpiries = 24 // RDB type whose payload starts with the earliest expiry
	return k.Dump[0] == hashWithExpiries && int64(binary.LittleEndian.Uint64(k.Dump[1:])) <= ms
}

// readKeys returns the keys of all databases, except those that expire around the time endMs.
func readKeys(conn *redis.Conn, endMs int64) (keys []key) {
	for db := range highDatabase + 1 {
		if _, err := conn.Do("SELECT", strconv.Itoa(db)); err != nil {
			break // the server has no more databases
		}
		for _, e := range must(conn.Do("KEYS", "*")).Elements {
			name := string(e.Bulk)
			k := key{Database: db, Key: []byte(name), ExpireAt: must(conn.Do("PEXPIRETIME", name)).N}
			if k.ExpireAt == -1 || k.ExpireAt > endMs+5000 {
				k.Dump = bytes.Clone(must(conn.Do("DUMP", name)).Bulk)
				keys = append(keys, k)
			}
		}
	}
	must(conn.Do("SELECT", "0"))
	return keys
}

// format returns a reply, or its error, as text.
func format(v resp.Value, err error) string {
	switch {
	case err != nil:
		return "error: " + err.Error()
	case len(v.Elements) > 0:
		var elements []string
		for _, e := range v.Elements {
			elements = append(elements, format(e, nil))
		}
		return fmt.Sprint(elements)
	case len(v.Bulk) > 0:
		return string(v.Bulk)
	}
	return strconv.FormatInt(v.N, 10)
}

// ask sends a native request, and returns the status and the part of the body that must be the same
// in every release.
func ask(t *testing.T, addr string, request wire.Request) []byte {
	r := roundTrip(t, addr, request)
	body := r.Body
	if r.Status != wire.OK {
		body = nil // the wording of an error may change
	} else if request.Op == wire.OpWatch {
		// Omit the next position, which moves with every entry.
		_, changes, err := wire.DecodeWatchReply(body)
		body = must(changes, err)
	}
	return fmt.Appendf(nil, "%s %s", r.Status, body)
}

// roundTrip sends a native request on a new connection. Unlike a client, it lets the caller choose
// the session, and never retries.
func roundTrip(t *testing.T, addr string, request wire.Request) (r wire.Response) {
	const maxFrame = 4 << 20
	conn := must(bubble.Dial(t, addr))
	defer conn.Close()
	must(0, conn.SetDeadline(time.Now().Add(time.Minute)))
	hello := wire.ClientHello{MinVersion: wire.Version1, MaxVersion: wire.Version1, Features: wire.FeatureSessions}
	request.ID = 1
	must(conn.Write(request.Append(hello.Append(nil))))

	parse := wire.ParseHello
	messages := bufio.NewScanner(conn)
	messages.Buffer(nil, 2*maxFrame)
	messages.Split(func(data []byte, _ bool) (int, []byte, error) {
		message, n, err := parse(data)
		return n, message, err
	})
	greeted := messages.Scan()
	parse = func(data []byte) ([]byte, int, error) { return wire.ParseFrame(data, maxFrame) }
	if !greeted || !messages.Scan() {
		// A node that is still starting rejects the hello.
		return wire.Response{Status: wire.Unavailable, Body: fmt.Append(nil, "no response: ", messages.Err())}
	}
	must(0, r.Decode(messages.Bytes()))
	return r
}

// dial opens a RESP connection, which is closed when the test ends.
func dial(t *testing.T, addr string) *redis.Conn {
	server := redis.Server{Address: addr, Timeout: time.Minute, Dialer: bubble.Dialer(t)}
	conn := must(server.Dial(t.Context()))
	t.Cleanup(func() { conn.Close() })
	return conn
}

// must returns v, or panics if err is not nil. For a call that returns only an error, write
// must(0, err).
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
