package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/testports"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// With seven nodes and three replicas, some nodes do not store the test key. Such a node must
// reject a Get of that key, and no other node may reuse its directory. Each node needs two
// consecutive ports.
func TestNode_HasOnlyItsOwnPartitionsAndItsOwnDirectory(t *testing.T) {
	var nodes []string
	for i, first := 0, testports.Take(t, 14); i < 7; i++ {
		nodes = append(nodes, fmt.Sprint("127.0.0.1:", first+2*i))
	}
	layout, err := NewLayout(nodes)
	if err != nil {
		t.Fatal(err)
	}
	// Find a node that has no replica of the test key. The request get is defined in
	// replica_test.go.
	owners := layout.Placement.Nodes(layout.Placement.Partition(get.Key))
	nonOwner := nodes[slices.IndexFunc(nodes, func(node string) bool { return !slices.Contains(owners, node) })]
	dir := t.TempDir()
	n, err := Open(layout, nonOwner, dir)
	if err != nil {
		t.Fatal(err)
	}
	if got := n.Do(get); got.Status != protocol.Refused || !strings.Contains(got.Value, "on other nodes") {
		t.Errorf("a Get on a node that does not store the key returned: %v; want Refused", got)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}

	// The directory now belongs to nonOwner, even though that node has stopped.
	if _, err := Open(layout, owners[0], dir); err == nil || !strings.Contains(err.Error(), "belongs to node") {
		t.Errorf("Open with another node's directory returned %v; want an error that names the owner", err)
	}
	// An address that is not in the layout cannot be opened at all.
	if _, err := Open(layout, "127.0.0.1:1", dir); err == nil || !strings.Contains(err.Error(), "not one of") {
		t.Errorf(`Open of a node that is not in the layout returned %v; want a "not one of" error`, err)
	}
}

func TestNewLayout_RejectsNodesThatNeedTheSamePort(t *testing.T) {
	// A node listens for its peers on the port after its client port, so the first node also needs 7102.
	_, err := NewLayout([]string{"127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7301"})
	if err == nil || !strings.Contains(err.Error(), "next port") {
		t.Errorf("NewLayout with two nodes on adjacent ports returned %v; want a port conflict error", err)
	}
}
