package stream

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/builtin"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/keys"
)

// A stream keeps its consumer groups, consumers and pending entries as records in a second
// collection, the side collection. The test runs random commands against a stream and periodically
// checks that these records are consistent. It exercises both representations of a collection:
// packed values for small streams, and trees for large ones.
func TestXGroup_GroupsStayConsistent(t *testing.T) {
	for seed := range uint64(6) {
		x := commandtest.New(t, testTable(t), 2)
		rng := rand.New(rand.NewPCG(seed, 0))
		group := func() string { return "g" + string('a'+rune(rng.IntN(3))) }
		consumer := func() string { return "c" + string('a'+rune(rng.IntN(4))) }
		id := func() string { return fmt.Sprintf("%d-%d", 1+rng.IntN(300), rng.IntN(2)) }
		refs := func() string { return []string{"KEEPREF", "DELREF", "ACKED"}[rng.IntN(3)] }
		for i := range 3000 {
			line := ""
			switch rng.IntN(16) {
			case 0, 1, 2, 3:
				line = fmt.Sprintf("XADD s %d-* field %0*d", 1+i/10, rng.IntN(100), i)
			case 4, 5:
				line = fmt.Sprintf("XREADGROUP GROUP %s %s COUNT %d STREAMS s >", group(), consumer(), rng.IntN(200))
			case 6:
				line = fmt.Sprintf("XREADGROUP GROUP %s %s COUNT 3 STREAMS s %s", group(), consumer(), id())
			case 7, 8:
				line = fmt.Sprintf("XACK s %s %s %s", group(), id(), id())
			case 9:
				line = fmt.Sprintf("XCLAIM s %s %s %d %s %s FORCE", group(), consumer(), rng.IntN(5), id(), id())
			case 10:
				line = fmt.Sprintf("XAUTOCLAIM s %s %s 0 %s COUNT %d", group(), consumer(), id(), 1+rng.IntN(20))
			case 11:
				line = fmt.Sprintf("XDELEX s %s IDS 2 %s %s", refs(), id(), id())
			case 12:
				line = fmt.Sprintf("XACKDEL s %s %s IDS 1 %s", group(), refs(), id())
			case 13:
				line = fmt.Sprintf("XGROUP CREATE s %s %s MKSTREAM", group(), id())
			case 14:
				if line = fmt.Sprintf("XGROUP SETID s %s %s", group(), id()); rng.IntN(10) == 0 {
					line = fmt.Sprintf("XTRIM s MAXLEN %d %s", 100+rng.IntN(1000), refs())
				}
			case 15:
				if line = fmt.Sprintf("XGROUP DELCONSUMER s %s %s", group(), consumer()); rng.IntN(4) == 0 {
					line = "XGROUP DESTROY s " + group()
				}
			}
			x.Now += rng.Int64N(3)
			// Random commands may name a missing stream or group, or create a group twice. The last
			// two cases have their own error codes, so they pass this check too.
			if reply := x.Line(line); strings.HasPrefix(reply, "-ERR ") && !strings.Contains(reply, "requires the key to exist") {
				t.Fatalf("%s = %q, want no error", line, reply)
			}
			if i%100 == 0 {
				checkSideRecords(t, x, line)
			}
		}
		checkSideRecords(t, x, "the end")
		x.Line("XGROUP DESTROY s ga")
		x.Line("XGROUP DESTROY s gb")
		x.Line("XGROUP DESTROY s gc")
		withStream(x, func(s *stream) {
			// Only the stream's own metadata record should remain.
			if n := s.side.Len(); n != 1 {
				t.Errorf("side collection has %d records after destroying all groups, want 1", n)
			}
		})
	}
}

// withStream calls fn with the stream at key "s", if it exists, while the data is locked.
func withStream(x *commandtest.Executor, fn func(s *stream)) {
	x.Data.LockAll()
	defer x.Data.UnlockAll()
	var e store.Entry
	if _, _, found := x.Find([]byte("s"), &e); found {
		fn(streamOf(collection.View(&e)))
	}
}

// checkSideRecords checks that the records in the stream's side collection are consistent with each
// other. For example, every pending entry must have a matching record in the index by consumer.
// after names the last command, for use in failure messages.
func checkSideRecords(t *testing.T, x *commandtest.Executor, after string) {
	withStream(x, func(s *stream) {
		groups := map[uint32]*group{}
		for _, g := range s.groups() {
			groups[g.number] = g
		}
		kinds := map[byte]int{}
		for _, e := range s.side.From(0) {
			kind := e.Key[0]
			rest := e.Key[1:]
			// Stream and group records are only counted. The other keys here continue with a group
			// number.
			if kinds[kind]++; kind < sideConsumer {
				continue
			}
			g := groups[binary.BigEndian.Uint32(rest)]
			if g == nil {
				t.Fatalf("after %s: record %x belongs to a group that does not exist", after, e.Key)
			}
			switch rest = rest[4:]; kind {
			case sideConsumer:
				if c := g.consumer(rest); string(g.nameOf(c.number)) != string(rest) {
					t.Fatalf("after %s: consumer %d is named %s, but its name record holds %s",
						after, c.number, rest, g.nameOf(c.number))
				}
			case sidePending:
				p := decodePending(streamIDOf(rest), e.Value)
				if _, ok := s.side.Get(p.id.append(s.key(sideOwned, g.number, p.consumer))); !ok || g.nameOf(p.consumer) == nil {
					t.Fatalf("after %s: pending entry %v is not indexed under its consumer %d, or the "+
						"consumer does not exist", after, p.id, p.consumer)
				}
			}
		}
		if kinds[sidePending] != kinds[sideOwned] || kinds[sideName] != kinds[sideGroup]+kinds[sideConsumer] {
			t.Fatalf("after %s: record counts by kind = %v, want one owner per pending entry and one name "+
				"per group and consumer", after, kinds)
		}
	})
}

// Redis stores a stream in nodes of 100 entries, and approximate trimming (~) removes only whole
// nodes. VegaDB must remove the same number of entries. The commands run in order on one stream,
// and the expected replies come from Redis.
func TestXTrim_ApproximateTrimmingRemovesWholeNodes(t *testing.T) {
	x := commandtest.New(t, testTable(t), 2)
	for range 330 {
		x.Line("XADD s * a b")
	}
	// The 330 entries form nodes of 100, 100, 100 and 30, and XTRIM replies with the number
	// removed. For example, MAXLEN ~ 300 removes nothing because 30 entries are less than a node.
	// After an exact trim removes 35, the first node has 65 left.
	for _, test := range []struct{ request, reply string }{
		{"XTRIM s MAXLEN ~ 300", ":0"}, {"XTRIM s MAXLEN ~ 230", ":100"}, {"XTRIM s MAXLEN 195", ":35"}, {"XTRIM s MAXLEN ~ 150", ":0"},
		{"XTRIM s MAXLEN ~ 130", ":65"}, {"XLEN s", ":130"}, {"XTRIM s MINID ~ 1", ":0"}, {"XTRIM s MAXLEN ~ 0 LIMIT 10", ":0"},
		{"XTRIM s MAXLEN ~ 0 LIMIT 100", ":100"}, {"XTRIM s MAXLEN ~ 0 LIMIT 29", ":0"}, {"XTRIM s MAXLEN ~ 0", ":30"},
	} {
		if got := x.Line(test.request); got != test.reply+"\r\n" {
			t.Errorf("%s = %q, want %s", test.request, got, test.reply)
		}
	}
}

// With large entries, Redis fills a node before it has 100 entries, so approximate trimming keeps
// the stream shorter. The expected lengths for cluster version 4 come from Redis 8.8.
func TestXAdd_ApproximateTrimmingConsidersTheSizeOfEntries(t *testing.T) {
	for _, test := range []struct {
		version     clusterversion.Version
		bytes, want int
	}{
		// Each case holds the cluster version, the size of each value, and the greatest length
		// reached with MAXLEN ~ 10. The length 109 is 10 plus one entry less than a full node.
		// Version 3 ignores sizes.
		{clusterversion.V4, 10, 109}, {clusterversion.V4, 100, 45}, {clusterversion.V4, 2000, 11},
		{clusterversion.V4, 5000, 10}, {clusterversion.V3, 5000, 109},
	} {
		x := commandtest.New(t, testTable(t), 2)
		x.Version = test.version
		longest := 0
		for range 250 {
			x.Line("XADD s MAXLEN ~ 10 * f " + strings.Repeat("v", test.bytes))
			var length int
			fmt.Sscanf(x.Line("XLEN s"), ":%d", &length)
			longest = max(longest, length)
		}
		if longest != test.want {
			t.Errorf("%+v: maximum stream length = %d, want %d", test, longest, test.want)
		}
	}
}

// BenchmarkStreamQueue measures the commands that a job queue uses. Their cost should not depend on
// the size of the stream.
func BenchmarkStreamQueue(b *testing.B) {
	for _, size := range []int{100, 100_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			x := commandtest.New(b, testTable(b), 2)
			x.Line("XGROUP CREATE s g 0 MKSTREAM")
			for range size {
				x.Line("XADD s * field value")
			}
			x.Line("XREADGROUP GROUP g c STREAMS s >")
			b.ReportAllocs()
			for b.Loop() {
				id := x.Line("XADD s MAXLEN " + fmt.Sprint(size) + " * field value")
				x.Line("XREADGROUP GROUP g c COUNT 1 STREAMS s >")
				x.Line("XACK s g " + strings.Split(id, "\r\n")[1])
			}
		})
	}
}

// testTable returns a command table with the stream commands and the generic commands.
func testTable(t testing.TB) *command.Table {
	table, err := command.NewTable([]*command.Type{Type()}, keys.Commands(), builtin.Commands())
	if err != nil {
		t.Fatal(err)
	}
	return table
}
