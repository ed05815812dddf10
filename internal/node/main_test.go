package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

func TestMain(m *testing.M) {
	suite.Overlap(12)
	m.Run()
}
