package node

import (
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// powerRecord is the content of datadir.PowerFile. A log cannot show that its unsynced end is missing, so a node
// notes that risk before it acknowledges anything. raftgroup/power_cut.go has the consequences of a power cut.
type powerRecord struct {
	// Unsynced is set from the start of a process with a weak fsync policy until it has closed its log.
	Unsynced bool `json:"unsynced"`
	// CacheID is that of this process. If the next one has the same, only the process has crashed.
	CacheID string `json:"cache"`
	// LostTerms has the term of each group at the last power cut. It stays in the file, because the node may stop
	// again before it has caught up.
	LostTerms map[uint32]uint64 `json:"lost_terms,omitempty"`
}

// checkPowerCut tells the replicas how the last process has ended, and writes the record of this one. The recovered
// log is durable by now, and the Raft loop is not running yet.
func (r *recovery) checkPowerCut() {
	n := r.Node
	var last *powerRecord
	if err := n.dir.Load(datadir.PowerFile, &last); err != nil {
		n.logger.Warn("cannot read how the last process has ended, so the node assumes a power cut", "err", err)
		last = &powerRecord{Unsynced: true}
	}
	n.power = powerRecord{Unsynced: n.opts.Durability != wal.Always, CacheID: n.dir.CacheID()}
	// Release 0.2.0 has left no record. To assume a cut would slow down every upgrade, so that counts as a crash.
	unrecorded := last == nil
	if unrecorded {
		last = new(n.power)
	}
	n.power.LostTerms = last.LostTerms
	terms := r.partitionTerms()
	cacheSurvived := unrecorded || (last.CacheID != "" && last.CacheID == n.power.CacheID)
	if last.Unsynced && !cacheSurvived {
		n.notePowerCut(terms)
	}
	host := n.loop.Host()
	host.Groups(func(group uint32) { host.AfterPowerCut(group, n.power.LostTerms[group]) })
	if last.Unsynced && cacheSurvived {
		host.AfterCrash(terms, func() {
			n.notePowerCut(terms)
			n.storePowerRecord()
		})
	}
	if (last.Unsynced || n.power.Unsynced) && !n.storePowerRecord() {
		n.logger.Warn("until its next start, this node syncs every write, as with fsync always")
		host.SyncEverything()
	}
}

// partitionTerms returns the recovered term of each partition's replica, by group. The meta group loses nothing in a
// power cut, because it syncs every entry.
func (r *recovery) partitionTerms() map[uint32]uint64 {
	terms := map[uint32]uint64{}
	for _, g := range r.groups[1:] {
		hard, _ := g.Raft()
		if term := max(hard.Term, r.lost.Damaged(g.Group()).Term); term != 0 {
			terms[g.Group()] = term
		}
	}
	return terms
}

func (n *Node) notePowerCut(terms map[uint32]uint64) {
	n.logger.Warn("this node may have lost its newest writes in a power cut: it gets them from other replicas "+
		"if they have survived there", "see", "docs/recovery.md#after-a-power-cut")
	n.power.LostTerms = terms
}

// recordCleanStop is called when the log is closed and durable, and the Raft loop has ended.
func (n *Node) recordCleanStop() {
	if n.power.Unsynced {
		n.power.Unsynced = false
		n.storePowerRecord() // after a failure, the next start is only more careful than necessary
	}
}

func (n *Node) storePowerRecord() (ok bool) {
	err := n.dir.Store(datadir.PowerFile, n.power)
	if err != nil {
		n.logger.Warn("cannot write the file by which the next start recognizes a power cut", "err", err)
	}
	return err == nil
}
