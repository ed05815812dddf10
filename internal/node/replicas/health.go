package replicas

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// The health of this node's disk, memory and network determines whether it should lead Raft groups
// and accept more data. The functions in this file report changes in that health by setting status
// flags, which s.Gossip broadcasts to the peers. While a flag such as DiskFull, DiskStalled,
// OutOfMemory or Impeded is set, the node declines leadership. The Supervisor's next periodic pass
// over the groups then transfers the groups that it leads to other nodes.

// reportMemory notifies the peers and wakes the key evictor if the flags that describe this node's
// memory pressure have changed.
func (s *Supervisor) reportMemory() {
	limiter := s.Partitions.Limiter
	if s.Gossip.SetFlags(peers.MemoryFlags, limiter.Flags()) {
		limiter.Evictor.Wake()
	}
}

// checkProgress determines which nodes' memory reports must be disregarded. A node that has stopped
// applying entries also misses deletions, so its memory use no longer reflects the cluster's data.
// This applies to followers whose replication is stuck (SetLags), and to this node if it has
// stopped making progress (SetOutdated).
//
// checkProgress also sets the OutOfMemory flag while this node's replicas are paused, which means
// that they have recently rejected an entry or snapshot for lack of memory.
func (s *Supervisor) checkProgress() {
	host := s.Loop.Host()
	s.Peers.SetLags(host.Lags())

	limiter := s.Partitions.Limiter
	paused := limiter.Follower.Paused()
	limiter.Follower.SetOutdated(paused || host.Stuck() || s.Own.HasFlag(peers.DiskFull|peers.DiskStalled))
	// SetFlag reports whether the flag changed, so only transitions are logged.
	if !s.Gossip.SetFlag(peers.OutOfMemory, paused) {
		return
	}
	if paused {
		s.Logger.Error("the data does not fit in this node's memory, so its replicas have stopped accepting entries",
			"usedBytes", limiter.Usage.Data(), "limitBytes", limiter.Usage.Limit(),
			"do", "raise memory-limit on this node or delete data; the node then resumes automatically")
	} else {
		s.Logger.Info("this node's replicas have enough memory again and have resumed")
	}
}

// Full is called with true when this node's disk becomes full, and with false when space is
// available again. It notifies the peers and schedules an early maintenance pass, in which
// leadership can move.
func (s *Supervisor) Full(full, acceptsDeletions bool, freeBytes int64) {
	s.Logger.Debug("disk space", "full", full, "freeBytes", freeBytes) // package reporting logs the warning
	s.Own.AcceptsDeletions.Store(acceptsDeletions)
	if changed := s.Gossip.SetFlag(peers.DiskFull, full); !changed {
		s.Gossip.Broadcast() // only acceptsDeletions has changed
	}
	s.Mover.schedule.soon.Store(true)
}

// Stalled is like Full, but is called when this node's disk stops responding and when it recovers.
func (s *Supervisor) Stalled(stalled bool) {
	if stalled {
		s.Logger.Error("the disk is not responding, so this node is giving up leadership",
			"after", raftgroup.StallTimeout)
	} else {
		s.Logger.Info("the disk is responding again")
	}
	s.Gossip.SetFlag(peers.DiskStalled, stalled)
	s.Partitions.Reader.SetDiskStalled(stalled)
	s.Mover.schedule.soon.Store(true)
}

// checkImpeded notifies the peers when this node's entries stop reaching a majority, and again when
// they recover.
func (s *Supervisor) checkImpeded() {
	impeded := s.Loop.Host().Impeded()
	if !s.Gossip.SetFlag(peers.Impeded, impeded) {
		return
	}
	if impeded {
		s.Logger.Warn("this node could not commit writes for several seconds, so it is temporarily "+
			"giving up leadership",
			"do", "if this recurs, check for paused processes, slow disks, or a network that drops large packets")
	} else {
		s.Logger.Info("this node is eligible for leadership again")
	}
}
