//go:build simulated

package world

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// scans is a simulated workload that scans all entries in small pages while faults are injected.
// The data comes from the ledger workload, which concurrently creates, deletes and increments keys,
// and records when each write was acknowledged. A scan must return every entry that existed
// throughout the scan, and no entry that was deleted before it started.
type scans struct {
	*user
	ledger *ledger
}

// run scans about every 300 ms until ctx is done, with 2 to 31 entries per page.
func (l *scans) run(ctx context.Context) {
	for sleepAbout(ctx, l.rng, 300) {
		l.w.throttle(ctx)
		_ = l.scan(ctx, 2+l.rng.IntN(30), l.upTo(10*time.Millisecond)) // may fail during faults
	}
}

// check requires one scan to succeed after the faults have ended.
func (l *scans) check(ctx context.Context) {
	l.w.eventually(ctx, "a scan", func() error { return l.scan(ctx, 10, 0) })
}

// scan performs and checks one scan. It pauses after each entry, so that faults can occur between
// pages.
func (l *scans) scan(ctx context.Context, pageSize int, pause time.Duration) error {
	// Record what had been acknowledged before the scan. checkCopy fails the run if the result
	// contradicts it.
	since := l.ledger.mark()
	got, err := scanAll(ctx, l.client, pageSize, pause)
	if err == nil {
		l.w.countEvent("scans completed")
		l.ledger.checkCopy("a scan", since, got)
	}
	return err
}

// scanAll returns the entries of all databases, indexed by stored key. The map removes duplicates,
// since a scan may return an entry more than once.
func scanAll(
	ctx context.Context, db *client.Client, pageSize int, pause time.Duration,
) (map[string]client.Entry, error) {
	got := map[string]client.Entry{}
	for e, err := range db.Scan(ctx, client.WithPageSize(pageSize), client.WithAllDatabases(),
		client.WithAllTypes(), client.WithConsistency(client.Linearizable)) {
		if err != nil {
			return nil, err
		}
		got[e.Key] = e
		time.Sleep(pause)
	}
	return got, nil
}
