package optimistic

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// This file decides how long a job that lists keys may keep other writes waiting. Such a job
// reserves whole partitions, and normally loses them within reserve.Brief once a write arrives.
// That is too short to list a large cache, so a job whose user may write every key renews its
// reservation, and writers wait as they do in Redis.
//
// The reservation ends when either of two limits is reached:
//
//   - The job has made no progress for reserve.Longest. It makes progress by scanning keys or using
//     a new key, so this limit stops a script that lists keys and then hangs.
//   - The job has run for reserve.Longest plus its extra time (batch_bulk.go), which grows with the
//     number of keys scanned. Each stored key counts only once, so this limit stops a script that
//     scans the same keys forever.
//
// See docs/design/scripts.md.

const (
	// timePerScannedKey is the extra time that a job is allowed for each key that it scans. It is
	// many times the usual cost, to allow for several passes, a busy machine and a slow network.
	timePerScannedKey = 100 * time.Microsecond
	// renewEvery is the minimum interval between renewals, each of which may send a message to every
	// leader.
	renewEvery = 250 * time.Millisecond
)

// listingProgress tracks the progress of a job under a renewable reservation. It is zero if the
// batch holds no such reservation.
type listingProgress struct {
	began, renewed time.Time
	scanned        int64 // number of keys scanned, including repetitions
	stored         int64 // number of keys in all databases, or 0 if they have not been counted
}

func newListingProgress() listingProgress {
	now := time.Now()
	return listingProgress{began: now, renewed: now}
}

// scanTime returns the extra time that the job has earned by scanning.
func (p *listingProgress) scanTime() time.Duration {
	return time.Duration(min(p.scanned, p.stored)) * timePerScannedKey
}

// mayRenewListing reports whether the running job is entitled to a renewable reservation.
func (b *jobBatch) mayRenewListing() bool { return b.ws.caller.Permissions().MayWriteEveryKey() }

// recordScan records that the running job has scanned n keys.
func (b *jobBatch) recordScan(n int) {
	b.progress.scanned += int64(n)
	b.ws.work += int64(n)
	b.recordProgress()
}

// recordProgress renews the batch's reservation if it is renewable and a renewal is due.
func (b *jobBatch) recordProgress() {
	if p := &b.progress; !p.began.IsZero() && time.Since(p.renewed) >= renewEvery {
		b.renewWithinAllowance(0)
	}
}

// renewForStep renews the batch's reservation before a step that processes the given number of bytes
// and cannot report its progress, such as a commit.
func (b *jobBatch) renewForStep(bytes int) {
	if d := time.Duration(bytes) * timePerByte; d >= renewEvery && !b.progress.began.IsZero() {
		b.renewWithinAllowance(d)
	}
}

// renewWithinAllowance renews the reservation for reserve.Longest plus additional, but not beyond the
// time that the job has earned.
func (b *jobBatch) renewWithinAllowance(additional time.Duration) {
	p := &b.progress
	// Count again whenever the count limits the job, because a leader may have failed to reply.
	if p.scanned > p.stored {
		p.stored = 0
		for _, n := range b.source.KeyCounts(database.All) {
			p.stored += n
		}
	}
	p.renewed = time.Now()
	remaining := b.extraTime() - p.renewed.Sub(p.began)
	if d := b.runner.reservations.Longest() + min(additional, remaining); d > 0 {
		b.source.renewListing(d)
	}
}
