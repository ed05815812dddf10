package node

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A backup is the state of all partitions at one moment. A single node locks all partitions for an instant,
// and takes their images. A cluster commits a barrier: a batch that locks all partitions and writes nothing
// (package txn). Each leader takes its image when it applies the barrier's Finish. A client then reads one
// file for each partition, by the backup's token.

// backupMemory limits the size of a partition's backup on a node without a disk. The file is created in
// memory and needs twice its size.
const backupMemory = 128 << 20

// Errors of backups.
var (
	ErrBackupMemory = wire.NewError(wire.Unsupported,
		"this in-memory node cannot copy such a large partition: use vega-client dump")
)

// backups has the open backups of a node.
type backups struct {
	open      openBackups
	files     *snapshotFiles
	clusterID ring.NodeID
	ctx       context.Context // ends when the node closes
	writing   longlock.Mutex  // held while a file is written before a client has asked for it
	inMemory  filesInMemory
	adding    sync.Mutex // held while a barrier's image is added; taken after Partition.mu
}

// BeginBackup fixes the moment of a backup of all partitions, and returns its token and their number. The backup
// includes every write that was acknowledged before the call. Read each partition with ReadBackup at its
// leader, then call EndBackup there. replaced is the token of a backup that the client has given up, or 0.
//
// In a cluster, this node must be the coordinator. Errors: those of the coordinator, ErrBackupBusy.
func (n *Node) BeginBackup(ctx context.Context, replaced uint64) (token uint64, partitions int, err error) {
	if !n.Ready() {
		return 0, 0, nodeapi.ErrClosed
	}
	n.backups.open.End(replaced)
	if n.Clustered() {
		return n.beginBarrier(ctx)
	}
	return n.backups.begin(n.BackupViews)
}

// begin opens a backup of the views that capture returns.
func (b *backups) begin(capture func() ([]*partition.BackupView, error)) (token uint64, partitions int, err error) {
	if token, err = b.newToken(); err != nil {
		return 0, 0, err
	}
	if err := b.reserve(); err != nil {
		return 0, 0, err
	}
	parts := new(backupParts)
	views, err := capture()
	for _, view := range views {
		parts.add(b.newPart(view))
	}
	if err := b.open.Add(&openBackup{Token: token, Files: parts}, err, b.files.opts.Clock()); err != nil {
		return 0, 0, err
	}
	for _, view := range views {
		if part := parts.get(view.Partition); part != nil {
			b.writeSoon(part)
		}
	}
	return token, len(views), nil
}

func (b *backups) reserve() error { return b.open.Reserve(maxBackups, b.files.opts.Clock()) }

// barrierToken returns the token of the backup that a barrier begins. Other tokens have the highest bit set.
func barrierToken(id txn.ID) uint64 {
	const counterBits = 40
	return (id.Epoch<<counterBits ^ id.Counter) &^ (1 << 63)
}

// atBarrier takes the image of a partition whose leader has just applied the Finish of a barrier. p.mu is held.
// Without an image, the client gets ErrBackupGone, and begins again.
func (b *backups) atBarrier(id txn.ID, view *partition.BackupView) {
	part := b.newPart(view)
	b.adding.Lock()
	defer b.adding.Unlock()
	token, now := barrierToken(id), b.files.opts.Clock()
	backup := b.open.Acquire(token)
	if backup == nil && b.reserve() == nil &&
		b.open.Add(&openBackup{Token: token, Files: new(backupParts)}, nil, now) == nil {
		backup = b.open.Acquire(token)
	}
	if backup == nil {
		part.close()
		return
	}
	defer b.open.Release(backup, now)
	backup.parts().add(part)
	b.writeSoon(part)
}

func (b *backups) newToken() (uint64, error) {
	var random [8]byte
	if _, err := io.ReadFull(b.files.opts.Rand, random[:]); err != nil {
		return 0, fmt.Errorf("create the token of a backup: %w", err)
	}
	return le.Uint64(random[:]) | 1<<63, nil
}

// ReadBackup reads bytes from offset off of a partition's file into buf. It waits until the file is written,
// and limits the speed like snapshots do. It returns fewer bytes than requested only at the end of the file.
//
// Errors: those of KeepBackup and of the disk, ErrBackupBusy, ErrBackupMemory.
func (n *Node) ReadBackup(
	ctx context.Context, token uint64, partition int, off int64, buf []byte,
) (info nodeapi.BackupInfo, read int, err error) {
	b := &n.backups
	err = n.useBackup(ctx, token, partition, func(part *backupPart) error {
		if err := b.awaitFile(ctx, part); err != nil {
			return err
		}
		buf = buf[:min(int64(len(buf)), max(part.info.Size-off, 0))]
		if err := b.files.pacer.Wait(ctx, len(buf)); err != nil {
			return err
		}
		info = part.info
		info.Token = token
		read, err = part.readAt(buf, off)
		return err
	})
	return info, read, err
}

// KeepBackup keeps a backup open for another minute. The error is ErrBackupGone if this node leads the
// partition and does not have its image, or one of BeginRead.
func (n *Node) KeepBackup(ctx context.Context, token uint64, partition int) error {
	return n.useBackup(ctx, token, partition, func(*backupPart) error { return nil })
}

func (n *Node) useBackup(ctx context.Context, token uint64, partition int, use func(*backupPart) error) error {
	b := &n.backups
	try := func() (found bool, err error) {
		backup := b.open.Acquire(token)
		if backup == nil {
			return false, nil
		}
		defer func() { b.open.Release(backup, b.files.opts.Clock()) }()
		part := backup.parts().get(partition)
		if part == nil {
			return false, nil
		}
		return true, use(part)
	}
	if found, err := try(); found {
		return err
	}
	// A barrier is acknowledged before its Finish is applied.
	p := n.partitions[partition]
	if err := n.AwaitAcknowledged(ctx, p); err != nil {
		return err
	}
	if found, err := try(); found {
		return err
	}
	return ErrBackupGone
}

// EndBackup closes the file of a partition, and the backup with its last file. An unknown token is no error.
func (n *Node) EndBackup(token uint64, partition int) {
	b := &n.backups
	backup := b.open.Acquire(token)
	if backup == nil {
		return
	}
	defer b.open.Release(backup, b.files.opts.Clock())
	backup.parts().remove(partition)
	b.adding.Lock()
	defer b.adding.Unlock()
	if backup.parts().empty() {
		b.open.End(token)
	}
}

// OpenBackups returns the number of open backups.
func (n *Node) OpenBackups() int { return n.backups.open.Len() }
