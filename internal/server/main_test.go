package server

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

// Every goroutine that a test of this package starts has ended with it. Only the cluster client of rueidis leaves one that sleeps for a moment after Close.
func TestMain(m *testing.M) {
	suite.Overlap(8)
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*call).DelayDo.func1"))
}
