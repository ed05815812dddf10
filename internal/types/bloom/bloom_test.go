package bloom_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// executor runs commands against an in-memory store, without a server, and returns their replies as
// raw RESP2. The tests in this file use it for the behavior that the conformance cases cannot
// cover, such as the dump formats, error rates and limits.
type executor struct {
	*commandtest.Executor
	t testing.TB
}

func newExecutor(t testing.TB) executor { return executor{commandtest.New(t, types.Table(), 2), t} }

func (x executor) do(args ...string) string {
	request := make([][]byte, len(args))
	for i, arg := range args {
		request[i] = []byte(arg)
	}
	return x.Run(request)
}

// checkReply runs a command line and fails the test unless it returns the given reply.
func (x executor) checkReply(line, reply string) {
	x.t.Helper()
	if got := x.Line(line); got != reply {
		x.t.Errorf("%.80s = %.200q, want %q", line, got, reply)
	}
}

func (x executor) dump(key string) []byte {
	r, _, _ := resp.CutReply([]byte(x.do("DUMP", key)))
	return r.Bulk
}

// scanDump exports a filter with BF.SCANDUMP and returns the (iterator, chunk) pairs to pass to
// BF.LOADCHUNK.
func (x executor) scanDump(key string) (chunks [][2]string) {
	for iterator := "0"; ; {
		// Skip the array header, and then read the next iterator (0 at the end) and the chunk.
		_, rest, _ := resp.CutReply([]byte(x.do("BF.SCANDUMP", key, iterator)))
		next, rest, _ := resp.CutReply(rest)
		chunk, _, _ := resp.CutReply(rest)
		if next.N == 0 {
			return chunks
		}
		iterator = strconv.FormatInt(next.N, 10)
		chunks = append(chunks, [2]string{iterator, string(chunk.Bulk)})
	}
}

// items returns n distinct items, each preceded by a space.
func items(prefix string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprint(&b, " ", prefix, i)
	}
	return b.String()
}

func errorReply(e *resp.Error) string { return "-" + e.Code + " " + e.Text + "\r\n" }

// redisDump is the payload that DUMP returns in Redis 8 after BF.INSERT k CAPACITY 50 ERROR 0.05
// EXPANSION 3 ITEMS a b c.
var redisDump, _ = hex.DecodeString("07813016e5a289bef80402030201020502030232049a9999999999993f0206" +
	"040bd81f7830b61e400241800200053010000000000001200040200000c2000000000008001000000000008400000000" +
	"000400020000000020000080100000000203000f000ec4213c2476ee3a")

func TestDump_MatchesRedisByteForByte(t *testing.T) {
	const trailer = 10 // version and checksum
	x := newExecutor(t)
	x.Line("BF.INSERT k CAPACITY 50 ERROR 0.05 EXPANSION 3 ITEMS a b c")
	got := x.dump("k")
	if !bytes.Equal(got[:len(got)-trailer], redisDump[:len(redisDump)-trailer]) {
		t.Errorf("DUMP =\n%x, want\n%x", got, redisDump)
	}
	x.do("RESTORE", "restored", "0", string(redisDump))
	x.checkReply("BF.MEXISTS restored a b c d", "*4\r\n:1\r\n:1\r\n:1\r\n:0\r\n")
}

// A filter with a capacity of 500 receives 40 times as many items, so it grows to six layers. Its
// false positive rate must stay close to the requested rate.
func TestBFAdd_KeepsTheErrorRateFarBeyondTheCapacity(t *testing.T) {
	const added, queries, rate = 20_000, 50_000, 0.01
	x := newExecutor(t)
	x.do("BF.RESERVE", "k", fmt.Sprint(rate), "500")
	x.do(strings.Fields("BF.MADD k" + items("in", added))...)
	x.checkReply("BF.INFO k FILTERS", "*1\r\n:6\r\n")
	found := func(prefix string, n int) int {
		return strings.Count(x.do(strings.Fields("BF.MEXISTS k"+items(prefix, n))...), ":1")
	}
	if n := found("in", added); n != added {
		t.Errorf("BF.MEXISTS found %d of the %d added items, want all of them", n, added)
	}
	if n := float64(found("out", queries)); n < 0.7*rate*queries || n > 1.2*rate*queries {
		t.Errorf("got %v false positives in %d queries, want a rate of about 0.01", n, queries)
	}
}

func TestBFAdd_ChangesALargeFilterInPlace(t *testing.T) {
	x := newExecutor(t)
	x.checkReply("BF.RESERVE k 0.01 5000000", "+OK\r\n")
	valueAddr := func() *byte {
		var e store.Entry
		x.Find([]byte("k"), &e)
		return &e.Value[0]
	}
	addr := valueAddr()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range 100 {
		if got := x.do("BF.ADD", "k", strconv.Itoa(i)); got != ":1\r\n" || valueAddr() != addr {
			t.Fatalf("BF.ADD of item %d = %q, value moved = %v; want 1 and false", i, got, valueAddr() != addr)
		}
	}
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 1<<20 {
		t.Errorf("adding 100 items allocated %d bytes, want at most 1 MiB", bytes)
	}
}

// A view is a point-in-time image of the store. BF.ADD normally sets bits in place, but it must not
// change the bytes that an open view still refers to.
func TestBFAdd_IsInvisibleToAnEarlierView(t *testing.T) {
	x := newExecutor(t)
	x.Line("BF.RESERVE k 0.01 1000000")
	before := x.dump("k")
	view := x.Data.NewView()
	defer view.Close()
	x.Line("BF.ADD k item")
	entries := view.Next(nil)
	if len(entries) != 1 || !bytes.Equal(x.Commands.Dump(&entries[0]), before) {
		t.Error("BF.ADD changed the filter in a view that was opened earlier")
	}
}

// Adding an existing item must not change the key's version, because WATCH uses the version to
// detect changes.
func TestBFAdd_ExistingItemDoesNotChangeTheVersion(t *testing.T) {
	x := newExecutor(t)
	x.Line("BF.ADD k a")
	version := x.Line("VEGA VERSION k")
	x.Line("BF.MADD k a a")
	x.checkReply("VEGA VERSION k", version)
	x.Line("BF.ADD k b")
	if x.Line("VEGA VERSION k") == version {
		t.Error("adding a new item did not change the key's version")
	}
}

// Each new layer has half the error rate of the previous one. Here every item needs a new layer,
// and 1e-320 is close to the smallest float64, so the rate soon underflows. The command must then
// fail, and leave a valid filter behind.
func TestBFAdd_FailsWhenTheErrorRateCannotBeHalved(t *testing.T) {
	x := newExecutor(t)
	reply := x.Line("BF.INSERT k CAPACITY 1 EXPANSION 1 ERROR 1e-320 ITEMS" + items("i", 100))
	if !strings.HasSuffix(reply, "-ERR the filter cannot get a layer with a lower error rate\r\n") {
		t.Errorf("BF.INSERT = %q, want it to end with the error for an exhausted error rate", reply)
	}
	if got := x.do("RESTORE", "copy", "0", string(x.dump("k"))); got != "+OK\r\n" {
		t.Errorf("RESTORE = %q, want OK", got)
	}
}

func TestBFScanDump_RoundTripsThroughLoadChunk(t *testing.T) {
	x := newExecutor(t)
	x.Line("BF.INSERT k CAPACITY 40 EXPANSION 30000 ITEMS" + items("i", 200))
	chunks := x.scanDump("k")
	if len(chunks) != 4 { // the metadata, one small layer, and a large layer split in two
		t.Fatalf("BF.SCANDUMP returned %d chunks, want 4", len(chunks))
	}
	for _, chunk := range chunks {
		if got := x.do("BF.LOADCHUNK", "copy", chunk[0], chunk[1]); got != "+OK\r\n" {
			t.Fatalf("BF.LOADCHUNK with iterator %s = %q, want OK", chunk[0], got)
		}
	}
	if !bytes.Equal(x.dump("k"), x.dump("copy")) {
		t.Error("the loaded filter differs from the original")
	}
}

func TestLimits_RejectAWriteOnEveryReplicaWithoutChangingData(t *testing.T) {
	for _, c := range []struct {
		line   string
		limits command.Limits
		want   *resp.Error
	}{
		{"BF.RESERVE new 0.01 100000", command.Limits{Growth: 10_000}, command.ErrGrowthLimit},
		{"BF.INSERT new CAPACITY 100000 ITEMS a", command.Limits{Growth: 10_000}, command.ErrGrowthLimit},
		// k has room for one more item, so the second one needs a new layer with 30,000 times the
		// capacity.
		{"BF.MADD k b c", command.Limits{Growth: 10_000}, command.ErrGrowthLimit},
		{"BF.MADD new" + items("i", 1000), command.Limits{Work: 1000}, command.ErrWorkLimit},
		{"BF.MADD k" + strings.Repeat(" a", 1001), command.Limits{Work: 1000}, command.ErrWorkLimit},
	} {
		leader := newExecutor(t)
		follower := newExecutor(t)
		var replies []string
		// Only the leader collects replies. A follower applies the same entry without building any.
		for x, into := range map[executor]*[]string{leader: &replies, follower: nil} {
			x.Line("BF.INSERT k CAPACITY 2 EXPANSION 30000 ITEMS a")
			before := commandtest.Fingerprint(x.Data, x.Now)
			x.ApplyLimited(c.limits, into, c.line)
			if commandtest.Fingerprint(x.Data, x.Now) != before {
				t.Errorf("%.40s modified the data although it exceeded a limit", c.line)
			}
		}
		args := bytes.Fields([]byte(c.line))
		spec, _ := leader.Commands.Resolve(args)
		if !spec.NeedsLimits(args) || replies[0] != errorReply(c.want) {
			t.Errorf("%.40s = %.100q, want a request that needs limits and fails with %v", c.line, replies, c.want)
		}
	}
}

func TestLimits_FilterCannotExceedMaxValueBytes(t *testing.T) {
	const limit, tooLarge = 8192, "-ERR the filter would be larger than max-value-bytes\r\n"
	x := newExecutor(t)
	x.Line("BF.RESERVE large 0.01 10000")
	limited := func(args ...string) (reply string) {
		var request [][]byte
		for _, arg := range args {
			request = append(request, []byte(arg))
		}
		x.Entry = command.AppendCall(command.Begin(nil), request)
		command.SetValueLimit(x.Entry, limit)
		x.Apply(command.SinkFunc(func(_ int, r *command.Result) { reply = string(r.Bytes) }))
		return reply
	}
	for _, args := range [][]string{
		{"BF.RESERVE", "k", "0.01", "10000"},
		{"BF.RESERVE", "k", "1e-300", "1073741824"},
		{"BF.INSERT", "k", "CAPACITY", "10000", "ITEMS", "a"},
		// The first chunk is the metadata, which declares the size of the oversized filter.
		{"BF.LOADCHUNK", "k", "1", x.scanDump("large")[0][1]},
		strings.Fields("BF.MADD grows" + items("i", 10_000)),
	} {
		if reply := limited(args...); !strings.HasSuffix(reply, tooLarge) {
			t.Errorf("%.30q = %.100q, want it to end with %q", args[:3], reply, tooLarge)
		}
	}
	x.checkReply("EXISTS k", ":0\r\n")
	if err := command.CheckPayload(x.dump("grows"), limit); err != nil {
		t.Errorf("CheckPayload() of a filter that grew to the limit = %v, want nil so that backups "+
			"can be restored", err)
	}
	if command.CheckPayload(x.dump("large"), limit) == nil {
		t.Error("CheckPayload() accepted a filter that exceeds the limit")
	}
}

// The expected values are lower and upper bounds, in bytes, on the data that the command adds. A
// full filter needs a new layer only if an item turns out to be new, so its lower bound is 0.
func TestEstimate_IncludesTheNextLayer(t *testing.T) {
	x := newExecutor(t)
	x.Line("BF.INSERT full CAPACITY 100 EXPANSION 1000 ITEMS" + items("i", 100))
	x.Line("BF.RESERVE empty 0.01 100000")
	for line, want := range map[string][2]int64{
		"BF.ADD empty a":                        {0, 0},
		"BF.MADD full" + items("new", 10):       {0, 155_952},
		"BF.RESERVE new 0.01 100000":            {137_912, 137_912},
		"BF.INSERT new CAPACITY 100000 ITEMS a": {137_912, 137_912},
	} {
		// Both nonzero sizes are those of a layer for 100,000 items. The second layer of "full" is
		// larger than a new filter because it has half the error rate.
		entry := command.AppendCall(command.Begin(nil), bytes.Fields([]byte(line)))
		g := command.NewEstimator(x.Commands).Estimate(x.Data, entry, 0)
		if !g.Adds || [2]int64{g.Least, g.Computed} != want {
			t.Errorf("Estimate(%.30s) = %+v, want Adds to be set and [Least Computed] = %v", line, g, want)
		}
	}
}

// exercise runs a range of commands on the filter at key k, and then checks that its dump can be
// restored.
func (x executor) exercise() {
	x.ApplyLimited(command.Limits{Growth: 1 << 20}, nil, "BF.MADD k"+items("i", 20))
	for _, line := range []string{"BF.MEXISTS k a i1", "BF.INFO k", "BF.DEBUG k", "BF.SCANDUMP k 1"} {
		x.Line(line)
	}
	if got := x.do("RESTORE", "copy", "0", string(x.dump("k"))); got != "+OK\r\n" {
		x.t.Errorf("RESTORE = %q, want OK", got)
	}
}

func FuzzLoadChunk(f *testing.F) {
	x := newExecutor(f)
	x.Line("BF.INSERT k CAPACITY 2 ITEMS a b c")
	firstChunk := []byte(x.scanDump("k")[0][1])
	// Seed the corpus by corrupting each byte of a valid metadata chunk in turn. Any chunk that is
	// accepted must yield a usable filter.
	for at := range firstChunk {
		changed := bytes.Clone(firstChunk)
		changed[at] ^= 0x84
		f.Add(changed)
	}
	f.Fuzz(func(t *testing.T, chunk []byte) {
		x := newExecutor(t)
		args := [][]byte{[]byte("BF.LOADCHUNK"), []byte("k"), []byte("1"), chunk}
		x.Entry = command.AppendCall(command.Begin(nil), args)
		command.SetValueLimit(x.Entry, 1<<20)
		x.Apply(nil)
		if x.Line("EXISTS k") == ":1\r\n" {
			x.exercise()
		}
	})
}

func FuzzRestore(f *testing.F) {
	// Strip the 10-byte trailer (version and checksum). rdb.Seal adds a valid one after each
	// mutation, so that corrupt values reach the decoder.
	value := redisDump[:len(redisDump)-10]
	for at := range value {
		changed := bytes.Clone(value)
		changed[at] ^= 0x04
		f.Add(changed)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		x := newExecutor(t)
		payload := rdb.Seal(bytes.Clone(value), 10)
		if command.CheckPayload(payload, 1<<20) != nil {
			return
		}
		x.do("RESTORE", "k", "0", string(payload))
		// "MBbloom--" is Redis's type name for a Bloom filter.
		if x.Line("TYPE k") == "+MBbloom--\r\n" {
			x.exercise()
		}
	})
}

// The test runs every command of the other data types on a filter's key, with placeholder
// arguments. A command may replace the key, but it must not modify the filter.
func TestOtherTypes_CannotChangeAFilter(t *testing.T) {
	x := newExecutor(t)
	x.Line("BF.ADD k a")
	filter := x.dump("k")
	for _, spec := range x.Commands.All() {
		if spec.Do == nil || spec.Group == "bf" || spec.Group == "generic" {
			continue
		}
		for _, filler := range []string{"k", "1"} {
			// A negative arity is a minimum, so its absolute value gives the shortest valid
			// request.
			args := slices.Repeat([]string{filler}, max(spec.Arity, -spec.Arity))
			args[0] = spec.Name
			args[1] = "k"
			x.do(args...)
			if !bytes.Equal(x.dump("k"), filter) && x.Line("TYPE k") == "+MBbloom--\r\n" {
				t.Errorf("%q modified the filter", args)
			}
			x.do("RESTORE", "k", "0", string(filter), "REPLACE") // some commands overwrite keys of any type
		}
	}
}
