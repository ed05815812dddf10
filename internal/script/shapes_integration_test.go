//go:build integration || long

package script

import (
	"fmt"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A stack overflow ends a Go process, so the test lowers the limit to show that the compiler stays
// far below the default of 1 GB.
func TestShapes_AreRejectedCleanlyIfTheyAreHuge(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(64 << 20))
	const n = maxSyntaxDepth + 1
	e := New(Options{MaxMemory: DefaultMaxMemory})
	for _, s := range shapes {
		if reply := evaluate(e, s.script(n)); reply != fmt.Sprintf(":%d\r\n", n) && !isRejection(reply) {
			t.Errorf("%s: the reply is %.200q, want %d or a compiler error", s.name, reply, n)
		}
	}
}

func TestShapes_WorkUpToTheLimitsOfRedis(t *testing.T) {
	e := New(Options{})
	for _, s := range shapes {
		t.Run(s.name, func(t *testing.T) {
			var sizes []int
			if suite.Long {
				sizes = slices.Clone(s.large)
			} else if len(s.large) > 0 {
				sizes = []int{s.large[0]}
			}
			for _, n := range append(thresholds, max(2, s.limit)) {
				sizes = append(sizes, n-1, n, n+1)
			}
			for _, n := range sizes {
				s.check(t, n, evaluate(e, s.script(n)))
			}
		})
	}
}
