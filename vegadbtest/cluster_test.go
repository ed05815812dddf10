package vegadbtest_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func TestCluster_ProgramDoesNotNoticeThatANodeStops(t *testing.T) {
	cluster := vegadbtest.StartCluster(t, 3)
	db, err := client.Open(t.Context(), client.Options{Addresses: cluster.Addrs()})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for i, node := range cluster.Nodes() {
		if _, err := db.Increment(t.Context(), "visits", 1); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			if err := cluster.Stop(t.Context(), 0); err != nil {
				t.Fatalf("stop %s: %v", node.Addr(), err)
			}
		}
	}
	if n, err := db.Increment(t.Context(), "visits", 0); err != nil || n != 3 {
		t.Errorf("%d visits, %v", n, err)
	}
}

func BenchmarkStartCluster(b *testing.B) {
	for b.Loop() {
		vegadbtest.StartCluster(b, 3)
	}
}
