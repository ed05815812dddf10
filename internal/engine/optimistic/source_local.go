package optimistic

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// localSource supplies a job with private copies of keys from this node's tables. It implements the
// methods that standaloneSource and partitionSource have in common. The embedded jobBatch is the
// group of jobs that run and commit together, and ws is the workspace that executes their commands.
//
// Most of these methods serve commands that list keys, such as KEYS, SCAN and DBSIZE. A job
// normally detects concurrent writes by checking at commit time that the keys that it copied are
// unchanged. That cannot detect a new key: if a script runs KEYS user:* and another client then
// creates user:7, there is no copy to check. The job therefore reserves whole partitions (shards of
// the keyspace), which delays other writes to them for a limited time. beginListing stores that
// reservation in s.partitions, and the keyScanner methods then read the partitions that it covers.
type localSource struct{ *jobBatch }

// executeUndeclared implements source. It executes a command that accesses keys other than its
// arguments.
//
// RANDOMKEY normally needs no reservation, because it may return any key that other clients can
// see, so it reads the partitions that this node leads directly. After a job has flushed a
// database, however, RANDOMKEY must not see the flushed keys, and the job holds a reservation
// anyway.
func (s *localSource) executeUndeclared(w *resp.Writer, cmd request.Command) error {
	if cmd.Spec.Tag != command.TagRandomKey || !s.flushed.IsEmpty() {
		return s.jobBatch.executeUndeclared(w, cmd)
	}
	from := s.runner.NewListing(false, false)
	from.Now = min(s.ws.now, s.runner.Node.Now()) // a time in the future cannot be sealed
	return s.ws.newLister(from, nil).Execute(w, cmd)
}

// beginListing reserves the given partition, or all partitions if it is nil, so that scan and count
// can read their keys.
func (s *localSource) beginListing(only *partition.Partition) error {
	if s.listed {
		return nil
	}
	began := time.Now()
	if err := s.reservePartitions(only); err != nil {
		return s.ws.endAttempt(err)
	}
	s.waitedForPartitions = time.Since(began)
	s.listed = true
	// A job that follows others in its batch starts over on its own if it is slow. A job that runs
	// again under the same reservation continues its progress.
	if s.running == 0 && s.ws.job.renewsListing && s.progress.began.IsZero() {
		s.progress = newListingProgress()
		s.partitions.Renew(s.reservations.Longest())
	}
	return nil
}

// renewListing implements keyScanner.
func (s *localSource) renewListing(d time.Duration) { s.partitions.Renew(d) }

// recordListed implements keyScanner. It does nothing, because local keys are cheap to look up.
func (s *localSource) recordListed([]byte) {}

// listingExpired implements keyScanner. It reports whether the reservation has timed out.
func (s *localSource) listingExpired() bool { return s.partitions.Expired() }

// mayDelayWrites implements keyScanner. It reports whether anyone is waiting for the reserved
// partitions.
func (s *localSource) mayDelayWrites() bool { return s.partitions.Wanted() }

// KeyCounts implements keyScanner. It returns the number of keys that database db has in each
// partition, counting only the partitions that this node leads.
func (s *localSource) KeyCounts(db int) []int64 {
	return s.runner.NewListing(false, false).KeyCounts(db)
}

// scan implements keyScanner. It visits about limit stored keys in the reserved partitions,
// starting at cursor, and returns the next cursor.
func (s *localSource) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	return s.runner.Scan(only, cursor, limit, s.partitions.Covers, visit)
}

// count implements keyScanner. It returns the number of keys that the job's selected database has
// in the reserved partitions.
func (s *localSource) count() int64 { return s.runner.CountKeys(s.ws.Database, s.partitions.Covers) }

// ShowKind implements keyScanner. It does nothing, because this source always copies complete
// values, which already have their data type.
func (s *localSource) ShowKind(*store.Entry) {}
