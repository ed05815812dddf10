package cluster

import (
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Node runs the replicas that the placement assigns to one process.
type Node struct {
	layout    *Layout
	dirLock   io.Closer
	transport *transport.Transport // shared by all replicas

	// The lock is needed because messages from other nodes can arrive while Open is still adding
	// replicas.
	mu       sync.RWMutex
	replicas map[int]*replica // guarded by mu; keyed by partition
}

// Open starts the node whose address in the layout is self, and stores its data in dir.
func Open(layout *Layout, self, dir string) (*Node, error) {
	return OpenWith(layout, self, dir, ProductRaft)
}

// OpenWith is like Open, but lets the caller choose the Raft implementation.
func OpenWith(layout *Layout, self, dir string, open OpenMember) (*Node, error) {
	if _, ok := layout.peerAddress(idOf(self)); !ok {
		return nil, fmt.Errorf("%s is not one of the nodes %s", self, layout.name)
	}
	dirLock, err := claimDir(dir, self+" of "+layout.name)
	if err != nil {
		return nil, err
	}
	n := &Node{layout: layout, dirLock: dirLock, replicas: map[int]*replica{}}
	n.transport, err = transport.New(transport.Options{
		Cluster: idOf(layout.name), // Nodes with different layouts reject each other.
		Node:    idOf(self),
		Boot:    rand.Uint64() | 1, // distinguishes this process from earlier ones; never 0
		Listen:  layout.peerAddresses[idOf(self)],
		Resolve: layout.peerAddress,
		Handler: transport.FrameFunc(n.receive),
	})
	if err != nil {
		return nil, errors.Join(err, dirLock.Close())
	}
	for partition := range layout.Placement.Partitions() {
		if !slices.Contains(layout.Placement.Nodes(partition), self) {
			continue
		}
		if err := n.addReplica(partition, self, dir, open); err != nil {
			return nil, errors.Join(fmt.Errorf("partition %d: %w", partition, err), n.Close())
		}
	}
	return n, nil
}

// claimDir locks dir, and verifies that it has always belonged to the same owner. Raft relies on
// each node remembering its own votes and entries. A node that used another node's log, or took its
// log to a different group, could lose acknowledged writes.
func claimDir(dir, owner string) (io.Closer, error) {
	fs := vfs.OS()
	if err := vfs.MkdirAllSync(fs, dir); err != nil {
		return nil, err
	}
	dirLock, err := fs.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "owner")
	recorded, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		err = vfs.ReplaceFile(fs, path, owner)
	} else if err == nil && string(recorded) != owner {
		err = fmt.Errorf("%s belongs to node %s: choose another directory", dir, recorded)
	}
	if err != nil {
		return nil, errors.Join(err, dirLock.Close())
	}
	return dirLock, nil
}

// addReplica recovers or creates this node's replica of a partition.
func (n *Node) addReplica(partition int, self, dir string, open OpenMember) error {
	var members []ring.NodeID
	for _, node := range n.layout.Placement.Nodes(partition) {
		members = append(members, idOf(node))
	}
	r, err := openReplica(raftgroup.MemberConfig{
		Dir:         filepath.Join(dir, fmt.Sprint("partition-", partition)),
		Self:        idOf(self),
		Members:     members,
		Transport:   n.transport,
		FramePrefix: []byte{byte(partition)}, // read by receive on the other node
		Options: raftgroup.Options{
			SegmentBytes: 1 << 20,
			// Fatal is called if, for example, the disk fails. This replica then rejects all
			// requests, and the other replicas continue without it.
			Fatal: func(err error) {
				log.Printf("this node's replica of partition %d has stopped: %v",
					partition, err)
			},
		},
	}, open)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.replicas[partition] = r
	return nil
}

// replica returns this node's replica of a partition, or nil.
func (n *Node) replica(partition int) *replica {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.replicas[partition]
}

// receive forwards a frame from another node to the right replica. Frames are never empty, and
// their first byte is the partition number. Dropping a frame is harmless, because Raft expects the
// network to lose messages and resends them.
func (n *Node) receive(from ring.NodeID, frame []byte) {
	if r := n.replica(int(frame[0])); r != nil {
		r.member.Receive(from, frame[1:])
	}
}

// Do forwards a request to the replica that stores its key.
func (n *Node) Do(request protocol.Request) protocol.Reply {
	if err := request.Check(); err != nil {
		return protocol.Failure(protocol.Invalid, err)
	}
	partition := n.layout.Placement.Partition(request.Key)
	r := n.replica(partition)
	if r == nil {
		return protocol.Failure(protocol.Refused, fmt.Errorf("partition %d is on other nodes", partition))
	}
	return r.Do(request)
}

// Close stops the node. It must be called only once.
func (n *Node) Close() error {
	err := n.transport.Close()
	n.mu.RLock()
	defer n.mu.RUnlock()
	for _, r := range n.replicas {
		err = errors.Join(err, r.member.Close())
	}
	return errors.Join(err, n.dirLock.Close())
}
