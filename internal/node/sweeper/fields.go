package sweeper

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

const (
	// extraFieldWrites is the number of additional writes that one call to sweepFields may spend on
	// hashes with many expired fields, beyond the one write that each hash gets.
	extraFieldWrites = 64
	// fieldWritesPerRound prevents the sweeper from flooding the proposal queue. The time budget
	// cannot do that, because submitting a write takes almost no time.
	fieldWritesPerRound = 8192
)

// sweepFields removes expired hash fields (see HEXPIRE) from p, one Raft-replicated shard of the
// keyspace, and removes a hash along with its last field. The partition's leader does this by
// submitting writes to the Raft log, because a hash must have the same fields on all replicas.
//
// Each call scans a small part of the partition's table and reports whether the current round (one
// periodic run of the sweeper) should continue scanning. A round never starts a second pass over
// the table, because it would find the same hashes again while their writes are still uncommitted.
func (s *Sweeper) sweepFields(p *partition.Partition) (more bool) {
	defer s.flush()
	now := s.set.Now()
	var keys [][]byte // one element per write
	extraBudget := extraFieldWrites
	// Examine the next sweepBatch entries. The callback receives each hash that has expired fields,
	// and the number of those fields. wrapped reports that the scan reached the end of the table.
	// ExpiryTime returns now, unless this cluster is a standby that replicates another one.
	wrapped := p.Table.ExpiredFields(s.set.Standby.ExpiryTime(now), sweepBatch, func(key []byte, fields int) {
		// One write removes at most MaxExpiredPerWrite fields, so a key is listed once for each
		// write that it needs.
		extra := min((fields-1)/command.MaxExpiredPerWrite, extraBudget)
		extraBudget -= extra
		keys = append(keys, slices.Repeat([][]byte{key}, 1+extra)...)
		s.foundFields = true
	})
	if wrapped {
		s.states[p.Number].fieldLaps++
	}
	// A follower never submits these writes. It searches only to find out whether the leader is
	// about to free memory, which the callback above has recorded in s.foundFields.
	if !p.Leads() {
		return false
	}
	// Skip the keys that a pending transaction has locked, because writes to them would only pile
	// up, and reserved keys, whose new version would make a script start over. The deferred flush
	// starts writing the submitted entries to disk.
	for _, key := range slices.DeleteFunc(withoutLocked(p, keys), s.set.IsReserved) {
		if !s.submit(p, now, command.AppendRemoveExpired(command.Begin(nil), key)) {
			return false
		}
		s.fieldWrites++
	}
	return !wrapped && s.fieldWrites < fieldWritesPerRound
}
