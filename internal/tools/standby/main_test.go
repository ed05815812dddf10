package standby_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

func TestMain(m *testing.M) {
	suite.Overlap(8)
	m.Run()
}
