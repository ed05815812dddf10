//go:build integration || long

package clientcmd

import (
	"runtime/debug"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.Overlap(8)
	debug.SetGCPercent(400) // the heap is small, so the default would collect very often
	m.Run()
}
