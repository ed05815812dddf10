//go:build faketime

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
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
)

const (
	shortRetention = 20 * time.Second // the setting history
	counterKey     = "retention"
	secretKey      = "secret"
	secretValue    = "q7Zp-please-erase-K3xw9"
)

// retention is a workload for small disks. It overwrites a key with rising numbers, and restores the oldest
// moment that the status claims. At the end it deletes a value, and searches all disks for it.
type retention struct {
	*user
	writes []timedWrite // by their number
}

type timedWrite struct {
	sent, acknowledged time.Time // the second is zero without a reply
}

func (l *retention) run(ctx context.Context) {
	l.repeat(ctx, func(ctx context.Context) {
		write := timedWrite{sent: time.Now()}
		value := fmt.Sprint(len(l.writes), ",", strings.Repeat("x", 7000))
		if l.send(ctx, counterKey, false, "set", counterKey, value).Outcome == history.OK {
			write.acknowledged = time.Now()
		}
		l.writes = append(l.writes, write)
		l.send(ctx, secretKey, false, "getset", secretKey, secretValue)
	})
}

func (l *retention) check(context.Context) {
	if l.w.skew != (skew{}) { // the times in the change log are not true
		return
	}
	ctx, cancel := timeLimit(time.Minute) // a snapshot that has failed is tried again after half of that
	defer cancel()
	l.w.eventually(ctx, "the restore that the status promises", func() error { return l.restoreOldest(ctx) })
	l.checkErasure()
}

// restoreOldest returns an error if it is worth another try: the change log may move on meanwhile.
func (l *retention) restoreOldest(ctx context.Context) error {
	w := l.w
	st, err := w.operator.status()
	if err != nil {
		return err
	}
	if len(st.ChangeLog.Lacking) > 0 {
		return fmt.Errorf("undo lacks the partitions %v", st.ChangeLog.Lacking)
	}
	now := time.Now()
	since := time.UnixMilli(st.ChangeLog.SinceMs)
	required := now.Add(time.Second - shortRetention) // undo must reach back so far, if the disks have space
	if !w.mayLoseChangeLog() && since.After(required) && since.After(l.writes[0].sent) {
		w.fail("undo reaches back only %v, although the disks have space", now.Sub(since))
	}
	target := slices.MaxFunc([]time.Time{since, required, l.writes[0].sent.Add(beat)}, time.Time.Compare)
	past, err := undo.Open(ctx, l.client)
	if err != nil {
		return err
	}
	release, err := past.Retain(ctx, undo.At(target), true)
	if err != nil {
		return err
	}
	defer release()
	state, err := checker.Restored(ctx, past, undo.At(target))
	if err != nil {
		after, _ := w.operator.status()
		if reach := after.ChangeLog; reach != nil && len(reach.Lacking) == 0 && reach.SinceMs <= target.UnixMilli() {
			w.fail("the status promises undo since %v, but: %v", since.Sub(w.began), err)
		}
		return err
	}
	restored := -1
	if fields := state[counterKey]; fields != nil {
		restored = integer(fields[0])
	}
	// A write without a reply may take effect after later ones. A transaction of another workload
	// can keep a partition's last writes out.
	const slack = requestTime
	mayBeLate := restored >= 0 && l.writes[restored].acknowledged.IsZero()
	for number, write := range l.writes {
		tooNew := number == restored && write.sent.After(target.Add(2*time.Millisecond))
		missed := number > restored && !write.acknowledged.IsZero() && write.acknowledged.Before(target.Add(-slack))
		if tooNew || (missed && !mayBeLate) {
			w.fail("the state at %v has write %d, which write %d contradicts", target.Sub(w.began), restored, number)
		}
	}
	w.countEvent("retention: restores")
	return nil
}

func (l *retention) checkErasure() {
	w := l.w
	ctx, cancel := timeLimit(shortRetention + time.Minute)
	defer cancel()
	w.eventually(ctx, "the deletion", func() error {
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
		if found := fileWith(m.disk.mem, dataDir, secretValue); erased && found != "" && !m.disk.damaged {
			w.fail("after BGREWRITEAOF, node %d has a deleted value in %s", m.number, found)
		}
		w.countEvent("retention: disks searched")
	}
}

// fileWith returns a file at or below a path that contains a text, or "".
func fileWith(fs vfs.FS, name, text string) string {
	names, _ := fs.List(name) // a file has none
	for _, child := range names {
		if found := fileWith(fs, path.Join(name, child), text); found != "" {
			return found
		}
	}
	if content, _ := contentOf(fs, name); bytes.Contains(content, []byte(text)) { // a folder has no content
		return name
	}
	return ""
}
