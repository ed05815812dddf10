//go:build integration || long

package clientcmd

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.SetParallelism(8)
	suite.ReduceGCFrequency()
	m.Run()
}
