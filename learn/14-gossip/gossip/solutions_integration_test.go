//go:build integration || long

package gossip

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

func TestGrader_NamesTheRuleThatAMistakeBreaks(t *testing.T) {
	for _, m := range mistakes {
		wrap := func(n *Node) replica { return &altNode{node: n, mistake: m.name} }
		result := parts[m.part-1].find(wrap, simulator.Short)
		if result == nil {
			t.Errorf("the grader accepted a solution that %s", m.name)
			continue
		}
		t.Logf("%s: %s (%d events)", m.name, result.Detail, len(result.Plan.Events))
		if result.Rule != m.rule {
			t.Errorf("for a solution that %s, the grader reported the rule %q; want %q", m.name, result.Rule, m.rule)
		}
	}
}

func TestGrader_AcceptsASolutionThatIsWrittenDifferently(t *testing.T) {
	longest := suite.Size(simulator.Short, simulator.Longest)
	for _, p := range parts {
		simulator.Report(t, p.find(func(n *Node) replica { return &altNode{node: n} }, longest))
	}
}
