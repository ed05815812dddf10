//go:build integration || long

package server_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Every goroutine that a test of this package starts has ended with it.
func TestMain(m *testing.M) {
	suite.Overlap(8)
	suite.CollectLessOften()
	goleak.VerifyTestMain(m)
}
