package cli

import (
	"testing"

	"github.com/prakashpandey/vegadb/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.Overlap(8)
	m.Run()
}
