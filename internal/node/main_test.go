//go:build integration || long

package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.ReduceGCFrequency()
	m.Run()
}
