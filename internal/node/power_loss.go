package node

import (
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// powerRecord is the content of datadir.PowerFile, which lets a node detect at startup that it may
// have lost writes in a power failure. The log itself cannot reveal that its unsynced tail is
// missing, so the node records this risk before it acknowledges any write. See
// raftgroup/power_loss.go for how replicas recover afterward.
type powerRecord struct {
	// Unsynced is true from the time that a process with a weak fsync policy starts until it has
	// closed its log.
	Unsynced bool `json:"unsynced"`
	// CacheID identifies the operating system's page cache that this process used. If the next
	// process sees the same ID, only the process crashed, and the unsynced writes survived.
	CacheID string `json:"cache"`
	// LostTerms holds each group's term at the time of the last power failure. It is retained in
	// the file because the node may stop again before it has caught up.
	LostTerms map[uint32]uint64 `json:"lost_terms,omitempty"`
}

// checkPowerLoss determines how the previous process ended, informs the replicas, and writes the
// power record for this process. It must be called after the recovered log has been made durable
// and before the Raft loop starts.
func (r *recovery) checkPowerLoss() {
	n := r.Node
	var last *powerRecord
	if err := n.dir.Load(datadir.PowerFile, &last); err != nil {
		n.logger.Warn("cannot determine how the previous process ended, so the node assumes "+
			"a power failure", "err", err)
		last = &powerRecord{Unsynced: true}
	}
	n.power = powerRecord{Unsynced: n.opts.Durability != wal.Always, CacheID: n.dir.CacheID()}
	// Release 0.2.0 did not write a record. Assuming a power failure would slow down every upgrade,
	// so a missing record is treated as a process crash.
	unrecorded := last == nil
	if unrecorded {
		last = new(n.power)
	}
	n.power.LostTerms = last.LostTerms
	// Unsynced writes are at risk only if the page cache was lost too. If it appears to have
	// survived, treat the stop as a process crash, unless a leader later proves that entries are
	// missing.
	terms := r.partitionTerms()
	cacheSurvived := unrecorded || (last.CacheID != "" && last.CacheID == n.power.CacheID)
	if last.Unsynced && !cacheSurvived {
		n.recordPowerLoss(terms)
	}
	host := n.loop.Host()
	host.Groups(func(group uint32) { host.AfterPowerLoss(group, n.power.LostTerms[group]) })
	if last.Unsynced && cacheSurvived {
		host.AfterCrash(terms, func() {
			n.recordPowerLoss(terms)
			n.storePowerRecord()
		})
	}
	// Without the record, the next startup could not detect a power failure, so no write may stay
	// unsynced.
	if (last.Unsynced || n.power.Unsynced) && !n.storePowerRecord() {
		n.logger.Warn("until its next restart, this node syncs every write, as with fsync always")
		host.SyncEverything()
	}
}

// partitionTerms returns the recovered term of each partition's replica, keyed by group. The meta
// group is omitted because it syncs every entry and therefore cannot lose any in a power failure.
func (r *recovery) partitionTerms() map[uint32]uint64 {
	terms := map[uint32]uint64{}
	for _, g := range r.groups[1:] {
		hard, _ := g.Raft()
		if term := max(hard.Term, r.lost.Corrupt(g.Group()).Term); term != 0 {
			terms[g.Group()] = term
		}
	}
	return terms
}

// recordPowerLoss logs a warning and records, in memory, the terms in which entries may have been
// lost.
func (n *Node) recordPowerLoss(terms map[uint32]uint64) {
	n.logger.Warn("this node may have lost its newest writes in a power failure; it will fetch them from "+
		"other replicas if they survived there", "see", "docs/recovery.md#after-a-power-failure")
	n.power.LostTerms = terms
}

// recordCleanStop records a graceful shutdown. It must be called after the log has been synced and
// closed and the Raft loop has exited.
func (n *Node) recordCleanStop() {
	if n.power.Unsynced {
		n.power.Unsynced = false
		// If this fails, the next startup is merely more cautious than necessary.
		n.storePowerRecord()
	}
}

// storePowerRecord writes n.power to disk and reports whether it succeeded. It logs any error.
func (n *Node) storePowerRecord() (ok bool) {
	err := n.dir.Store(datadir.PowerFile, n.power)
	if err != nil {
		n.logger.Warn("cannot write the file that the next startup uses to detect a power failure", "err", err)
	}
	return err == nil
}
