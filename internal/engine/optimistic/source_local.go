package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// localSource implements the methods that standaloneSource and partitionSource have in common. Both
// supply a job (a script or transaction) with copies of keys from this node's tables, and their
// committers write to this node's log (commit_local.go).
//
// Most of these methods serve commands that list keys, such as KEYS, SCAN and DBSIZE. Version
// checks cannot detect that a key was added to such a list, so the job reserves whole partitions
// instead, which delays other writes to them for a limited time.
type localSource struct{ *jobBatch }

// executeUndeclared implements source. RANDOMKEY normally needs no reservation, because it may
// return any key that other clients can see. After a flush, however, it must not see the flushed
// keys, and the job holds a reservation anyway.
func (s *localSource) executeUndeclared(w *resp.Writer, cmd request.Command) error {
	if cmd.Spec.Tag != command.TagRandomKey || s.flushed != 0 {
		return s.copySet.executeUndeclared(w, cmd)
	}
	return s.ws.list(w, cmd, s.runner.NewListing(false, false), nil)
}

// beginListing reserves the given partition, or all partitions if it is nil, so that scan and count
// can read their keys.
func (s *localSource) beginListing(only *partition.Partition) error {
	if !s.listed {
		if err := s.reservePartitions(only); err != nil {
			return s.ws.endAttempt(err)
		}
		s.listed = true
	}
	return nil
}

// listingExpired implements keyScanner. It reports whether the reservation has timed out.
func (s *localSource) listingExpired() bool { return s.partitions.Expired() }

// mayDelayWrites implements keyScanner. It reports whether anyone is waiting for the reserved
// partitions.
func (s *localSource) mayDelayWrites() bool { return s.partitions.Wanted() }

// KeyCounts implements keyScanner.
func (s *localSource) KeyCounts(db int) []int64 {
	return s.runner.NewListing(false, false).KeyCounts(db)
}

// scan implements keyScanner.
func (s *localSource) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	return s.runner.Scan(only, cursor, limit, s.partitions.Covers, visit)
}

// count implements keyScanner.
func (s *localSource) count() int64 { return s.runner.CountKeys(s.ws.Database, s.partitions.Covers) }

// ShowKind implements keyScanner. It does nothing, because this source always copies complete
// values, which already have their data type.
func (s *localSource) ShowKind(*store.Entry) {}
