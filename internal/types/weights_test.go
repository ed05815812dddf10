package types_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover command.FixWorkWeights, and the algorithms that make its lower weights true.

// runCounted executes a command under generous limits, and returns its reply and its work.
func runCounted(x *commandtest.Executor, line string) (reply string, work int64) {
	args := words(line)
	spec, _ := x.Commands.Resolve(args)
	call := command.Call{
		ClusterVersion: x.Version,
		Limits:         command.Limits{Reply: 1 << 30, Scratch: 1 << 30, Growth: 1 << 30, Work: 1 << 30},
	}
	x.W.Buf = x.W.Buf[:0]
	if spec.Kind == command.KindRead {
		call.Read(spec, args, &x.W, x, x.Now, 1)
	} else {
		x.Index++
		call.Write(spec, args, &x.W, x, x.Now, command.MaxValueBytes, x.Index)
	}
	return resptest.Words(string(x.W.Buf)), call.Used().Work
}

// The counts decide which entries are rejected, so those of a released version must never change.
func TestWork_IsWeightedByTheVersionOfTheEntry(t *testing.T) {
	for _, c := range []struct {
		line   string
		v5, v6 int64
	}{
		{"LREM list 0 absent", 10000, 633},
		{"LREM list -1 9000", 1000, 63},
		{"LINSERT list BEFORE 4999 new", 5000, 316},
		{"LREM long 0 absent", 1600, 30},
		{"LPOS long absent", 103, 33},
		{"BITCOUNT bits", 15628, 979},
		{"BITOP AND result bits bits", 46878, 16604},
		{"BITOP NOT bits bits", 31252, 979},
		{"PFMERGE dense dense sparse", 961, 93},
		{"PFMERGE sparse", 257, 263},
		{"PFCOUNT dense sparse", 512, 301},
		{"XTRIM stream MAXLEN 10 ACKED", 91800, 2800},
		{"XTRIM stream MINID 500 DELREF", 51600, 2399},
		{"XDELEX stream ACKED IDS 10 1 2 3 4 5 6 7 8 9 10", 1800, 1000},
		{"JSON.NUMINCRBY json $[*] 1", 3604, 901},
		{"JSON.NUMPOWBY json $[*] 2", 413104, 4076},
		{"BF.MADD bloom a b c", 27, 9},
	} {
		for version, want := range map[clusterversion.Version]int64{clusterversion.V5: c.v5, clusterversion.V6: c.v6} {
			x := commandtest.New(t, types.Table(), 2)
			x.Version = version
			fillForWeights(x, strings.Fields(c.line))
			if reply, work := runCounted(x, c.line); work != want || reply[0] == '-' {
				t.Errorf("%s at version %d = %.40s in %d steps, want %d", c.line, version, reply, work, want)
			}
		}
	}
}

// Job queues search a whole list once per job, and send all of those searches in one transaction.
func TestWork_OfAQueuesBulkOperationFitsTheDefaultLimit(t *testing.T) {
	for _, c := range []struct {
		operation, job, search string
		backlog, searches      int
	}{
		{"addBulk of Bull 4.16.5", "%d", "LINSERT jobs BEFORE 199999 new", 200_000, 1000},
		{"delByFunction of node-resque 9.7.1", `{"class":"mail","queue":"work","args":[%d]}`,
			`LREM jobs 0 {"class":"mail","queue":"work","args":[5000]}`, 12_000, 12_000},
	} {
		x := commandtest.New(t, types.Table(), 2)
		x.Version = clusterversion.V6
		push := words("RPUSH jobs")
		for i := range c.backlog {
			push = append(push, fmt.Appendf(nil, c.job, i))
		}
		x.Run(push)
		reply, work := runCounted(x, c.search)
		if total := work * int64(c.searches); total > int64(config.Default().WorkLimit) || reply[0] < '1' {
			t.Errorf("%s: a search returned %s, and all take %d steps; want a match within work-limit",
				c.operation, reply, total)
		}
	}
}

// fillForWeights creates the key that a command of TestWork_IsWeightedByTheVersionOfTheEntry names.
func fillForWeights(x *commandtest.Executor, args []string) {
	do := func(format string, args ...any) { x.Run(words(fmt.Sprintf(format, args...))) }
	switch args[1] {
	case "list":
		push := words("RPUSH list")
		for i := range int64(10_000) {
			push = append(push, strconv.AppendInt(nil, i, 10))
		}
		x.Run(push)
	case "long":
		do("RPUSH long%s", strings.Repeat(" "+strings.Repeat("v", 1000), 100))
	case "stream":
		for i := range 1000 {
			do("XADD stream %d f v", i+1)
		}
		for i := range 100 {
			do("XGROUP CREATE stream g%d 900", i)
		}
	case "json":
		do("JSON.SET json $ [2%s]", strings.Repeat(",2", 99))
	case "dense", "sparse":
		do("PFADD sparse a")
		do("SET dense HYLL")
		do("SETRANGE dense 12303 \x01") // the header of a dense value, followed by its registers
	case "bloom":
		do("BF.RESERVE bloom 1e-20 100")
	default:
		do("SETRANGE bits 999999 x")
	}
}

// Replicas may differ in whether they compress values, and must still count the same work.
func TestListSearch_MatchesASliceAndCountsTheSameWithCompression(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	element := func() string {
		lengths := []int{0, 7, 8, 100, 253, 254, 5000}
		padding := ""
		if rng.IntN(10) == 0 {
			padding = strings.Repeat("p", lengths[rng.IntN(len(lengths))])
		}
		// The third prefix is the mark of a compressed element.
		return []string{"a", "b", "\xf7\xc1"}[rng.IntN(3)] + padding + strings.Repeat("z", rng.IntN(9))
	}
	for _, length := range []int{5, 300, 9000} {
		plain := commandtest.New(t, types.Table(), 2)
		compressing := commandtest.NewCompressing(t, types.Table(), 2)
		check := func(want any, format string, args ...any) {
			line := fmt.Sprintf(format, args...)
			got, work := runCounted(plain, line)
			other, otherWork := runCounted(compressing, line)
			if wanted := strings.Trim(fmt.Sprint(want), "[]"); got != wanted || other != wanted || work != otherWork {
				t.Fatalf("%.60q = %.60q in %d steps, and with compression %.60q in %d steps; want %.60q",
					line, got, work, other, otherWork, wanted)
			}
		}
		list := []string{"never-removed"}
		for range length {
			list = append(list, element())
		}
		check(len(list), "RPUSH list %s", strings.Join(list, " "))
		for range 100 {
			value := element()
			sign := 1 - 2*rng.IntN(2)
			maxLen := 1 + rng.IntN(2*len(list))
			var all, near []int // the matches in the order of the search, and those within maxLen
			for n := range list {
				if i := (sign*n + min(sign, 0) + len(list)) % len(list); list[i] == value {
					all = append(all, i)
					if n < maxLen {
						near = append(near, i)
					}
				}
			}
			check(near, "LPOS list %s RANK %d COUNT 0 MAXLEN %d", value, sign, maxLen)
			if len(all) > 0 && rng.IntN(2) == 0 {
				added := element()
				list = slices.Insert(list, slices.Min(all), added)
				check(len(list), "LINSERT list BEFORE %s %s", value, added)
				continue
			}
			count := 1 + rng.IntN(3)
			removed := slices.Sorted(slices.Values(all[:min(count, len(all))]))
			for _, i := range slices.Backward(removed) {
				list = slices.Delete(list, i, i+1)
			}
			check(len(removed), "LREM list %d %s", sign*count, value)
		}
		check(strings.Join(list, " "), "LRANGE list 0 -1")
	}
}

// referenceModel is a stream with consumer groups. Entries are identified by their milliseconds.
type referenceModel struct {
	entries []int
	last    []int   // the last ID that each group has read
	pending [][]int // each group's pending IDs
}

// remove deletes an entry under the given policy, and returns the status of XDELEX.
func (m *referenceModel) remove(id int, policy string) int {
	for g := range m.last {
		if policy == "ACKED" && (m.last[g] < id || slices.Contains(m.pending[g], id)) {
			return 2
		}
		if policy == "DELREF" {
			removeID(&m.pending[g], id)
		}
	}
	if removeID(&m.entries, id) {
		return 1
	}
	return -1
}

// removeID removes id from *ids, and reports whether it was present.
func removeID(ids *[]int, id int) bool {
	before := len(*ids)
	*ids = slices.DeleteFunc(*ids, func(other int) bool { return other == id })
	return len(*ids) < before
}

// step changes the model at random, and returns the equivalent command and its reply.
func (m *referenceModel) step(rng *rand.Rand, highest int) (line string, reply []int) {
	policy := []string{"KEEPREF", "DELREF", "ACKED", "ACKED"}[rng.IntN(4)]
	switch choice := rng.IntN(4); choice {
	case 0, 1:
		maxLen, minID := len(m.entries)-rng.IntN(min(len(m.entries), 20)+1), highest+1
		line = fmt.Sprint("XTRIM stream MAXLEN ", maxLen, " ", policy)
		if choice == 1 {
			maxLen = 0
			minID = rng.IntN(highest/2 + 1)
			line = fmt.Sprint("XTRIM stream MINID ", minID, " ", policy)
		}
		before := len(m.entries)
		for _, id := range slices.Clone(m.entries) {
			if len(m.entries) > maxLen && id < minID {
				m.remove(id, policy)
			}
		}
		return line, []int{before - len(m.entries)}
	}
	g := rng.IntN(len(m.last)+1) - 1 // -1 for XDELEX
	n := 1 + rng.IntN(12)
	line = fmt.Sprint("XDELEX stream ", policy, " IDS ", n)
	if g >= 0 {
		line = fmt.Sprint("XACKDEL stream g", g, " ", policy, " IDS ", n)
	}
	for range n {
		id := 1 + rng.IntN(highest+1)
		line += fmt.Sprint(" ", id)
		switch {
		case g < 0:
			reply = append(reply, m.remove(id, policy))
		case removeID(&m.pending[g], id):
			reply = append(reply, max(m.remove(id, policy), 1))
		default:
			reply = append(reply, -1)
		}
	}
	return line, reply
}

func TestStreamReferences_MatchAModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	for range 60 {
		x := commandtest.New(t, types.Table(), 2)
		m := &referenceModel{}
		highest := 1 + rng.IntN(150)
		for id := 1; id <= highest; id++ {
			x.Line(fmt.Sprint("XADD stream ", id, " f v"))
			m.entries = append(m.entries, id)
		}
		for g := range rng.IntN(5) {
			last := highest - rng.IntN(highest)/4
			x.Line(fmt.Sprint("XGROUP CREATE stream g", g, " 0"))
			x.Line(fmt.Sprint("XREADGROUP GROUP g", g, " c COUNT ", last, " STREAMS stream >"))
			m.last = append(m.last, last)
			m.pending = append(m.pending, slices.Clone(m.entries[:last]))
			percent := rng.IntN(130)
			for id := 1; id <= last; id++ {
				if rng.IntN(100) < percent {
					x.Line(fmt.Sprint("XACK stream g", g, " ", id))
					removeID(&m.pending[g], id)
				}
			}
		}
		for range 10 {
			line, want := m.step(rng, highest)
			if got, _ := runCounted(x, line); got != strings.Trim(fmt.Sprint(want), "[]") {
				t.Fatalf("%s = %s, want %v", line, got, want)
			}
			if got := idsIn(x.Line("XRANGE stream - +")); !slices.Equal(got, m.entries) {
				t.Fatalf("after %s, the entries are %v, want %v", line, got, m.entries)
			}
			for g, want := range m.pending {
				if got := idsIn(x.Line(fmt.Sprint("XPENDING stream g", g, " - + 999"))); !slices.Equal(got, want) {
					t.Fatalf("after %s, group %d has the pending entries %v, want %v", line, g, got, want)
				}
			}
		}
	}
}

// idsIn returns the milliseconds of the stream IDs in a reply.
func idsIn(reply string) (ids []int) {
	for word := range strings.FieldsSeq(reply) {
		if digits, ok := strings.CutSuffix(word, "-0"); ok {
			id, _ := strconv.Atoi(digits)
			ids = append(ids, id)
		}
	}
	return ids
}
