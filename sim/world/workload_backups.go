//go:build simulated

package world

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
)

// backups is a workload that takes backups, in the same way as "vega-client backup", while the
// ledger workload is writing. The disk that receives the backups is subject to power failures.
//
// A backup must either be complete or be marked as incomplete. In a complete backup, each partition
// must reflect the state at a single log index, and must include all writes that were acknowledged
// before the backup started. The serial workload checks that all partitions reflect the same point
// in time.
type backups struct {
	*user
	ledger *ledger
	disk   *vfs.Mem

	dir    string // the backup to resume, if any
	since  mark   // the ledger's state when that backup started
	newest string // the newest complete backup, if any
}

func (l *backups) run(ctx context.Context) {
	for sleepAbout(ctx, l.rng, 1200) {
		l.w.throttle(ctx)
		cutAt := 0
		if l.rng.IntN(3) == 0 {
			cutAt = 1 + l.rng.IntN(20*l.w.cfg.Partitions)
		}
		if l.take(ctx, cutAt) != nil && l.rng.IntN(2) == 0 {
			l.dir = ""
		}
	}
}

func (l *backups) check(ctx context.Context) {
	l.w.eventually(ctx, "a backup", func() error { return l.take(ctx, 0) })
}

var errPowerCut = errors.New("the power was cut")

// take starts or resumes a backup and checks the result. The backup disk loses power at its
// cutAt-th modification, or after the backup ends if cutAt is zero.
func (l *backups) take(ctx context.Context, cutAt int) error {
	resume := l.dir != ""
	if !resume {
		l.dir, l.since = "backup-"+l.value(), l.ledger.mark()
	}
	changes := 0
	disk := vfs.Inject(l.disk, func(op vfs.Op) error {
		if op.Kind.Changes() {
			changes++
			time.Sleep(l.upTo(10 * time.Millisecond)) // give faults a chance to occur during the backup
		}
		if cutAt > 0 && changes >= cutAt {
			return errPowerCut
		}
		return nil
	})
	options := backup.Options{Resume: resume, RetryTimeout: requestTimeout}
	_, takeErr := backup.Take(ctx, l.client, backup.Local(disk, l.dir), options)
	l.w.log.Info("BACKUP", "dir", l.dir, "resumed", resume, "err", takeErr)
	l.disk = l.disk.CutPower(oldRand(l.rng.Int64()))
	switch b, err := backup.Open(backup.Local(l.disk, l.dir)); {
	case err == nil:
		l.w.countEvent("backups: complete")
		l.checkComplete(b)
		l.newest = l.dir
		l.dir = ""
	case takeErr == nil, !errors.Is(err, backup.ErrIncomplete) && !errors.Is(err, backup.ErrNoBackup):
		l.w.fail("%s finished with the error %v and cannot be opened: %v", l.dir, takeErr, err)
	default:
		l.w.countEvent("backups: interrupted")
	}
	return takeErr
}

func (l *backups) checkComplete(b *backup.Backup) {
	if problems, err := b.Verify(context.Background(), nil); err != nil || len(problems) > 0 {
		l.w.fail("%s is marked as complete, but fails verification: %v", l.dir, errors.Join(append(problems, err)...))
		return
	}
	got, indexes := l.read(b)
	l.ledger.checkCopy(l.dir, l.since, got)
	if serial := l.w.workloads.serial; serial != nil {
		state, err := checker.StateOf(context.Background(), b)
		if err != nil {
			l.w.fail("reading %s: %v", l.dir, err)
		}
		serial.txns.AddSnapshot(l.dir, l.since.time, state)
	}
	for _, p := range l.ledger.pairs {
		first := got[p.keys[0]]
		second := got[p.keys[1]]
		if !bytes.Equal(first.Value, second.Value) {
			l.w.fail("%s contains half of a write batch: %v are %s and %s", l.dir, p.keys, first.Value, second.Value)
		}
		// A file taken at a log index must include every increment that was acknowledged at or
		// before that index.
		for _, r := range p.acked {
			if index := indexes[first.Key]; r.Version <= index && r.Int > counterValue(first.Value) {
				l.w.fail("%s contains %s for %s at index %d, but the value was already %d at index %d",
					l.dir, first.Value, first.Key, index, r.Int, r.Version)
			}
		}
	}
}

// read returns the entries in a backup and, for each key, the log index of the file that contains
// it.
func (l *backups) read(b *backup.Backup) (entries map[string]client.Entry, indexes map[string]uint64) {
	entries = map[string]client.Entry{}
	indexes = map[string]uint64{}
	for e, err := range b.All(context.Background()) {
		if err != nil {
			l.w.fail("reading a complete backup: %v", err)
			break
		}
		key := string(e.Key)
		file := b.Files[slices.IndexFunc(b.Files, func(f backup.File) bool {
			return strings.HasSuffix(e.File, f.Name)
		})]
		if _, duplicate := entries[key]; duplicate || e.Version > file.Index {
			l.w.fail("backup file %s, taken at index %d, contains version %d of %s (key also in another file: %v)",
				file.Name, file.Index, e.Version, key, duplicate)
		}
		entry := client.Entry{Key: key, Value: bytes.Clone(e.Value), Typed: e.Typed}
		if e.ExpireAt != 0 {
			entry.ExpiresAt = time.UnixMilli(e.ExpireAt)
		}
		entries[key] = entry
		indexes[key] = file.Index
	}
	return entries, indexes
}
