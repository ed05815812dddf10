package set_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The tests run commands on a commandtest.Executor, an in-memory store without a server. The
// argument 2 of commandtest.New selects RESP2, and Line runs one command and returns its raw reply.
// x.Now is the store's clock, which moves only when a test changes it.

// members returns the elements of an array or set reply in sorted order.
func members(reply string) (words []string) {
	words = resptest.Strings(reply)
	slices.Sort(words)
	return words
}

func TestSRandMember_ReturnsDistinctMembersOfTheSet(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	var all []string
	for i := range 50 {
		all = append(all, fmt.Sprintf("m%02d", i))
	}
	x.Line("SADD s " + strings.Join(all, " "))
	// Every count from 0 to the size of the set must yield that many distinct members.
	for count := range 51 {
		got := members(x.Line(fmt.Sprint("SRANDMEMBER s ", count)))
		if len(slices.Compact(slices.Clone(got))) != count {
			t.Fatalf("SRANDMEMBER s %d = %v, want %d distinct members", count, got, count)
		}
	}
	// Draining the set with SPOP must return each member exactly once and delete the key.
	var popped []string
	for len(popped) < 50 {
		x.Now++
		popped = append(popped, members(x.Line("SPOP s 7"))...)
	}
	if slices.Sort(popped); !slices.Equal(popped, all) {
		t.Fatalf("SPOP returned %v in total, want %v", popped, all)
	}
	if got := x.Line("EXISTS s"); got != ":0\r\n" {
		t.Fatalf("EXISTS after popping all members = %q, want 0", got)
	}
}

func TestSRandMember_RejectsHugeNegativeCount(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	// A negative count repeats members, so with a 16 MiB member the reply quickly becomes too
	// large.
	x.Run([][]byte{[]byte("SADD"), []byte("s"), make([]byte, 16<<20)})
	// Preallocate the buffer, because growing it would dominate the test's run time.
	x.W.Buf = make([]byte, 0, 128<<20)
	if got, want := x.Line("SRANDMEMBER s -9223372036854775807"), "-ERR value is out of range\r\n"; got != want {
		t.Fatalf("SRANDMEMBER with a huge negative count = %.100q, want %q", got, want)
	}
}

// Adding members that already exist must not change the key's version, because WATCH and
// compare-and-set would otherwise report a conflict.
func TestSAdd_ExistingMemberKeepsVersion(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	version := func() string { return x.Line("VEGA VERSION s") }
	x.Line("SADD s a b")
	before := version()
	x.Line("SADD s b a")
	if got := version(); got != before {
		t.Fatalf("SADD of existing members changed the version from %q to %q, want it unchanged", before, got)
	}
}

// Small sets are stored in insertion order and large sets in hash order. The test combines sets of
// both kinds, which hold multiples of 2 and of 3, and compares the results with the arithmetically
// expected members.
func TestCombinations_AreCorrectForSmallAndLargeSets(t *testing.T) {
	membersWhere := func(n int, include func(i int) bool) (all []string) {
		for i := range n {
			if include(i) {
				all = append(all, fmt.Sprint("member:", i))
			}
		}
		slices.Sort(all)
		return all
	}
	for _, sizes := range [][2]int{{20, 20}, {20, 30_000}, {30_000, 20}, {30_000, 20_000}} {
		inA := func(i int) bool { return i < sizes[0] && i%2 == 0 }
		inB := func(i int) bool { return i < sizes[1] && i%3 == 0 }
		x := commandtest.New(t, types.Table(), 2)
		x.Run(bytes.Fields([]byte("SADD a " + strings.Join(membersWhere(sizes[0], inA), " "))))
		x.Run(bytes.Fields([]byte("SADD b " + strings.Join(membersWhere(sizes[1], inB), " "))))
		for line, include := range map[string]func(i int) bool{
			"SINTERSTORE result a b":   func(i int) bool { return inA(i) && inB(i) },
			"SINTERSTORE result a a":   inA,
			"SUNIONSTORE result a b a": func(i int) bool { return inA(i) || inB(i) },
			"SDIFFSTORE result a b":    func(i int) bool { return inA(i) && !inB(i) },
			"SDIFFSTORE result a a":    func(int) bool { return false },
		} {
			x.Line(line)
			want := membersWhere(30_000, include)
			// SINTER looks up each member, so it also detects a member that is stored at the wrong
			// position in the tree.
			if got := members(x.Line("SINTER result result")); !slices.Equal(got, want) {
				t.Errorf("%s with sizes %v stored the wrong members: got %d, want %d",
					line, sizes, len(got), len(want))
			}
		}
	}
}
