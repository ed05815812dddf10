//go:build integration || long

package clientcmd

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/client"
)

func TestAddressAdvice_NamesEveryNodeOfACluster(t *testing.T) {
	nodes := []client.TopologyNode{{Address: "db1:8342"}, {Address: "db2:8342"}, {Address: "db3:8342"}}
	if got := addressAdvice(nodes[:1], "db1:8342"); got != "" {
		t.Errorf("the advice for a single server is %q, want none", got)
	}
	got := addressAdvice(nodes, "db1:8342")
	if !strings.Contains(got, "vega-router") || !strings.Contains(got, "\n  db1:8342\n  db2:8342\n  db3:8342\n") {
		t.Errorf("the advice for a cluster is %q, want a router and all three nodes", got)
	}
}
