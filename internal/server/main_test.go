//go:build integration || long

package server

import (
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Every goroutine that a test of this package starts has ended with it.
func TestMain(m *testing.M) {
	suite.Overlap(8)
	debug.SetGCPercent(400) // the heap is small, so the default would collect very often
	goleak.VerifyTestMain(m)
}
