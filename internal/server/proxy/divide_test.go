package proxy

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/types"
)

func TestDivide_EachPartKeepsTheOrderOfItsKeys(t *testing.T) {
	spec := types.Table().Lookup([]byte("mset"))
	args := [][]byte{[]byte("mset")}
	for i := range 50 {
		args = append(args, fmt.Appendf(nil, "k%d", i), fmt.Appendf(nil, "v%d", i))
	}
	seen, slots := 0, ring.Even(8)
	for _, s := range Divide(spec, args, slots) {
		if string(s.Args[0]) != "mset" || len(s.Args) != 1+2*len(s.Places) {
			t.Fatalf("%q for %v", s.Args, s.Places)
		}
		last := -1
		for i, at := range s.Places {
			if key := s.Args[1+2*i]; string(key) != fmt.Sprintf("k%d", at) || string(s.Args[2+2*i]) != fmt.Sprintf("v%d", at) ||
				slots.Of(key) != s.Partition || at <= last {
				t.Errorf("partition %d has %q as key %d behind %d", s.Partition, key, at, last)
			}
			last = at
			seen++
		}
	}
	if seen != 50 {
		t.Errorf("%d of 50 keys", seen)
	}
}
