//go:build unix && (integration || long)

package formats

import (
	"context"
	"testing"
	"time"
)

// The source in history.zip went through these steps, and its change log and archive contain them:
//
//	base values, standby.json   the standby followed up to here, and the archive's snapshot was taken
//	cases, chosen.json          the time that undo restores
//	later writes, source.json   the source was killed

// standbyKey holds a standby's position in the change log of its source.
const standbyKey = "vegadb:standby"

// chosenTime returns the time of chosen.json as an argument for undo.
func chosenTime(chosen *contents) string {
	return time.UnixMilli(chosen.EndMs).UTC().Format(time.RFC3339Nano)
}

func TestChangeLog_UndoRestoresTheChosenTime(t *testing.T) {
	forEachRelease(t, "history", func(f *fixture) {
		chosen, latest := f.recorded("chosen"), f.recorded("source")
		addr := f.start("source").Addr()
		latest.expect(f.T, addr)
		f.run(addr, "undo", "--to", chosenTime(chosen), "--exact")
		chosen.expect(f.T, addr)
	})
}

func TestArchive_RestoresTheChosenTime(t *testing.T) {
	forEachRelease(t, "history", func(f *fixture) {
		chosen := f.recorded("chosen")
		f.recorded("source")
		const noServer = "127.0.0.1:1"
		f.run(noServer, "undo", "--archive", f.path("archive"), "--to", chosenTime(chosen), "--into", f.path("backup"))
		chosen.expect(f.T, f.importFrom("backup").Addr())
	})
}

func TestArchive_RestoresTheLatestState(t *testing.T) {
	forEachRelease(t, "history", func(f *fixture) {
		f.recorded("source").expect(f.T, f.importFrom("archive").Addr())
	})
}

func TestStandby_ReplaysTheOldChangeLog(t *testing.T) {
	forEachRelease(t, "history", func(f *fixture) {
		want := f.recorded("source")
		source, standby := f.start("source").Addr(), f.start("standby").Addr()
		version := func() string { return format(dial(f.T, standby).Do("VEGA", "VERSION", "base:string")) }
		before := version()

		ctx, stop := context.WithCancel(f.Context())
		done := make(chan error)
		go func() { done <- f.client(ctx, standby, "follow", "vega://"+source) }()
		defer func() {
			stop()
			if err := <-done; f.Failed() {
				f.Log(err)
			}
		}()
		awaitStatus(f.T, standby, "the standby has caught up", standbyHas(want.EndMs))
		want.expectKeys(f.T, dial(f.T, standby), standbyKey)
		if after := version(); after != before {
			f.Errorf("an unchanged key has version %s instead of %s, so the standby was copied again", after, before)
		}
	})
}
