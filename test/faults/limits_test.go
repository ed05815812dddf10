//go:build unix && (integration || long)

package faults

import (
	"errors"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// The rejected writes contain a marker string, which must not appear in any file of the data
// directory. A value of exactly the maximum size must be accepted and survive a restart.
func TestLimits_OversizedWritesAreRejectedAndLeaveNoTrace(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20 // max-value-bytes in this package's clusters
	c := clustertest.Start(t, clustertest.Options{})
	n := c.Node(1)
	cl := c.Client(t)
	first, err := cl.Put(waitCtx(t), "key", []byte("value"))
	if err != nil {
		t.Fatal(err)
	}
	const mark = "never to be kept"
	_, valueErr := cl.Put(waitCtx(t), "key", []byte(mark+strings.Repeat("x", limit)))
	_, keyErr := cl.Put(waitCtx(t), mark+strings.Repeat("k", 1<<20), []byte("value"))
	for what, err := range map[string]error{"an oversized value": valueErr, "an oversized key": keyErr} {
		if !errors.Is(err, client.ErrTooLarge) {
			t.Errorf("Put of %s = %v, want ErrTooLarge", what, err)
		}
	}
	for name, text := range readFiles(t, n.DataDir) {
		if strings.Contains(text, mark) {
			t.Errorf("%s contains data from a rejected write", name)
		}
	}
	largest := strings.Repeat("x", limit)
	second, err := cl.Put(waitCtx(t), "key", []byte(largest))
	// Versions are log indexes, so a gap would mean that a rejected write was logged.
	if err != nil || second != first+1 {
		t.Errorf("Put of the largest value = version %d after version %d, %v; want consecutive versions",
			second, first, err)
	}
	if err := n.Restart(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	checkValues(t, n, map[string]string{"key": largest})
}
