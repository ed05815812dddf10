package sweeper

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

const (
	// A step writes once to each hash with expired fields, and extraFieldWrites more times to those with many.
	extraFieldWrites = 64
	// fieldWritesPerRound keeps the sweeper from filling the queue of proposals, which costs it almost no time.
	fieldWritesPerRound = 8192
)

// sweepFields removes expired fields of hashes, and a hash with its last field. The partition's leader does it with
// writes, because the fields of a hash must be the same on all replicas.
//
// It is one short step, and reports whether the round should continue the search. A round never starts a second
// lap, which would find the hashes again whose writes are not committed yet.
func (s *Sweeper) sweepFields(p *partition.Partition) (more bool) {
	defer s.flush()
	now := s.set.Now()
	var keys [][]byte // one for each write
	spare := extraFieldWrites
	wrapped := p.Table.ExpiredFields(s.set.Standby.ExpiryTime(now), sweepBatch, func(key []byte, fields int) {
		extra := min((fields-1)/command.ExpiredAtOnce, spare)
		spare -= extra
		keys = append(keys, slices.Repeat([][]byte{key}, 1+extra)...)
		s.foundFields = true
	})
	if wrapped {
		s.states[p.Number].fieldLaps++
	}
	if !p.Leads() { // a follower searches only to know that the leader will free memory
		return false
	}
	for _, key := range withoutLocked(p, keys) {
		if !s.submit(p, now, command.AppendRemoveExpired(command.Begin(nil), key)) {
			return false
		}
		s.fieldWrites++
	}
	return !wrapped && s.fieldWrites < fieldWritesPerRound
}
