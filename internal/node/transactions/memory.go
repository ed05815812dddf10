package transactions

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syncmap"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file reserves memory on other nodes for large writes. A Raft follower cannot reject a log
// entry, even if it has no memory for it. Before a script or transaction proposes large entries,
// ReserveMemory therefore asks every node with a replica to set memory aside, so that the write can
// still fail cleanly. A reservation ends when the caller releases it, or after a timeout.

// memoryTimeout is how long to wait for a node's response to peers.CallEntryMemory.
const memoryTimeout = 2 * time.Second

// A MemoryReserver reserves the memory that a node needs in order to log and apply entries with the
// given total size.
type MemoryReserver func(entryBytes int) (release func(), err error)

// memoryRequest is the request body of peers.CallEntryMemory. The response is the reason for
// rejecting the request, or "" on success.
type memoryRequest struct {
	ID    string `json:"id"`
	Bytes int    `json:"bytes"` // 0 releases the reservation
}

// entryMemory holds the memory reservations that other nodes have made on this node.
type entryMemory struct {
	reserve  atomic.Pointer[MemoryReserver]
	releases syncmap.Map // maps memoryRequest.ID to its release func
}

// SetMemoryReserver sets the function that handles ReserveMemory calls from other nodes.
func (m *Manager) SetMemoryReserver(r MemoryReserver) { m.memory.reserve.Store(&r) }

// handle serves a memoryRequest. It first releases any earlier reservation with the same ID. A
// rejection is returned as the response text, not as an error.
func (e *entryMemory) handle(_ context.Context, r *memoryRequest) (rejection any, err error) {
	e.release(r.ID)
	reserve := e.reserve.Load()
	if r.Bytes <= 0 || reserve == nil {
		return "", nil
	}
	release, err := (*reserve)(r.Bytes)
	if err != nil {
		return WireError(err).Text, nil
	}
	e.releases.Store(r.ID, release)
	// Release the memory after a timeout, in case the caller crashes.
	time.AfterFunc(memoryTimeout+exchange.TravelTime(r.Bytes), func() { e.release(r.ID) })
	return "", nil
}

func (e *entryMemory) release(id string) {
	if release, ok := e.releases.LoadAndDelete(id); ok {
		release.(func())()
	}
}

// ReserveMemory reserves memory for the parts on all other nodes that have a replica of their
// partitions. A node that does not respond does not block the write. The caller must call release
// after the commit, and also if ReserveMemory returns an error.
func (m *Manager) ReserveMemory(ctx context.Context, parts []partition.Part) (release func(), err error) {
	nodeBytes := map[ring.NodeID]int{}
	for _, part := range parts {
		for node := range m.nodesOf(part.Partition) {
			nodeBytes[node] += len(part.Entry)
		}
	}
	id := rand.Text()
	return func() {
		for node := range nodeBytes {
			// A request for 0 bytes with the same ID releases the reservation.
			nodeBytes[node] = 0
		}
		_ = m.requestMemory(ctx, id, nodeBytes) // a release is never rejected
	}, m.requestMemory(ctx, id, nodeBytes)
}

// nodesOf returns the other nodes that have a replica of p or are about to receive one.
func (m *Manager) nodesOf(p *partition.Partition) map[ring.NodeID]bool {
	nodes := map[ring.NodeID]bool{}
	for _, r := range p.Replicas() {
		nodes[r.Node] = true
	}
	if view := m.Meta.View(); view != nil && p.Number < len(view.Placements) {
		for _, r := range view.Placements[p.Number].Target {
			nodes[r.Node] = true
		}
	}
	delete(nodes, m.Leaders.Self())
	return nodes
}

// requestMemory sends a memoryRequest to the nodes in parallel. If any of them reject it,
// requestMemory returns the first rejection.
func (m *Manager) requestMemory(ctx context.Context, id string, nodeBytes map[ring.NodeID]int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, memoryTimeout)
	defer cancel()
	var calls sync.WaitGroup
	var first sync.Once
	for node, bytes := range nodeBytes {
		if m.Partitions.Peers.Silent(node) {
			continue
		}
		calls.Go(func() {
			var rejection string
			// A failed call leaves rejection empty, so that an unreachable node does not block the
			// write.
			_ = m.Network.CallJSON(ctx, node, peers.CallEntryMemory, memoryRequest{id, bytes}, &rejection)
			if rejection != "" {
				first.Do(func() {
					err = wire.Errorf(wire.TooLarge, "on the replica at %s, %s", m.addressOf(node), rejection)
				})
			}
		})
	}
	calls.Wait()
	return err
}
