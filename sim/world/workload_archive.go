//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
)

// archives is a workload that repeatedly restores from the archive, which is the cluster's
// continuous backup in an object store, while that store loses objects and denies access to a node.
//
// Each restore must contain all writes of the serial workload (the transaction workload) up to the
// time that the restore reports. A restore must succeed if verification finds no problems or if the
// cluster status says that the archive is usable. In the latter case, it must also be at least as
// recent as the status claims.
type archives struct {
	*user
	store  *vfs.Mem
	denied *machine  // the machine that the store denies access to, or nil
	lostAt time.Time // when the store last lost an object
	claims []claim
}

const (
	archiveDir = "/archive"
	// lossDetectionTime is the time within which the nodes must detect a lost object.
	lossDetectionTime = 10 * time.Second
)

// openStore returns the value of Config.ObjectStore for m.
func (l *archives) openStore(m *machine) func(context.Context, string) (backup.Folder, error) {
	disk := vfs.Inject(trackedFS{l.store, m.disk}, func(vfs.Op) error {
		time.Sleep(l.upTo(3 * time.Millisecond)) // give faults a chance to occur during an upload
		if l.denied == m {
			return syscall.EACCES
		}
		return nil
	})
	return func(context.Context, string) (backup.Folder, error) { return backup.Local(disk, archiveDir), nil }
}

func (l *archives) folder() backup.Folder { return backup.Local(l.store, archiveDir) }

func (l *archives) enable() error {
	return l.w.operator.set("archive", "s3://archive")
}

func (l *archives) run(ctx context.Context) {
	for l.enable() != nil && sleepAbout(ctx, l.rng, 200) {
	}
	for sleepAbout(ctx, l.rng, 500) {
		switch l.rng.IntN(12) {
		case 0:
			l.lose()
		case 1:
			l.denied = pick(l.rng, l.w.present())
			l.w.countEvent("archive: nodes denied access")
		case 2:
			l.denied = nil
		}
		l.sample()
	}
	l.denied = nil
}

// lose deletes a random object or directory from the store.
func (l *archives) lose() {
	name := archiveDir
	for l.rng.IntN(8) > 0 {
		names, _ := l.store.List(name) // listing an object returns no names
		if len(names) == 0 {
			break
		}
		name = path.Join(name, pick(l.rng, names))
	}
	l.w.log.Info("LOST " + name)
	l.remove(name)
	l.lostAt = time.Now()
	l.w.countEvent("archive: losses")
}

func (l *archives) remove(name string) {
	names, _ := l.store.List(name)
	for _, inside := range names {
		l.remove(path.Join(name, inside))
	}
	_ = l.store.Remove(name) // a node may have renamed it already
}

// usableUntil returns the time up to which the archive contains all writes, according to the
// cluster status. It returns an error if the status does not consider the archive usable.
func (l *archives) usableUntil() (time.Duration, error) {
	requestedAt := l.w.rec.Now()
	s, err := l.w.operator.status()
	if err != nil {
		return 0, err
	}
	if a := s.Archive; a == nil || !a.Complete || a.Problem+a.Error != "" {
		return 0, fmt.Errorf("the archive status is %+v", a)
	}
	return requestedAt - time.Duration(s.Archive.LagMs)*time.Millisecond, nil
}

// restore restores the latest state from the archive. verified is true if verification found no
// problems.
func (l *archives) restore() (c claim, verified bool, err error) {
	ctx := context.Background()
	r, err := archive.Open(ctx, l.folder(), "")
	if err != nil {
		return c, false, err
	}
	problems, err := r.Verify(ctx, nil)
	if err != nil {
		return c, false, err
	}
	past := undo.FromArchive(r)
	plan, err := past.Plan(ctx, undo.Latest())
	if err != nil {
		return c, false, err
	}
	moment, _ := plan.Complete()
	c.state, err = checker.Restored(ctx, past, undo.Latest())
	c.complete = max(moment.Sub(l.w.began), 0)
	c.at = l.w.rec.Now()
	return c, problems == nil, err
}

// sample restores the archive, and records the resulting state together with the time up to which
// it is claimed to be complete. The claims are verified later, by check.
func (l *archives) sample() {
	lossNoticed := time.Since(l.lostAt) > lossDetectionTime
	until, unusable := l.usableUntil()
	trusted := lossNoticed && unusable == nil
	c, verified, err := l.restore()
	if err != nil && trusted {
		// An unresponsive node can delay the status by several seconds, and a full disk may cause a
		// gap in the archive during that time. Consider the status wrong only if the restore fails
		// both before and after it was obtained.
		until, unusable = l.usableUntil()
		trusted = unusable == nil
		c, verified, err = l.restore()
	}
	mustSucceed := verified || trusted
	if (err != nil && mustSucceed) || errors.Is(err, archive.ErrFork) {
		l.w.fail("cannot restore the archive (verified: %t, usable according to the status: %t): %v",
			verified, trusted, err)
	}
	if trusted {
		c.complete = max(c.complete, until)
		l.w.countEvent("archive: restores that the status promised")
	}
	if err == nil {
		l.claims = append(l.claims, c)
		l.w.countEvent("archive: restores")
	}
}

// awaitUploads waits until the status reports that the archive contains all writes made so far.
func (l *archives) awaitUploads() bool {
	since := l.w.rec.Now() + time.Second // a slow clock makes the reported lag too small
	ctx, cancel := timeLimit(3 * lossDetectionTime)
	defer cancel()
	return l.w.eventually(ctx, "uploading the archive", func() error {
		until, err := l.usableUntil()
		if err == nil && until < since {
			err = errors.New("the archive is lagging")
		}
		return err
	})
}

func (l *archives) check(ctx context.Context) {
	w := l.w
	// Once the archive has caught up, delete part of it. The nodes must detect and repair the loss
	// before the final sample.
	w.eventually(ctx, "enabling the archive", l.enable)
	if l.awaitUploads() {
		l.lose()
		time.Sleep(lossDetectionTime + time.Millisecond)
	}
	if l.awaitUploads() {
		l.sample()
	}
	for _, c := range l.claims {
		if err := w.workloads.serial.txns.CheckPrefix(c.state, c.complete-w.clockError(), c.at); err != nil {
			w.fail("the archive as restored at %v should be complete up to %v: %v", c.at, c.complete, err)
		}
	}
}

// checkRewind checks that the archive has forked after all disks were rolled back (see rewind.go),
// and that the operator can select the cluster's new timeline. In that timeline, rewoundKey must
// have the value want.
func (l *archives) checkRewind(want int64) {
	w := l.w
	ctx, cancel := timeLimit(2 * lossDetectionTime)
	defer cancel()
	var timeline string
	forked := w.eventually(ctx, "detecting the archive's fork", func() error {
		s, err := w.operator.status()
		if err != nil {
			return err
		}
		if _, _, err := l.restore(); !errors.Is(err, archive.ErrFork) {
			return fmt.Errorf("a restore returned %v, want ErrFork", err)
		}
		_, named, _ := strings.Cut(s.Archive.Problem, "this cluster is on timeline ")
		_, err = fmt.Sscanf(named, "%8s", &timeline)
		return err
	})
	if !forked || archive.Choose(ctx, l.folder(), timeline) != nil || !l.awaitUploads() {
		w.fail("the archive's fork could not be resolved")
		return
	}
	if c, _, err := l.restore(); err != nil || fmt.Sprint(c.state[rewoundKey]) != array(fmt.Sprint(want)) {
		w.fail("the selected archive timeline has the value %v, want %d (error: %v)", c.state[rewoundKey], want, err)
	}
	w.countEvent("archive: forks")
}
