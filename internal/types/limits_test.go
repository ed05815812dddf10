package types_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// These tests cover command.Limits, which bounds what the commands in one log entry may consume:
// the size of their replies (Reply), the data they add (Growth), their temporary memory (Scratch)
// and the steps they perform (Work). Every replica applies the same entry, so all replicas must
// agree on which commands exceed a limit.
//
// A commandtest.Executor plays the part of one replica. Passing nil for the replies to ApplyLimited
// simulates a follower, which builds no replies because no client is waiting for them.

// newFilledExecutor returns an Executor that holds about 100 kB of data in each of several types.
// The stream has two consumer groups: "old" has read every entry, and "new" has read none. The key
// "result" is the destination of commands that store their result.
func newFilledExecutor(t *testing.T) *commandtest.Executor {
	x := commandtest.New(t, types.Table(), 2)
	long := strings.Repeat("v", 200)
	x.Line("XGROUP CREATE stream old 0 MKSTREAM")
	x.Line("XGROUP CREATE stream new 0")
	for i := range 500 {
		member := fmt.Sprint(long, i)
		x.Line("RPUSH list " + member)
		x.Line("SADD set " + member)
		x.Line(fmt.Sprint("ZADD sorted ", i, " ", member))
		x.Line("GEOADD places 13 52 " + member)
		x.Line(fmt.Sprint("XADD stream ", i+1, " f ", member))
		x.Line("APPEND string " + long)
	}
	x.Line("XREADGROUP GROUP old alice STREAMS stream >")
	x.Line("HSET hash f " + strings.Repeat(long, 10))
	x.Line("SADD others" + numbered(" ", 500))
	x.Line("PFADD sketch a b c")
	x.Line("SET result before")
	return x
}

// words splits a command line into arguments at white space.
func words(line string) (args [][]byte) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	return args
}

// errorReply returns the RESP encoding of e.
func errorReply(e *resp.Error) string { return "-" + e.Code + " " + e.Text + "\r\n" }

// In entries of release 0.5.0, DELREF and ACKED count every consumer group for each stream entry.
func TestLimits_CountEachGroupOfAStreamForEachEntryInVersion5(t *testing.T) {
	x := newFilledExecutor(t)
	x.Version = clusterversion.V5
	for i := range 100 {
		x.Line(fmt.Sprint("XGROUP CREATE stream g", i, " $"))
	}
	x.Line("XGROUP SETID stream new $")
	before := commandtest.Fingerprint(x.Data, x.Now)
	for _, line := range []string{
		"XTRIM stream MAXLEN 0 DELREF", "XTRIM stream MAXLEN 499 ACKED", "XADD stream DELREF MAXLEN 0 * f v",
		"XDELEX stream DELREF IDS 500" + strings.Repeat(" 1", 500),
		"XACKDEL stream old ACKED IDS 500" + strings.Repeat(" 1", 500),
	} {
		var replies []string
		x.ApplyLimited(command.Limits{Work: 20_000}, &replies, line)
		if spec, _ := types.Table().Resolve(words(line)); !spec.NeedsLimits(words(line)) ||
			replies[0] != errorReply(command.ErrWorkLimit) {
			t.Errorf("%.50s = %.50q, want NeedsLimits() to be true and the work limit error", line, replies[0])
		}
		if commandtest.Fingerprint(x.Data, x.Now) != before {
			t.Fatalf("%.50s modified the data although it exceeded the work limit", line)
		}
	}
	var replies []string
	x.ApplyLimited(command.Limits{Work: 20_000}, &replies, "XTRIM stream MAXLEN 490 DELREF", "XTRIM stream MAXLEN 0")
	// Both commands fit within the limit. The first removes only 10 of the 500 entries. The second
	// removes the other 490, but without DELREF it does not visit the groups.
	if got := strings.Join(replies, ""); got != ":10\r\n:490\r\n" {
		t.Errorf("replies to XTRIM within the work limit = %q, want 10 and 490", got)
	}
}

// Each case is a comma-terminated list of commands that is repeated 100 times in one entry. The
// first command fits within the limits, and the last must fail with the given error, if any.
func TestLimits_CountTheRepliesAndCopiesOfStrings(t *testing.T) {
	x := newFilledExecutor(t)
	for lines, want := range map[string]*resp.Error{
		"SET string v IFEQ other GET,":                 command.ErrReplyLimit,
		"INCRBYFLOAT float 1e4000,":                    command.ErrReplyLimit,
		"HINCRBYFLOAT hash float 1e4000,":              command.ErrReplyLimit,
		"RENAME string a,RENAMENX a string,":           command.ErrWorkLimit,
		"LPOS list " + strings.Repeat("v", 200) + "0,": nil, // cheap, because the first element matches
	} {
		var replies []string
		all := strings.TrimSuffix(strings.Repeat(lines, 100), ",")
		x.ApplyLimited(command.Limits{Reply: 200_000, Work: 20_000}, &replies, strings.Split(all, ",")...)
		last := replies[len(replies)-1]
		if replies[0][0] == '-' || (want == nil && last[0] == '-') || (want != nil && last != errorReply(want)) {
			t.Errorf("%.50s: first reply = %.40q, last reply = %.40q; want success followed by error %v",
				lines, replies[0], last, want)
		}
		// The RENAME case may have stopped halfway, so restore the key's name for the next case.
		x.Line("RENAMENX a string")
	}
}

// Here "store" is the pattern of BY and GET, not the STORE option, so the command is a read.
func TestSort_PatternNamedStoreDoesNotMakeItAWrite(t *testing.T) {
	const line = "SORT list BY store GET store GET #"
	if spec, _ := types.Table().Resolve(words(line)); spec.Kind != command.KindRead {
		t.Error("SORT was not classified as a read, so it would enter the log and its reply would be unlimited")
	}
	leader := newFilledExecutor(t)
	follower := newFilledExecutor(t)
	lines := []string{line + strings.Repeat(" GET #", 20), "SADD after a"}
	leader.ApplyLimited(command.Limits{Work: 20_000}, new([]string), lines...)
	follower.ApplyLimited(command.Limits{Work: 20_000}, nil, lines...)
	if commandtest.Fingerprint(leader.Data, leader.Now) != commandtest.Fingerprint(follower.Data, leader.Now) {
		t.Error("the leader's and the follower's data differ")
	}
}

// Each payload is much smaller than the value it decodes to: a stream that repeats a 1,000-byte
// field name 100 times, and a list of 100,000 empty elements. RESTORE must reject both without
// building the value.
func TestRestore_CountsTheDecodedSizeOfItsPayload(t *testing.T) {
	stream := &rdb.Stream{Last: rdb.StreamID{Ms: 100}, Added: 100}
	for i := range uint64(100) {
		fields := [][]byte{make([]byte, 1000), []byte("v")} // the payload stores the field name only once
		stream.Entries = append(stream.Entries, rdb.StreamEntry{ID: rdb.StreamID{Ms: i + 1}, Fields: fields})
	}
	x := commandtest.New(t, types.Table(), 2)
	for want, v := range map[*resp.Error]*rdb.Value{
		command.ErrGrowthLimit: {Type: rdb.StreamType, Stream: stream},
		command.ErrBufferLimit: {Type: rdb.List, Elements: make([]rdb.Element, 100_000)},
	} {
		entry := types.Table().AppendRestore(command.Begin(nil), []byte("result"), rdb.Dump(v), 0, false)
		x.Entry = command.AppendLimits(entry, command.Limits{Growth: 20_000, Scratch: 20_000})
		var reply string
		allocated := allocatedBy(func() { x.Apply(command.SinkFunc(func(_ int, r *command.Result) { reply = string(r.Bytes) })) })
		if reply != errorReply(want) || allocated > 1<<20 {
			t.Errorf("type %d: restore allocated %d bytes and replied %q, want at most 1 MiB and %q",
				v.Type, allocated, reply, errorReply(want))
		}
	}
}

// numbered returns the concatenation of prefix0, prefix1 and so on, n items in all.
func numbered(prefix string, n int) (s string) {
	for i := range n {
		s += fmt.Sprint(prefix, i)
	}
	return s
}

func TestLimits_AreSharedByAllCommandsInAnEntry(t *testing.T) {
	leader := newFilledExecutor(t)
	follower := newFilledExecutor(t)
	limits := command.Limits{Reply: 30_000, Growth: 250_000, Work: 1 << 20}
	lines := []string{
		"LRANGE list 0 -1", // exceeds the reply limit, and is skipped by followers
		"COPY string a", "COPY string b", "COPY string c", "SETBIT d 7 1",
		"LPOP list 100", "LPOP list 100", "LPOP list 10",
	}
	var replies []string
	leader.ApplyLimited(limits, &replies, lines...)
	follower.ApplyLimited(limits, nil, lines...)
	rejected := ""
	for _, reply := range replies {
		rejected += fmt.Sprint(collection.OneIf(reply[0] == '-'))
	}
	// There is one digit per command. LRANGE is too large by itself. The third 100 kB COPY exceeds
	// what remains of the growth limit, and the second 20 kB LPOP exceeds what remains of the reply
	// limit. The small command after each of them still fits.
	if want := "10010010"; rejected != want {
		t.Errorf("rejected commands = %s, want %s (1 means rejected)", rejected, want)
	}
	if commandtest.Fingerprint(leader.Data, leader.Now) != commandtest.Fingerprint(follower.Data, leader.Now) {
		t.Error("the leader's and the follower's data differ")
	}
}

// Each command walks a large value and is repeated 100 times in one entry. A single run fits within
// the work limit, but the work adds up, so the last run must fail.
func TestLimits_StopATransactionWithManyScans(t *testing.T) {
	x := newFilledExecutor(t)
	x.Line("SETBIT zeros 800000 0")
	for _, line := range []string{
		"LREM list 0 none", "LINSERT list BEFORE none x", "LPOS list none", "BITCOUNT string", "BITPOS zeros 1",
		"LRANGE list 0 -1", "SORT_RO others ALPHA LIMIT 0 1", "ZINTERCARD 2 sorted sorted", "SINTERCARD 1 set",
		"XPENDING stream old IDLE 5000 - + 10", "XAUTOCLAIM stream old bob 5000 0", "DUMP list",
	} {
		var replies []string
		x.ApplyLimited(command.Limits{Reply: 1 << 30, Work: 5000}, &replies, strings.Split(strings.Repeat(line+",", 99)+line, ",")...)
		if replies[0][0] == '-' || replies[99] != errorReply(command.ErrWorkLimit) {
			t.Errorf("%s: first reply = %.40q, last reply = %.40q; want success followed by the work limit error",
				line, replies[0], replies[99])
		}
	}
}

// allocatedBy returns the number of heap bytes that were allocated while f ran.
func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestLimits_StopAReadBeforeItsReplyIsBuilt(t *testing.T) {
	x := newFilledExecutor(t)
	repeat := strings.Repeat
	for _, line := range []string{
		"HMGET hash" + repeat(" f", 5000), "HRANDFIELD hash -5000 WITHVALUES", "SRANDMEMBER set -50000",
		"ZRANDMEMBER sorted -50000", "SORT_RO list BY none" + repeat(" GET #", 100),
		"XREAD STREAMS" + repeat(" stream", 100) + repeat(" 0", 100),
	} {
		args := words(line)
		spec, _ := types.Table().Resolve(args)
		call := command.Call{Limits: command.Limits{Reply: 200_000}}
		w := resp.Writer{Proto: 2}
		allocated := allocatedBy(func() { call.Read(spec, args, &w, x, x.Now, 1) })
		// The full reply would be 10 MB.
		if string(w.Buf) != errorReply(command.ErrReplyLimit) || allocated > 1<<20 {
			t.Errorf("%.40s allocated %d bytes and replied %.60q, want at most 1 MiB and the reply limit error",
				line, allocated, w.Buf)
		}
	}
}

func TestApply_BuildsNoReplyWithoutASink(t *testing.T) {
	x := newFilledExecutor(t)
	x.Entry = command.AppendCall(command.Begin(nil), words("HGETEX hash FIELDS 5000"+strings.Repeat(" f", 5000)))
	x.Entry = command.AppendCall(x.Entry, words("SRANDMEMBER set -50000"))
	command.SetCount(x.Entry, 2)
	// The full replies would be 20 MB.
	if allocated := allocatedBy(func() { x.Apply(nil) }); allocated > 1<<20 {
		t.Errorf("Apply(nil) allocated %d bytes, want at most 1 MiB", allocated)
	}
}

// heapPeak is a command.Checkpoint that records the peak size of the live heap.
type heapPeak struct{ bytes uint64 }

func (p *heapPeak) MayContinue(int) bool {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	p.bytes = max(p.bytes, stats.HeapAlloc)
	return true
}

// Each of the 100 sorted sets holds 3,900 bytes that compress very well, and the scratch limit
// allows 3,000 bytes per key. The union must be rejected whether or not the store compresses
// values, so that replicas with different settings agree.
func TestLimits_CountTheUncompressedSizeOfPackedValues(t *testing.T) {
	const keys = 100
	for _, x := range []*commandtest.Executor{
		commandtest.New(t, types.Table(), 2), commandtest.NewCompressing(t, types.Table(), 2),
	} {
		for key := range strings.FieldsSeq(numbered(" key", keys)) {
			x.Line("ZADD " + key + " 0 " + strings.Repeat("m", 3900))
		}
		var replies []string
		line := fmt.Sprint("ZUNIONSTORE result ", keys, numbered(" key", keys))
		x.ApplyLimited(command.Limits{Scratch: keys * 3000}, &replies, line)
		if want := errorReply(command.ErrBufferLimit); replies[0] != want {
			t.Errorf("ZUNIONSTORE = %q, want %q", replies[0], want)
		}
	}
}

// JSON.MSET updates 40 compressed documents of 400 kB each, while a checkpoint samples the live
// heap. Keeping them all decompressed would take 16 MB, and the test allows 4 MB.
func TestJSONMSet_KeepsOneDecompressedDocumentAtATime(t *testing.T) {
	const documents, memberBytes = 40, 200_000
	x := commandtest.NewCompressing(t, types.Table(), 2)
	text := `"` + strings.Repeat("v", memberBytes) + `"`
	var request []string
	for key := range strings.FieldsSeq(numbered(" key", documents)) {
		x.Run(words(fmt.Sprintf(`JSON.SET %s $ {"a":%s,"b":%[2]s}`, key, text)))
		request = append(request, key, `'$[?(@!="x")]'`, "1")
	}
	var before, during heapPeak
	// Take one sample as the baseline.
	before.MayContinue(0)
	x.Applier.SetCheckpoint(&during)
	if reply := x.Line("JSON.MSET " + strings.Join(request, " ")); reply != "+OK\r\n" {
		t.Fatalf("JSON.MSET = %q, want OK", reply)
	}
	if during.bytes == 0 || during.bytes > before.bytes+documents*memberBytes/2 {
		t.Errorf("heap grew from %d to %d bytes, want growth of at most a few documents", before.bytes, during.bytes)
	}
}
