//go:build integration || long

package tools

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.ReduceGCFrequency()
	m.Run()
}
