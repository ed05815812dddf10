package vegadbtest_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The test increments a counter three times, and stops a node after the first increment. Every
// increment must succeed and be applied exactly once.
func TestCluster_StoppingANodeIsTransparentToClients(t *testing.T) {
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
	// Incrementing by 0 reads the counter without changing it.
	if n, err := db.Increment(t.Context(), "visits", 0); err != nil || n != 3 {
		t.Errorf("visits = %d, %v; want 3, nil", n, err)
	}
}

// A crash must close the node's connections without sending a reply. After a restart, the node must
// serve the writes from before and during the outage, at its previous address.
func TestCluster_CrashedNodeDropsItsClientsAndRestartsAtItsAddress(t *testing.T) {
	cluster := vegadbtest.StartCluster(t, 3)
	db, err := client.Open(t.Context(), client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	// Before the crash, write a value that exceeds the 1 MiB limit used in simulation tests. A test
	// cluster must accept it, as a server with default settings does.
	large := make([]byte, 2<<20)
	if _, err := db.Put(t.Context(), "large", large); err != nil {
		t.Fatalf("Put of 2 MiB: %v", err)
	}
	// Block a client on node 0. The list is empty, so BLPOP waits indefinitely.
	address := cluster.Addrs()[0]
	blocked, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer blocked.Close()
	fmt.Fprint(blocked, "BLPOP jobs 0\r\n")
	suite.Eventually(t, "the client is blocked", func() bool {
		return strings.Contains(resptest.Format(resptest.Dial(t, address).DoAll("INFO clients")), "blocked_clients:1")
	})

	// Crash node 0. The blocked client's connection must close without a reply.
	if err := cluster.Crash(0); err != nil {
		t.Fatal(err)
	}
	if reply, _ := io.ReadAll(blocked); len(reply) > 0 {
		t.Errorf("the crashed node sent %q, want no reply", reply)
	}
	// The other two nodes are a majority, so they still accept writes.
	if _, err := db.Put(t.Context(), "meanwhile", nil); err != nil {
		t.Fatalf("Put after the crash: %v", err)
	}
	// Restart node 0. It must serve both keys, and listen on its old address if that is still
	// available.
	if _, err := cluster.Restart(0); err != nil {
		t.Fatal(err)
	}
	if err := cluster.WaitSettled(t.Context()); err != nil {
		t.Fatal(err)
	}
	restarted := resptest.Dial(t, cluster.Addrs()[0])
	restarted.Want(len(large), "STRLEN large")
	restarted.Want(1, "EXISTS meanwhile")
	if got := cluster.Addrs()[0]; got != address && isFree(address) {
		t.Errorf("the node restarted at %s, want %s", got, address)
	}
}

// isFree reports whether address is available to listen on. A node cannot restart at its old
// address if another process has taken it.
func isFree(address string) bool {
	l, err := net.Listen("tcp", address)
	return err == nil && l.Close() == nil
}

func BenchmarkStartCluster(b *testing.B) {
	for b.Loop() {
		vegadbtest.StartCluster(b, 3)
	}
}
