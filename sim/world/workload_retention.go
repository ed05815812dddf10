//go:build simulated

package world

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

const (
	shortRetention = 20 * time.Second // the value of the "history" setting
	counterKey     = "retention"
	secretKey      = "secret"
	secretValue    = "q7Zp-please-erase-K3xw9"
)

// retention is a workload that tests how much history is retained on small disks. It overwrites a
// key with increasing numbers, and then restores the oldest point in time that the status
// advertises. Finally, it deletes a value and searches all disks to verify that the value has been
// erased.
type retention struct {
	*user
	writes []timedWrite // indexed by the number written
	// awaitedReports is set once the check has waited for the nodes to refresh their reports.
	awaitedReports bool
	retriedRestore bool // whether a restore has failed although the status advertised it
}

type timedWrite struct {
	sent, acknowledged time.Time // acknowledged is zero if there was no reply
}

func (l *retention) run(ctx context.Context) {
	l.repeat(ctx, func(ctx context.Context) {
		write := timedWrite{sent: time.Now()}
		value := fmt.Sprint(len(l.writes), ",", strings.Repeat("x", 7000))
		if l.send(ctx, counterKey, false, "set", counterKey, value).Outcome == lincheck.OK {
			write.acknowledged = time.Now()
		}
		l.writes = append(l.writes, write)
		l.send(ctx, secretKey, false, "getset", secretKey, secretValue)
	})
}

func (l *retention) check(context.Context) {
	if l.w.skew != (skew{}) { // the change log's timestamps would be unreliable
		return
	}
	ctx, cancel := timeLimit(time.Minute) // a failed snapshot is retried after 30 seconds
	defer cancel()
	l.w.eventually(ctx, "restoring to the oldest advertised time", func() error { return l.restoreOldest(ctx) })
	l.checkErasure()
}

// restoreOldest restores the oldest advertised point in time and checks the result. It returns an
// error if the attempt should be retried, since the change log may be truncated during the restore.
func (l *retention) restoreOldest(ctx context.Context) error {
	w := l.w
	st, err := w.operator.status()
	if err != nil {
		return err
	}
	if len(st.ChangeLog.WithoutBase) > 0 {
		return fmt.Errorf("undo is not available for the partitions %v", st.ChangeLog.WithoutBase)
	}
	now := time.Now()
	since := time.UnixMilli(st.ChangeLog.SinceMs)
	required := now.Add(time.Second - shortRetention) // undo must reach this far back if disk space allows
	if !w.mayLoseChangeLog() && since.After(required) && since.After(l.writes[0].sent) {
		// The status combines reports that are up to a second old. The report of a new replica can
		// therefore begin after the others end, which looks like a gap until they are refreshed.
		if !l.awaitedReports {
			l.awaitedReports = true
			time.Sleep(time.Second)
			return fmt.Errorf("the status advertises undo only for the last %v", now.Sub(since))
		}
		w.fail("undo reaches back only %v, although the disks have enough space", now.Sub(since))
	}
	target := slices.MaxFunc([]time.Time{since, required, l.writes[0].sent.Add(beat)}, time.Time.Compare)
	past, err := undo.Open(ctx, l.client)
	if err != nil {
		return err
	}
	finish, err := past.Retain(ctx, undo.At(target), true)
	if err != nil {
		return err
	}
	defer finish(false)
	state, err := checker.Restored(ctx, past, undo.At(target))
	if err != nil {
		// The restore may have been the first to read a corrupt file. The status reflects that only once
		// the node's report has been refreshed (seed 801000002).
		time.Sleep(time.Second)
		after, _ := w.operator.status()
		if reach := after.ChangeLog; reach != nil && len(reach.WithoutBase) == 0 &&
			reach.SinceMs <= target.UnixMilli() {
			// The first status may have predated a gap that a node has filled since (seed 810210).
			if l.retriedRestore {
				w.fail("the status advertises undo back to %v, but the restore failed: %v", since.Sub(w.began), err)
			}
			l.retriedRestore = true
		}
		return err
	}
	restored := -1
	if fields := state[counterKey]; fields != nil {
		restored = integer(fields[0])
	}
	// A write that received no reply may take effect after later writes. In addition, another
	// workload's transaction can exclude a partition's most recent writes from the restore.
	const slack = requestTimeout
	mayBeLate := restored >= 0 && l.writes[restored].acknowledged.IsZero()
	for number, write := range l.writes {
		tooNew := number == restored && write.sent.After(target.Add(2*time.Millisecond))
		missed := number > restored && !write.acknowledged.IsZero() && write.acknowledged.Before(target.Add(-slack))
		if tooNew || (missed && !mayBeLate) {
			w.fail("the state restored at %v contains write %d, which is inconsistent with the timing of write %d",
				target.Sub(w.began), restored, number)
		}
	}
	w.countEvent("retention: restores")
	return nil
}

// checkErasure deletes a value, waits for the retention period to pass, and checks that
// BGREWRITEAOF removes the value from every file on every node.
func (l *retention) checkErasure() {
	w := l.w
	ctx, cancel := timeLimit(shortRetention + time.Minute)
	defer cancel()
	w.eventually(ctx, "deleting the secret", func() error {
		l.send(ctx, secretKey, false, "set", secretKey, secretValue)
		return errorOf(l.send(ctx, secretKey, false, "getdel", secretKey))
	})
	time.Sleep(shortRetention + time.Second)
	for _, m := range w.present() {
		conn := &redisConn{u: l.user, port: clientPort, only: m}
		erased := w.eventually(ctx, "BGREWRITEAOF", func() error {
			if err := errorOf(conn.do(ctx, "bgrewriteaof")); err != nil {
				return err
			}
			for m.running.node.Facts().Snapshot.Erasing {
				time.Sleep(20 * time.Millisecond)
			}
			if s := m.running.node.Facts().Snapshot; s.EraseFailed {
				return fmt.Errorf("node %d: %s", m.number, s.LastError)
			}
			return nil
		})
		conn.close()
		if found := fileWith(m.disk.mem, dataDir, secretValue); erased && found != "" && !m.disk.corrupted {
			w.fail("after BGREWRITEAOF, node %d still has a deleted value in %s", m.number, found)
		}
		w.countEvent("retention: disks searched")
	}
}

// fileWith searches the file or directory tree at name, and returns the path of a file that
// contains text. It returns "" if there is none.
func fileWith(fs vfs.FS, name, text string) string {
	names, _ := fs.List(name) // listing a file returns no names
	for _, child := range names {
		if found := fileWith(fs, path.Join(name, child), text); found != "" {
			return found
		}
	}
	if content, _ := contentOf(fs, name); bytes.Contains(content, []byte(text)) { // empty for a directory
		return name
	}
	return ""
}
