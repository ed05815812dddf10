package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// The node's part of automatic splits. Package meta has the policy, and sharding_usage.go the measurements.

const (
	// severalPartitions is the default for a node that needs several and cannot split.
	severalPartitions = 16
	// onePartitionCPUs is the most CPUs for which the lock of one partition is enough.
	onePartitionCPUs = 8
)

// defaultPartitions returns the number of partitions with which a new node or cluster begins: one, because
// that is fastest, unless it cannot split when it needs more. See docs/decisions/0069.
func (o *Options) defaultPartitions() int {
	hasPeers := o.Cluster != nil && o.Cluster.PeerAddr != ""
	if hasPeers && o.Cluster.Replicas == 1 || !hasPeers && o.CPUs > onePartitionCPUs {
		return severalPartitions
	}
	return 1
}

// Sharding measures the requests of a node for automatic splits. It is safe for concurrent use.
type Sharding struct {
	*cluster
	status *statusCollector

	period  time.Duration
	began   time.Time
	borders *crosspartition.Borders
	// countingSince is the time after began at which the first request could be counted; 0: not yet.
	countingSince atomic.Int64

	// usage has the newest measurements of all nodes until the controller takes them.
	usage atomic.Pointer[clusterUsage]
	wake  chan struct{}
}

func newSharding(c *cluster, status *statusCollector) *Sharding {
	period := c.o.SplitPeriod
	if period == 0 {
		period = crosspartition.Period
	}
	return &Sharding{
		cluster: c, status: status, period: period, began: time.Now(), borders: crosspartition.NewBorders(period),
		wake: make(chan struct{}, 1),
	}
}

// Sharding returns nil if the node can have no peers.
func (n *Node) Sharding() *Sharding { return n.sharding }

// NoteRequest counts a request within one partition that a sampler has chosen. A nil Sharding counts none.
func (s *Sharding) NoteRequest(sampler *crosspartition.Sampler, span crosspartition.Span, weight int) {
	if s != nil {
		s.borders.Note(time.Since(s.began), sampler, span, weight)
	}
}

// beginCounting is called when requests are counted, because the node is in a cluster.
func (s *Sharding) beginCounting() {
	s.countingSince.CompareAndSwap(0, max(1, int64(time.Since(s.began))))
}

func (s *Sharding) notify() {
	timeutil.Signal(s.wake)
}

// run collects the usage for the controller on the leader of the meta group, once in each period and when
// the controller calls notify.
func (s *Sharding) run(stop <-chan struct{}) {
	tick := time.NewTicker(s.period)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		case <-s.wake:
		}
		view := s.meta.View()
		if view == nil {
			continue
		}
		leader, _ := s.leaders.Get(0)
		if leader == s.self && meta.MaySplit(view, metagroup.SplitRules(view)) {
			s.usage.Store(s.collect(view))
			s.notifyController()
		}
	}
}
