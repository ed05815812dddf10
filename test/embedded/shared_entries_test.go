//go:build integration || long

package embedded

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests shared entries: Raft log entries that hold several pipelined writes, so that the
// cost of replication is paid once. Each write must still have its own reply, version and watch
// event. A key's version is the log index of its last write, and a watch is the Go client's stream
// of changes to a key.
//
// Every test starts three nodes with a single partition, so all writes go to one Raft log, and runs
// on a simulated clock and network (bubble.Test). WantWords(want, command) sends a command and
// compares its reply as text, and WantMessages checks further replies without sending anything. The
// native protocol is VegaDB's binary alternative to RESP (package wire).

// A pipeline of pipelineDepth writes must produce at most maxEntries log entries. It can need more
// than one if the proxy's window is still small, or if the pipeline arrives in pieces.
const pipelineDepth, maxEntries = 100, 10

// countEntries returns the number of log entries that work produces in a cluster with one
// partition. It writes a marker key before and after, and compares the key's versions, which are
// log indexes.
func countEntries(t *testing.T, db *client.Client, work func()) int {
	t.Helper()
	index := func() int {
		version, err := db.Put(t.Context(), "marker", nil)
		if err != nil {
			t.Fatal(err)
		}
		return int(version)
	}
	before := index()
	work()
	// Do not count the second marker's own entry.
	return index() - before - 1
}

func TestPipeline_WritesShareLogEntriesAtEveryPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		leader := leaderOf(t, cluster, "k")
		for port, addr := range map[string]string{
			"leader":        cluster.Addrs()[leader],
			"follower":      cluster.Addrs()[(leader+1)%3],
			"router":        inprocess.StartRouter(t, cluster.Addrs()).Addr(),
			"Redis Cluster": cluster.RedisClusterAddrs()[leader],
		} {
			c := dialRESP3(t, addr)
			c.Words("FLUSHALL")
			c.WantWords("OK", "SET text x")
			// Each pair is a write and its expected reply. "N" stands for the write's position in
			// the pipeline.
			for _, write := range [][2]string{
				{"RPUSH list N", "N"}, {"LPOP list", "N"}, {"SET kN N", "OK"}, {"SET kN 0 GET", "N"}, {"GETDEL kN", "0"},
				{"INCR counter", "N"}, {"LTRIM list 0 N", "OK"}, {"INCR text", "ERR value is not an integer or out of range"},
			} {
				numbered := func(text string, n int) string {
					return strings.NewReplacer(" N", fmt.Sprint(" ", n), "kN", fmt.Sprint("k", n)).Replace(" " + text)[1:]
				}
				entries := countEntries(t, db, func() {
					var input []string
					for n := 1; n <= pipelineDepth; n++ {
						input = append(input, numbered(write[0], n))
					}
					// Send the whole pipeline in one write and check the first reply. The loop
					// checks the rest.
					c.WantWords(numbered(write[1], 1), strings.Join(input, "\r\n"))
					for n := 2; n <= pipelineDepth; n++ {
						c.WantMessages(numbered(write[1], n))
					}
				})
				if entries > maxEntries {
					t.Errorf("%s: %d log entries for %d times %s, want at most %d",
						port, entries, pipelineDepth, write[0], maxEntries)
				}
			}
		}
	})
}

// Commands such as RENAME move values of any size, so each needs its own entry. A standby cluster
// replays each log record as one transaction, which could not hold the values moved by many such
// commands.
func TestPipeline_WritesThatMoveValuesHaveAnEntryEach(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		c := dialRESP3(t, cluster.RedisClusterAddrs()[leaderOf(t, cluster, "k")])
		c.WantWords("1", "RPUSH {k}a x")
		for _, write := range [][2]string{
			{"RENAME {k}a {k}a", "OK"}, {"RPOPLPUSH {k}a {k}a", "x"}, {"SORT {k}a ALPHA STORE {k}b", "1"},
		} {
			entries := countEntries(t, db, func() {
				c.WantWords(write[1], write[0]+"\r\n"+write[0])
				c.WantMessages(write[1])
			})
			if entries < 2 {
				t.Errorf("two %s commands shared a log entry, want one entry each", write[0])
			}
		}
	})
}

// sendFrames sends native requests in a single write, and returns the replies indexed by request
// ID.
func sendFrames(t *testing.T, addr string, requests []wire.Request) []wire.Response {
	t.Helper()
	c := resptest.Dial(t, addr)
	in := bufio.NewReader(c)
	output := (&wire.ClientHello{MinVersion: 1, MaxVersion: 1, Features: wire.FeatureSessions}).Append(nil)
	for i := range requests {
		requests[i].ID = uint32(i)
		output = requests[i].Append(output)
	}
	if _, err := c.Write(output); err != nil {
		t.Fatal(err)
	}
	// next reads one byte at a time until parse finds a complete message.
	next := func(parse func([]byte) ([]byte, int, error)) []byte {
		for input := []byte(nil); ; {
			b, err := in.ReadByte()
			input = append(input, b)
			message, n, invalid := parse(input)
			if err != nil || invalid != nil {
				t.Fatalf("cannot read a reply: read error %v, parse error %v", err, invalid)
			}
			if n > 0 {
				return message
			}
		}
	}
	next(wire.ParseHello)
	replies := make([]wire.Response, len(requests))
	for range requests {
		var reply wire.Response
		if err := reply.Decode(next(func(b []byte) ([]byte, int, error) { return wire.ParseFrame(b, 1<<20) })); err != nil {
			t.Fatal(err)
		}
		replies[reply.ID] = reply
	}
	return replies
}

// The test sends 100 increments over the native protocol, and then retries them with the same
// session and sequence numbers. The retries must return the original results rather than increment
// the keys again.
func TestNativeFrames_ShareLogEntriesAndKeepTheirVersionsAndIdempotency(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		addr := cluster.Addrs()[leaderOf(t, cluster, "k")]
		const keys = pipelineDepth / 4
		requests := make([]wire.Request, pipelineDepth)
		for i := range requests {
			r := &requests[i]
			*r = wire.Request{Op: wire.OpIncrement, Flags: wire.FlagSession, Sequence: uint64(1 + i)}
			// A session ID begins with its creation time.
			binary.BigEndian.PutUint64(r.Session[:], uint64(time.Now().UnixMilli()))
			r.Body = wire.AppendIncrement(nil, 0, fmt.Sprint("k", i%keys), 1, 0)
		}
		for _, attempt := range []string{"first", "repeated"} {
			var replies []wire.Response
			if entries := countEntries(t, db,
				func() { replies = sendFrames(t, addr, requests) }); entries > maxEntries {
				t.Errorf("%s attempt: %d log entries for %d writes, want at most 10", attempt, entries, pipelineDepth)
			}
			for i, reply := range replies {
				// The requests cycle through the keys, so request i is increment number 1+i/keys of
				// its key, and request i-keys is the previous one.
				if want := wire.AppendInt(nil, int64(1+i/keys)); reply.Status != wire.OK || string(reply.Body) != string(want) {
					t.Errorf("%s attempt of write %d = %+v, want OK with the body %q", attempt, i, reply, want)
				}
				if i >= keys && reply.Version <= replies[i-keys].Version {
					t.Errorf("%s attempt of write %d: version %d, want more than %d",
						attempt, i, reply.Version, replies[i-keys].Version)
				}
			}
		}
	})
}

func TestWatch_GetsEachWriteOfAPipelineAtTheRedisClusterPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		watch, err := db.Watch(t.Context(), "k")
		if err != nil {
			t.Fatal(err)
		}
		c := dialRESP3(t, cluster.RedisClusterAddrs()[leaderOf(t, cluster, "k")])
		c.WantWords("1", "INCR k\r\nINCR k\r\nINCR k")
		want := 1
		for change, err := range watch.Changes(t.Context()) {
			if err != nil || string(change.Value) != fmt.Sprint(want) {
				t.Fatalf("the watch returned %q, %v; want %d", change.Value, err, want)
			}
			if want++; want > 3 {
				break
			}
		}
	})
}
