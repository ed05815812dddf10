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

// This file keeps a backup consistent across partitions. When a backup starts, the cluster picks a
// single point in time, the moment (see wire.BackupAll), and each partition leader holds a snapshot
// of that moment under a shared token. If a leader loses its snapshot, or the object store loses an
// upload, the backup picks a new moment and downloads all files again.

const (
	// keepAliveInterval is the interval between keepalive requests for the snapshots that have not
	// been downloaded yet. A node releases its snapshot after a minute without any request.
	keepAliveInterval = 15 * time.Second
	// releaseTimeout limits the time spent releasing the snapshots of an abandoned moment.
	releaseTimeout = 2 * time.Second
)

// atOneMoment calls receive, starting over with a new moment if necessary, until all files have
// been downloaded from the same moment. If the manifest already has a token, the first attempt
// resumes that moment.
func (t *taker) atOneMoment(ctx context.Context, receive func(context.Context) error) (err error) {
	for attempt := range maxAttempts {
		if t.m.Token == 0 || attempt > 0 {
			if err := t.beginMoment(ctx); err != nil {
				return err
			}
		}
		err = t.withKeepAlive(ctx, receive)
		if err == nil {
			t.m.setPosition()
		}
		if !errors.Is(err, errSnapshotGone) && !errors.Is(err, ErrUploadLost) {
			return err
		}
		t.release(ctx)
	}
	return fmt.Errorf("failed after %d attempts: %w", maxAttempts, err)
}

// beginMoment asks the cluster to snapshot all partitions at a new moment, and removes any files of
// the previous moment from the manifest.
func (t *taker) beginMoment(ctx context.Context) error {
	piece, err := t.newDownload(0).request(ctx, wire.BackupAll)
	if err != nil {
		return err
	}
	// In the reply to BackupAll, Size holds the number of partitions and Index holds the version
	// offset.
	if piece.Size < 1 || piece.Size > maxPartitions {
		return fmt.Errorf("the node started a backup with an invalid number of partitions: %d", piece.Size)
	}
	t.m.Token, t.m.Moment = piece.Token, t.timestamp()
	t.m.VersionOffset = wire.VersionOffset(piece.Index)
	t.m.Partitions = int(piece.Size)
	t.m.Files = nil
	t.progress = Progress{Of: t.m.Partitions}
	// Stream and Scan have no folder, and therefore no partial manifest to update.
	if t.dir == nil {
		return nil
	}
	// Save the new manifest before any file from the previous moment is overwritten.
	return t.m.write(t.dir, partialName)
}

// withKeepAlive calls receive. While it runs, a background goroutine sends keepalives for the
// snapshots that have not been downloaded yet.
func (t *taker) withKeepAlive(ctx context.Context, receive func(context.Context) error) error {
	keepCtx, cancel := context.WithCancel(ctx)
	var keepAlive sync.WaitGroup
	defer keepAlive.Wait()
	defer cancel()
	keepAlive.Go(func() {
		for timeutil.Sleep(keepCtx, keepAliveInterval) {
			t.notifyMissing(keepCtx, wire.BackupKeep)
		}
	})
	return receive(ctx)
}

// release tells the nodes to discard the snapshots that have not been downloaded.
func (t *taker) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	t.notifyMissing(ctx, wire.BackupEnd)
}

// notifyMissing sends a request with the given flags for each partition that has not been
// downloaded yet. It ignores errors, because the partition's download will run into the same
// problem and report it.
func (t *taker) notifyMissing(ctx context.Context, flags uint8) {
	for _, partition := range t.missing() {
		if t.m.Token == 0 || ctx.Err() != nil {
			return
		}
		body := wire.BackupBody{Partition: uint32(partition), Token: t.m.Token}
		req := wire.Request{Op: wire.OpBackup, OpFlags: flags, Body: body.Append(nil)}
		_, _, _ = t.newDownload(partition).requestOnce(ctx, releaseTimeout, &req)
	}
}

// missing returns the partitions that do not have a file in the manifest yet.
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
