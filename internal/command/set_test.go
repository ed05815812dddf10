package command

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// members are the words of a reply that is an array or a set.
func members(reply string) (words []string) {
	lines := strings.Split(reply, "\r\n")
	for i := 2; i < len(lines); i += 2 {
		words = append(words, lines[i])
	}
	slices.Sort(words)
	return words
}

func TestSRandMember_MembersAreDifferentAndComeFromTheSet(t *testing.T) {
	x := newExecutor(t, 2)
	var all []string
	for i := range 50 {
		all = append(all, fmt.Sprintf("m%02d", i))
	}
	x.line("SADD s " + strings.Join(all, " "))
	for count := range 51 {
		got := members(x.line(fmt.Sprint("SRANDMEMBER s ", count)))
		if len(slices.Compact(slices.Clone(got))) != count {
			t.Fatalf("SRANDMEMBER s %d returns %v", count, got)
		}
	}
	var popped []string
	for len(popped) < 50 {
		x.now++
		popped = append(popped, members(x.line("SPOP s 7"))...)
	}
	if slices.Sort(popped); !slices.Equal(popped, all) {
		t.Fatalf("popped were %v", popped)
	}
	if got := x.line("EXISTS s"); got != ":0\r\n" {
		t.Fatalf("EXISTS after all members were popped: %q", got)
	}
}

func TestSRandMember_EveryMemberIsEquallyLikely(t *testing.T) {
	const draws, size = 20_000, 5
	c := Call{seed: 1}
	var seen [size]int
	for range draws {
		c.sample(size, 2, func(i int) { seen[i]++ })
	}
	for i, n := range seen {
		if want := draws * 2 / size; n < want*9/10 || n > want*11/10 {
			t.Errorf("%d was drawn %d times, not about %d", i, n, want)
		}
	}
}

func TestSRandMember_RepeatedMembersHaveALimit(t *testing.T) {
	x := newExecutor(t, 2)
	x.run([][]byte{[]byte("SADD"), []byte("s"), make([]byte, 16<<20)})
	x.w.Buf = make([]byte, 0, 2*maxRepeated) // growing would take most of the test's time
	if got, want := x.line("SRANDMEMBER s -9223372036854775807"), "-ERR value is out of range\r\n"; got != want {
		t.Fatalf("the reply is %.100q", got)
	}
}

// WATCH and compare-and-set rely on it.
func TestSAdd_AddingWhatASetHasIsNoChange(t *testing.T) {
	x := newExecutor(t, 2)
	version := func() (v uint64) {
		x.readKey([]byte("s"), func(e *store.Entry) { v = e.Version })
		return v
	}
	x.line("SADD s a b")
	before := version()
	x.line("SADD s b a")
	if got := version(); got != before {
		t.Fatalf("the version went from %d to %d", before, got)
	}
}
