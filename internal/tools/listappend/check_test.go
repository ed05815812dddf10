package listappend

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// parse parses a semicolon-separated list of transactions. For example, "0 9 ok a+1 b=2,3" is
// called at time 0, returns successfully at time 9, appends 1 to a, and reads b as [2 3]. "a+1@4"
// is an append that returned the length 4.
func parse(text string) (txns []Txn) {
	number := func(s string) int {
		n, _ := strconv.Atoi(s)
		return n
	}
	for line := range strings.SplitSeq(text, ";") {
		words := strings.Fields(line)
		t := Txn{Call: int64(number(words[0])), Return: int64(number(words[1])), Outcome: lincheck.Outcome(words[2])}
		for _, word := range words[3:] {
			op := Op{Key: word[:1]}
			if word[1] == '+' {
				value, length, _ := strings.Cut(word[2:], "@")
				op.Value, op.Length = number(value), number(length)
			} else if len(word) > 2 {
				for value := range strings.SplitSeq(word[2:], ",") {
					op.List = append(op.List, number(value))
				}
			}
			t.Ops = append(t.Ops, op)
		}
		txns = append(txns, t)
	}
	return txns
}

// TestCheck_NamesEachAnomaly checks the first problem that Check reports for each history (see
// parse for the notation). An empty anomaly means that the history is legal. The last column is the
// expected length of the cycle.
func TestCheck_NamesEachAnomaly(t *testing.T) {
	for _, c := range []struct {
		name, history string
		want          Anomaly
		edges         int
	}{
		// Legal histories. "a=" is a read that finds a empty, and an "unknown" write is one whose
		// reply was lost.
		{"serial", "0 1 ok a+1@1 a=1 b+2; 2 3 ok a=1 b=2", "", 0},
		{"read during a write", "0 9 ok a+1 b+2; 1 2 ok a= b=; 3 4 ok a=1 b=2", "", 0},
		{"unknown write takes effect late", "0 1 unknown a+1; 2 3 ok a=; 4 5 ok a=1", "", 0},
		{"unknown write never takes effect", "0 1 unknown a+1 b=; 2 3 ok a= b+2; 4 5 ok b=2", "", 0},
		// Cycles. In the first, the reader sees the append to a, so it must follow the writer. It
		// misses the append to b, so it must also precede the writer.
		{"torn write", "0 9 ok a+1 b+2; 1 2 ok a=1 b=", Cycle, 2},
		{"torn unknown write", "0 1 unknown a+1 b+2; 2 3 ok a=1; 4 5 ok b=", Cycle, 3},
		{"write skew", "0 9 ok a= b+1; 0 9 ok b= a+2", Cycle, 2},
		{"lost update", "0 9 ok a= a+1; 0 9 ok a= a+2; 10 11 ok a=1,2", Cycle, 2},
		{"dirty write", "0 9 ok a+1 b+2; 0 9 ok a+3 b+4; 10 11 ok a=1,3 b=4,2", Cycle, 2},
		{"intermediate read", "0 9 ok a+1 a+2; 1 2 ok a=1; 10 11 ok a=1,2", Cycle, 2},
		{"stale read", "0 1 ok a+1; 2 3 ok a=; 4 5 ok a=1", Cycle, 2},
		{"long fork", "0 9 ok a+1; 0 9 ok b+2; 0 9 ok a=1 b=; 0 9 ok a= b=2", Cycle, 4},
		{"read skew", "0 9 ok a= b=2; 1 2 ok a+1; 3 4 ok b+2", Cycle, 3},
		{"the shorter of two cycles", "0 9 ok a= b=2; 1 2 ok a+1; 3 4 ok b+2; 20 29 ok c= d+3; 20 29 ok d= c+4", Cycle, 2},
		// Anomalies that are found without a cycle.
		{"lost", "0 1 ok a+1; 2 3 ok a=", Lost, 0},
		{"doubled", "0 1 ok a+1; 2 3 ok a=1,1", Doubled, 0},
		{"aborted", "0 1 failed a+1; 2 3 ok a=1", Aborted, 0},
		{"invented", "0 1 ok a=7", Invented, 0},
		{"diverged", "0 9 ok a+1; 0 9 ok a+2; 1 2 ok a=1; 1 2 ok a=2,1", Diverged, 0},
		{"wrong length", "0 1 ok a+1@2; 2 3 ok a=1", Misplaced, 0},
		// "Own" refers to an append made by the same transaction.
		{"own append unseen", "0 1 ok a+1 a=", Misplaced, 0},
		{"own append seen early", "0 1 ok a=1 a+1", Misplaced, 0},
		{"own appends swapped", "0 1 ok a+1 a+2; 2 3 ok a=2,1", Misplaced, 0},
	} {
		var got Problem
		if problems := Check(parse(c.history)); len(problems) > 0 {
			got = problems[0]
		}
		if got.Anomaly != c.want || len(got.Edges) != c.edges {
			t.Errorf("%s: Check() = %v, want %q with %d edges", c.name, got, c.want, c.edges)
		}
	}
}

func TestProblem_ExplainsEachEdgeOfACycle(t *testing.T) {
	txns := parse("0 9 ok a+1 b+2; 1 2 ok a=1 b=")
	txns[0].Form, txns[1].Form = "MSET", "MGET"
	const want = `cycle: these 2 transactions have no serial order
  T1  client 0, MSET at 0s: append 1 to a, append 2 to b → ok at 9ns
  T2  client 0, MGET at 1ns: read a = [1], read b = [] → ok at 2ns
  T1 before T2: write-read, its value 1 was read in a
  T2 before T1: read-write, its read of b is missing 2
`
	if got := Check(txns)[0].String(); got != want {
		t.Errorf("String() =\n%s\nwant\n%s", got, want)
	}
}

// TestCheck_AgreesWithBruteForce compares Check with an exhaustive search over all serial orders.
// The histories come from a store without isolation, in which the operations of different
// transactions interleave freely.
func TestCheck_AgreesWithBruteForce(t *testing.T) {
	legal := 0
	const histories = 3000
	for seed := range uint64(histories) {
		txns := interleaved(rand.New(rand.NewPCG(seed, 0)))
		want := serializable(txns, map[string][]int{})
		if problems := Check(txns); (len(problems) == 0) != want {
			t.Fatalf("seed %d: brute force says serializable = %v, but Check() = %v\n%+v", seed, want, problems, txns)
		}
		if want {
			legal++
		}
	}
	// The comparison is meaningful only if both verdicts are common.
	if legal < histories/10 || legal > histories*9/10 {
		t.Errorf("%d of %d histories are legal, want between a tenth and nine tenths", legal, histories)
	}
}

// interleaved returns a random history of up to four transactions whose operations interleave
// without isolation, followed by a transaction that reads every key.
func interleaved(rng *rand.Rand) []Txn {
	lists := map[string][]int{}
	txns := make([]Txn, 4)
	const steps = 9
	for step := 1; step <= steps; step++ {
		t := &txns[rng.IntN(len(txns))]
		op := Op{Key: string(rune('a' + rng.IntN(3)))}
		if rng.IntN(2) == 0 {
			op.Value = step
			lists[op.Key] = append(lists[op.Key], step)
		} else {
			op.List = slices.Clone(lists[op.Key])
		}
		if t.Ops == nil {
			t.Call = int64(step + rng.IntN(3) - 1) // some take effect before they are called
		}
		t.Ops = append(t.Ops, op)
		t.Return = max(t.Call, int64(step))
		t.Outcome = lincheck.OK
	}
	last := Txn{Call: 2 * steps, Return: 2 * steps, Outcome: lincheck.OK}
	for _, key := range []string{"a", "b", "c"} {
		last.Ops = append(last.Ops, Op{Key: key, List: lists[key]})
	}
	return append(slices.DeleteFunc(txns, func(t Txn) bool { return t.Ops == nil }), last)
}

// serializable reports whether txns can be executed serially from the state before, in an order
// that respects real time and reproduces every read.
func serializable(txns []Txn, before map[string][]int) bool {
	for i, first := range txns {
		possible := !slices.ContainsFunc(txns, func(t Txn) bool { return t.Return < first.Call })
		lists := map[string][]int{"a": before["a"], "b": before["b"], "c": before["c"]}
		for _, op := range first.Ops {
			if op.Reads() {
				possible = possible && slices.Equal(op.List, lists[op.Key])
			} else {
				lists[op.Key] = append(slices.Clip(lists[op.Key]), op.Value)
			}
		}
		if possible && serializable(slices.Delete(slices.Clone(txns), i, i+1), lists) {
			return true
		}
	}
	return len(txns) == 0
}
