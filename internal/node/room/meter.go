package room

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

const (
	// collectInterval is the minimum pause between two collections of reports.
	collectInterval = 250 * time.Millisecond
	// maxAge is how long the controller may use a collection. It exceeds the time for which an
	// unresponsive node can delay the next collection.
	maxAge = 3 * time.Second
)

// Config holds the dependencies of a Meter.
type Config struct {
	Partitions *partition.Set
	Meta       *metagroup.Replica
	Network    *peers.Network
	Peers      *peers.States
	// DiskBytes returns the value for meta.NodeRoom.DiskBytes. It must not block.
	DiskBytes func() int64
	// SnapshotKeep is the number of snapshots that the node keeps of each partition.
	SnapshotKeep int
}

// A Meter measures this node's room, and collects the measurements of the other nodes.
type Meter struct {
	Config
	latest atomic.Pointer[collection]
	wake   chan struct{}
}

type collection struct {
	rooms meta.Rooms
	at    time.Time
}

// NewMeter returns a Meter and registers it as the handler for peers.CallRoom.
func NewMeter(c Config) *Meter {
	m := &Meter{Config: c, wake: make(chan struct{}, 1)}
	c.Network.HandleCall(peers.CallRoom, peers.ReplyJSON(m.Report))
	return m
}

// Report returns this node's measurements, or nil while it is loading its data. It blocks while a
// partition is applying a long entry.
func (m *Meter) Report() *meta.NodeRoom {
	if !m.Partitions.Ready() {
		return nil
	}
	limiter := m.Partitions.Limiter
	usage := limiter.Usage
	r := &meta.NodeRoom{
		MemoryBytes: usage.Limit(),
		DiskBytes:   m.DiskBytes(),
		DiskCopies:  int64(m.SnapshotKeep) + 1, // the log and the next snapshot need space too
		Evicts:      limiter.Evictor.Enabled(),
		Compresses:  usage.Compresses(),
		Replicas:    map[int]meta.ReplicaSize{},
	}
	// A tiny limit is a way to reject writes, and does not restrict replication.
	if r.MemoryBytes > 0 && r.MemoryBytes < memory.MinLimit {
		r.MemoryBytes = usage.Budget().CapDataLimit(0)
	}
	withIndexes := 1 + float64(usage.IndexBytes())/float64(max(usage.TableBytes(), 1))
	for _, p := range m.Partitions.Present() {
		if p.Mode() == partition.ModeAbsent {
			continue
		}
		var size meta.ReplicaSize
		if table := p.Table.Stats(); table.Entries > 0 {
			size.Bytes = int64(withIndexes * float64(table.Data))
			size.KeptBytes = int64(float64(size.Bytes) * (1 - limiter.Evictor.CoveredShare(p.Table)))
		}
		r.Replicas[p.Number] = size
	}
	return r
}

// collect returns the reports of all nodes that respond.
func (m *Meter) collect(ctx context.Context) meta.Rooms {
	return peers.QueryAll(ctx, m.Network, peers.CallRoom, m.Report())
}

// ReplicaBytes returns the size of a partition's largest replica on the nodes that respond.
func (m *Meter) ReplicaBytes(ctx context.Context, partition int) (bytes int64) {
	for _, r := range m.collect(ctx) {
		if r != nil {
			bytes = max(bytes, r.Replicas[partition].Bytes)
		}
	}
	return bytes
}

// Wake requests a new collection. It does not block.
func (m *Meter) Wake() { timeutil.Signal(m.wake) }

// Run collects the reports whenever Wake is called, and then calls collected. It returns when ctx is
// canceled.
func (m *Meter) Run(ctx context.Context, collected func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
		}
		rooms := m.collect(ctx)
		m.latest.Store(&collection{rooms, time.Now()})
		collected()
		if !timeutil.Sleep(ctx, collectInterval) {
			return
		}
		// Unless the controller has asked again, the next moves must begin with new measurements.
		if len(m.wake) == 0 {
			m.latest.Store(nil)
		}
	}
}

// Latest returns the reports that Run has collected, or nil if they are outdated.
func (m *Meter) Latest() meta.Rooms {
	if c := m.latest.Load(); c != nil && time.Since(c.at) < maxAge {
		return c.rooms
	}
	return nil
}
