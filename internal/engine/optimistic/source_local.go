package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// localSource has what standaloneSource and partitionSource share. Both copy keys from the tables of this node,
// and their committers write to its log (commit_local.go).
type localSource struct{ *batch }

// executeUndeclared implements source. RANDOMKEY may return any key that other clients see, so it needs no
// reservation. After a flush, the job has one anyway, and must not see the flushed keys.
func (s *localSource) executeUndeclared(w *resp.Writer, cmd request.Command) error {
	if cmd.Spec.Tag != command.TagRandomKey || s.flushed != 0 {
		return s.copySet.executeUndeclared(w, cmd)
	}
	return s.ws.list(w, cmd, s.runner.NewListing(false, false), nil)
}

// beginListing reserves partitions as reservePartitions does. scan and count then show their keys.
func (s *localSource) beginListing(only *partition.Partition) error {
	if !s.listed {
		if err := s.reservePartitions(only); err != nil {
			return s.ws.endAttempt(err)
		}
		s.listed = true
	}
	return nil
}

// listingExpired implements keyScanner.
func (s *localSource) listingExpired() bool { return s.partitions.Expired() }

// mayDelayWrites implements keyScanner.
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

// ShowKind implements keyScanner. All copies of this source are complete, so they show their kind already.
func (s *localSource) ShowKind(*store.Entry) {}
