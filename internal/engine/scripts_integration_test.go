//go:build integration || long

package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// This file continues scripts_test.go with tests that are too slow to run by default.

// A transaction that contains a script holds its writes in memory until it commits. If they exceed
// buffer-limit, it must fail without writing anything.
func TestEval_DataIsBounded(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("+OK", "CONFIG SET buffer-limit 256MiB")
	transaction := func(mebibytes int) string {
		var b strings.Builder
		for i := range mebibytes {
			fmt.Fprintf(&b, "SETRANGE %d %d x\r\n", i, 1<<20)
		}
		return "MULTI\r\nEVAL return(1) 0\r\n" + b.String() + "EXEC\r\n"
	}
	if got := c.Exchange(transaction(300)); !strings.Contains(got, "than buffer-limit") {
		t.Errorf("the reply to a 300 MiB transaction ends with %q, want a buffer-limit error",
			got[max(0, len(got)-100):])
	}
	// The rejected transaction must not have created its keys. A smaller one then succeeds.
	c.Want(nil, `EVAL "return redis.call('GET', '1')" 0`)
	if got := c.Exchange(transaction(80)); strings.Contains(got, "-") {
		t.Errorf("the reply to an 80 MiB transaction ends with %q, want no error", got[max(0, len(got)-100):])
	}
}
