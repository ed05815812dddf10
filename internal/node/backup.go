package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// backupMemory limits the size of a partition's backup on a node without a disk. The file is created in
// memory and needs twice its size.
const backupMemory = 128 << 20

// Errors of backups.
var (
	ErrBackupMemory = &wire.Error{
		Status: wire.Unsupported,
		Text:   "this in-memory node cannot copy such a large partition: use vega-client dump",
	}
)

// backups serves the files of backups. A client reads a file in parts, and then closes it.
type backups struct {
	open      openBackups
	files     *snapshotFiles
	clusterID string
	ctx       context.Context // ends when the node closes
	// awaitRead waits until a linearizable read may be executed.
	awaitRead func(context.Context, *Partition) error
}

// BeginBackup writes the present state of p to a file and opens the file. If p has not changed since its
// newest snapshot, it uses that snapshot. The file includes every write that was acknowledged before the
// call. Read it with ReadBackup, then call EndBackup.
//
// Errors: those of BeginRead and of the disk, ErrBackupBusy, ErrBackupMemory.
func (n *Node) BeginBackup(ctx context.Context, p *Partition) (nodeapi.BackupInfo, error) {
	if !n.Ready() {
		return nodeapi.BackupInfo{}, ErrClosed
	}
	return n.backups.begin(ctx, p)
}

func (b *backups) begin(ctx context.Context, p *Partition) (nodeapi.BackupInfo, error) {
	if err := b.awaitRead(ctx, p); err != nil {
		return nodeapi.BackupInfo{}, err
	}
	limit := maxBackups
	if b.files.dir == nil {
		limit = maxBackupsInMemory
	}
	clock := b.files.opts.Clock
	if err := b.open.Reserve(limit, clock()); err != nil {
		return nodeapi.BackupInfo{}, err
	}
	minIndex := p.State().Index
	img, err := b.create(ctx, p)
	if err == nil && !recentForBackup(img.Index, minIndex) {
		err = ErrNoLeader
	}
	if err == nil {
		img.Token, err = b.newToken()
	}
	if err := b.open.Add(img, err, clock()); err != nil {
		return nodeapi.BackupInfo{}, err
	}
	return img.BackupInfo, nil
}

// awaitRead waits until a linearizable read of p may be executed.
func (n *Node) awaitRead(ctx context.Context, p *Partition) error {
	signal := make(readSignal, 1)
	grant, err := n.BeginRead(p, wire.Linearizable, 0, signal)
	if err != nil || !grant.Wait {
		return err
	}
	select {
	case err := <-signal:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// readSignal is a ReadWaiter as a channel. Its capacity is 1.
type readSignal chan error

func (s readSignal) Done()            { s <- nil }
func (s readSignal) Failed(err error) { s <- err }

// create creates the file and opens it.
func (b *backups) create(ctx context.Context, p *Partition) (*backupImage, error) {
	f := b.files
	if f.dir == nil || p.State().Index == 0 { // no write yet, so there cannot be a snapshot
		return b.createInMemory(ctx, p)
	}
	// A newer snapshot may replace this one before it is open. Then try again.
	for attempt := 0; ; attempt++ {
		if staleForBackup(p.snapshotIndex.Load(), p.State().Index) {
			if _, err := f.writePartition(b.ctx, p); err != nil {
				return nil, fmt.Errorf("snapshot partition %d for a backup: %w", p.Number, err)
			}
		}
		newest := p.snapshotIndex.Load()
		if newest == 0 {
			return nil, ErrNoLeader // p is being replaced or split
		}
		path := filepath.Join(f.dir.SnapshotDir(), snapshot.FileName(groupID(p.Number), newest))
		img, err := openSnapshot(f.fs, path, p.Number)
		if err == nil || attempt == 3 || !errors.Is(err, os.ErrNotExist) {
			return img, err
		}
	}
}

func openSnapshot(fs vfs.FS, path string, partition int) (*backupImage, error) {
	f, size, meta, err := snapshot.OpenForSend(fs, path)
	if err != nil {
		return nil, err
	}
	return &backupImage{File: f.(backupFile), BackupInfo: nodeapi.BackupInfo{
		Partition: partition, Size: size, Index: meta.Index, Entries: meta.Entries,
	}}, nil
}

// createInMemory creates the file in memory.
func (b *backups) createInMemory(ctx context.Context, p *Partition) (*backupImage, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.ctx, cancel)() // when the node closes
	fs := vfs.NewMem()                       // freed together with the file
	fs.SetLimit(backupMemory)
	p.mu.Lock()
	if p.replacing {
		p.mu.Unlock()
		return nil, ErrNoLeader
	}
	state := p.group.State()
	img := p.Table.Image()
	p.mu.Unlock()
	defer img.Close()
	cluster, err := ring.ParseNodeID(b.clusterID)
	if err != nil {
		return nil, err
	}
	info, err := snapshot.Write(ctx, fs, "/", snapshot.Meta{
		Group: groupID(p.Number), Term: state.Term, Index: state.Index, Stamp: state.Stamp,
		Partitions: uint32(b.files.opts.Partitions), Cluster: cluster,
	}, img, snapshot.WriteOptions{Now: b.files.opts.Clock})
	if errors.Is(err, syscall.ENOSPC) {
		return nil, ErrBackupMemory
	}
	if err != nil {
		return nil, err
	}
	return openSnapshot(fs, info.Path, p.Number)
}

func (b *backups) newToken() (uint64, error) {
	for {
		var random [8]byte
		if _, err := io.ReadFull(b.files.opts.Rand, random[:]); err != nil {
			return 0, fmt.Errorf("create the token of a backup: %w", err)
		}
		if token := binary.LittleEndian.Uint64(random[:]); token != 0 {
			return token, nil
		}
	}
}

// ReadBackup reads bytes from offset off of an open backup into buf. It limits the speed like snapshots do.
// It returns fewer bytes than requested only at the end of the file.
func (n *Node) ReadBackup(ctx context.Context, token uint64, off int64, buf []byte) (nodeapi.BackupInfo, int, error) {
	return n.backups.read(ctx, token, off, buf)
}

func (b *backups) read(ctx context.Context, token uint64, off int64, buf []byte) (nodeapi.BackupInfo, int, error) {
	img := b.open.Acquire(token)
	if img == nil {
		return nodeapi.BackupInfo{}, 0, ErrBackupGone
	}
	defer func() { b.open.Release(img, b.files.opts.Clock()) }()
	buf = buf[:min(int64(len(buf)), max(img.Size-off, 0))]
	if err := b.files.pacer.Wait(ctx, len(buf)); err != nil {
		return nodeapi.BackupInfo{}, 0, err
	}
	read, err := img.File.ReadAt(buf, off)
	if read == len(buf) {
		err = nil // also at the end of the file
	}
	if err != nil {
		return nodeapi.BackupInfo{}, 0, fmt.Errorf("read the backup of partition %d at offset %d: %w",
			img.Partition, off, err)
	}
	return img.BackupInfo, read, nil
}

// EndBackup closes a backup. A token without a backup is not an error.
func (n *Node) EndBackup(token uint64) { n.backups.open.End(token) }

// OpenBackups returns the number of open backups.
func (n *Node) OpenBackups() int { return n.backups.open.Len() }
