package backup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// All files of a backup show one moment, which the cluster fixes at the start (wire.BackupAll). The leaders keep
// their snapshots under one token. If one of them loses its snapshot, or the store loses an upload, all files are
// received again, of a new moment.

const (
	// keepEvery is how often the nodes are asked to keep the snapshots that are not received yet. A node closes a
	// backup after a minute without a request.
	keepEvery = 15 * time.Second
	// releaseWithin limits the time for closing the snapshots of a moment that is given up.
	releaseWithin = 2 * time.Second
)

// atOneMoment calls receive until it has got all files of one moment. It continues with the moment of the
// manifest, if that has one.
func (t *taker) atOneMoment(ctx context.Context, receive func(context.Context) error) (err error) {
	for attempt := range startsMost {
		if t.m.Token == 0 || attempt > 0 {
			if err := t.fixMoment(ctx); err != nil {
				return err
			}
		}
		err = t.keepingSnapshots(ctx, receive)
		if err == nil {
			t.m.setPosition()
		}
		if !errors.Is(err, errGone) && !errors.Is(err, ErrUploadLost) {
			return err
		}
		t.release(ctx)
	}
	return fmt.Errorf("failed after %d attempts: %w", startsMost, err)
}

// fixMoment begins a backup of all partitions, and forgets the files of an earlier moment.
func (t *taker) fixMoment(ctx context.Context) error {
	piece, err := t.newReception(0).ask(ctx, wire.BackupAll)
	if err != nil {
		return err
	}
	if piece.Size < 1 || piece.Size > maxPartitions {
		return fmt.Errorf("the node has begun a backup of %d partitions", piece.Size)
	}
	t.m.Token, t.m.Moment = piece.Token, t.timestamp()
	t.m.VersionOffset = wire.VersionOffset(piece.Index)
	t.m.Partitions = int(piece.Size)
	t.m.Files = nil
	t.progress = Progress{Of: t.m.Partitions}
	if t.dir == nil {
		return nil
	}
	return t.m.write(t.dir, partialName) // before a file of the old moment is replaced
}

// keepingSnapshots calls receive, and keeps the snapshots of the missing partitions open meanwhile.
func (t *taker) keepingSnapshots(ctx context.Context, receive func(context.Context) error) error {
	keep, cancel := context.WithCancel(ctx)
	var keepAlive sync.WaitGroup
	defer keepAlive.Wait()
	defer cancel()
	keepAlive.Go(func() {
		for timeutil.Sleep(keep, keepEvery) {
			t.askMissing(keep, wire.BackupKeep)
		}
	})
	return receive(ctx)
}

// release closes the snapshots of the missing partitions.
func (t *taker) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWithin)
	defer cancel()
	t.askMissing(ctx, wire.BackupEnd)
}

// askMissing sends one request for each partition of the moment that has no file yet. It ignores errors: the
// reception of the partition meets them, too.
func (t *taker) askMissing(ctx context.Context, flags uint8) {
	for _, partition := range t.missing() {
		if t.m.Token == 0 || ctx.Err() != nil {
			return
		}
		body := wire.BackupBody{Partition: uint32(partition), Token: t.m.Token}
		req := wire.Request{Op: wire.OpBackup, OpFlags: flags, Body: body.Append(nil)}
		_, _, _ = t.newReception(partition).askOnce(ctx, releaseWithin, &req)
	}
}

// missing returns the partitions without a file.
func (t *taker) missing() (partitions []int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.m.Partitions {
		if _, found := t.m.find(p); !found {
			partitions = append(partitions, p)
		}
	}
	return partitions
}
