package sixways

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.ReduceGCFrequency()
	m.Run()
}
