package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file downloads one partition's snapshot for a backup. The partition's leader holds the
// snapshot under a token that identifies the backup. The client requests it piece by piece, sending
// the token and a byte offset each time. A request without flags reads a piece, and a request with
// wire.BackupEnd tells the leader to release the snapshot.

const (
	// beginTimeout limits the request for the first piece, during which the node writes the
	// partition's snapshot to disk.
	beginTimeout = 30 * time.Minute
	// pieceTimeout limits the request for each later piece, which may be delayed by the node's rate
	// limit.
	pieceTimeout = time.Minute
	// maxAttempts limits how many times a backup is started when leader changes keep invalidating
	// its snapshots.
	maxAttempts = 10
)

// retryBackoff bounds the delay between retries of a request. It must not be modified.
var retryBackoff = backoff.Bounds{First: 50 * time.Millisecond, Last: 2 * time.Second}

// errSnapshotGone means that the node no longer holds the snapshot that it took for this backup,
// because leadership has moved or the node has restarted.
var errSnapshotGone = errors.New("the node no longer holds the backup's snapshot")

// receive downloads, stores and verifies the file for one partition.
func (t *taker) receive(ctx context.Context, partition int) (*File, error) {
	r := t.newDownload(partition)
	taken := t.timestamp()
	err := t.dir.Put(fileName(partition), func(out io.Writer) error {
		return r.run(ctx, out)
	})
	if err != nil {
		t.addProgress(-r.off)
		return nil, err
	}
	f := r.file(taken)
	// Verify the file by reading it back from storage.
	if err := checkSnapshot(t.dir, t.m, f); err != nil {
		t.addProgress(-r.off)
		return nil, errors.Join(err, t.dir.Remove(f.Name))
	}
	return f, nil
}

// A download tracks the transfer of one partition's file, which the leader sends in pieces.
type download struct {
	t         *taker
	partition int
	sum       hash.Hash
	off       int64
	// piece is the most recent piece. All pieces must agree on the token, size, index and entry
	// count.
	piece wire.BackupPiece
}

// newDownload returns a download positioned at the start of the partition's file. The manifest's
// token identifies the snapshot to read (see moment.go).
func (t *taker) newDownload(partition int) *download {
	return &download{t: t, partition: partition, sum: sha256.New(), piece: wire.BackupPiece{Token: t.m.Token}}
}

// run copies the whole file to out.
func (r *download) run(ctx context.Context, out io.Writer) error {
	for {
		piece, err := r.request(ctx, 0)
		if err != nil {
			return err
		}
		switch {
		// The first piece has no predecessor to compare with.
		case r.off == 0:
		case piece.Token != r.piece.Token || piece.Size != r.piece.Size ||
			piece.Index != r.piece.Index || piece.Entries != r.piece.Entries:
			return errors.New("the node's snapshot changed during the transfer")
		case len(piece.Data) == 0:
			return fmt.Errorf("the node stopped after %d of %d bytes", r.off, piece.Size)
		}
		if uint64(r.off)+uint64(len(piece.Data)) > piece.Size || piece.Size == 0 {
			return fmt.Errorf("the node sent %d bytes, but the file size is %d",
				uint64(r.off)+uint64(len(piece.Data)), piece.Size)
		}
		r.piece = piece
		if _, err := out.Write(piece.Data); err != nil {
			return err
		}
		r.sum.Write(piece.Data)
		r.off += int64(len(piece.Data))
		r.t.addProgress(int64(len(piece.Data)))
		if uint64(r.off) == piece.Size {
			_, _ = r.request(ctx, wire.BackupEnd) // best effort; the snapshot would expire anyway
			return nil
		}
	}
}

// request sends a backup request with the given flags. It retries after temporary errors, such as a
// failed leader or a busy node, for up to Options.RetryTimeout.
func (r *download) request(ctx context.Context, flags uint8) (wire.BackupPiece, error) {
	body := wire.BackupBody{Partition: uint32(r.partition), Token: r.piece.Token, Offset: uint64(r.off)}
	if flags&wire.BackupEnd != 0 {
		body.Offset = 0
	}
	timeout := pieceTimeout
	if r.off == 0 && flags == 0 {
		timeout = beginTimeout
	}
	req := wire.Request{Op: wire.OpBackup, OpFlags: flags, Body: body.Append(nil)}
	var pause backoff.Pause
	begun := r.t.o.Now()
	for {
		piece, retryable, err := r.requestOnce(ctx, timeout, &req)
		// BackupEnd is never retried, because the snapshot expires even without it.
		mayRetry := err != nil && retryable && flags&wire.BackupEnd == 0
		if !mayRetry || r.t.o.Now().Sub(begun) > r.t.o.RetryTimeout || ctx.Err() != nil {
			return piece, err
		}
		if !pause.Sleep(ctx, retryBackoff) {
			return piece, context.Cause(ctx)
		}
	}
}

// requestOnce sends req without retrying. On failure, retryable reports whether a retry might
// succeed.
func (r *download) requestOnce(
	ctx context.Context, timeout time.Duration, req *wire.Request,
) (piece wire.BackupPiece, retryable bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var reply wire.Response
	if err := nodeclient.Of(r.t.db).Forward(ctx, r.partition, req, &reply); err != nil {
		var clientErr *client.Error
		retryable := errors.As(err, &clientErr) && wire.Status(clientErr.Status).Retry() != wire.RetryNone &&
			!errors.Is(err, client.ErrClusterReplaced)
		return piece, retryable, err
	}
	switch {
	case reply.Status == wire.OK:
		return piece, false, piece.Decode(reply.Body)
	case reply.Status == wire.NotFound:
		return piece, false, errSnapshotGone
	}
	return piece, reply.Status.Retry() != wire.RetryNone && reply.Status != wire.Internal,
		&client.Error{Op: wire.OpBackup.Name(), Status: client.Status(reply.Status), Message: string(reply.Body)}
}
