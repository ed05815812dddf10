package backups

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Disk writes backup files on a node that has a data directory. *snapshots.Store implements it.
type Disk interface {
	// OpenForBackup returns an open snapshot file that contains the given entries. The file must
	// also implement io.ReaderAt.
	OpenForBackup(ctx context.Context, m snapshot.Meta, entries snapshot.Source) (io.ReadCloser, snapshot.Info, error)
	// NewSpill returns a temporary file to which a view can spill the old values that it retains.
	NewSpill(m snapshot.Meta) store.Spill
}

// ManagerOptions configure a Manager.
type ManagerOptions struct {
	Partitions *partition.Set
	// Barrier commits a barrier in a cluster: a transaction that locks all partitions and writes
	// nothing, which fixes the backup's point in time. It returns the transaction's ID and the
	// number of partitions that it covers.
	Barrier func(context.Context) (id txn.ID, partitions int, err error)

	Disk  Disk            // if nil, files are kept in memory
	Pacer *snapshot.Pacer // limits the read rate; nil means no limit

	// Cluster and Founding are the cluster's ID and its initial number of partitions. They are
	// stored in the header of each file.
	Cluster  ring.NodeID
	Founding int

	Rand  io.Reader // source of backup tokens
	Clock func() time.Time
}

// Manager tracks the open backups of a node. It implements nodeapi.Backups. Its methods are safe
// for concurrent use.
//
// BeginAll opens a copy-on-write view of every partition at a single point in time, and returns a
// token that identifies the backup. The client then downloads one snapshot file per partition with
// Read, and releases each file with End.
//
// A standalone node opens all views itself. In a cluster, BeginAll commits a barrier instead, a
// two-phase transaction that writes nothing. Its first phase locks every partition. Its second
// phase appends a Finish entry to each partition's log, and each leader opens its view when it
// applies that entry (see AtBarrier). Every other transaction is therefore in either all views or
// none.
type Manager struct {
	ManagerOptions
	open     openBackups
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	writing  longlock.Mutex // serializes background file writes
	inMemory filesInMemory
	// adding is held while AtBarrier adds a view, so that End cannot close the same backup
	// concurrently.
	adding sync.Mutex
}

// NewManager returns a Manager with no open backups. The caller must arrange for the partitions to
// call its AtBarrier method.
func NewManager(o ManagerOptions) *Manager {
	m := &Manager{ManagerOptions: o}
	m.open.byToken = map[uint64]*openBackup{}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Close closes all backups and rejects new ones.
func (m *Manager) Close() {
	m.cancel()
	m.open.Close()
}

// Expire closes the backups that have not been read for a minute. On a node without a disk, views
// stay open until the client reads them, so Expire closes idle backups immediately if their views
// are making writes wait for memory.
func (m *Manager) Expire(now time.Time) {
	timeout := backupTimeout
	if m.Disk == nil && m.Partitions.Memory.ViewLevel() >= footprint.Short {
		timeout = 0
	}
	m.open.closeIdle(now, timeout)
}

// BeginAll starts a backup of all partitions, and returns its token and the number of partitions.
// The backup includes every write that was acknowledged before the call. The client should Read
// each partition on its leader and then call End on the same node. replaced is the token of a
// backup that the client has abandoned, which BeginAll closes, or 0.
//
// In a cluster, this node must be the transaction coordinator, and BeginAll returns any error from
// the coordinator. It returns nodeapi.ErrBackupBusy if too many backups are open.
func (m *Manager) BeginAll(ctx context.Context, replaced uint64) (token uint64, partitions int, err error) {
	if !m.Partitions.Ready() {
		return 0, 0, nodeapi.ErrClosed
	}
	m.open.End(replaced)
	if m.Partitions.Clustered() {
		id, partitions, err := m.Barrier(ctx)
		return barrierToken(id), partitions, partition.WithStatus(err)
	}
	if err := binary.Read(m.Rand, binary.LittleEndian, &token); err != nil {
		return 0, 0, fmt.Errorf("generate a backup token: %w", err)
	}
	// The top bit is never set in a token that barrierToken returns, so the two kinds cannot
	// collide.
	token |= 1 << 63
	err = m.open.Fill(token, m.Clock(), func(backup *openBackup) {
		for _, view := range m.Partitions.BackupViews() {
			m.addPart(backup, view)
			partitions++
		}
	})
	return token, partitions, err
}

// barrierToken derives a backup's token from the ID of its barrier, so that all leaders compute the
// same token.
func barrierToken(id txn.ID) uint64 {
	const counterBits = 40
	// The counter occupies the low 40 bits and the epoch the bits above them. The top bit is
	// cleared, because it marks the random tokens of a standalone node.
	return (id.Epoch<<counterBits ^ id.Counter) &^ (1 << 63)
}

// AtBarrier adds a partition's view to the backup that barrier id started. It is called, with the
// partition's lock held, when the leader has just applied the barrier's Finish entry, the last step
// of the transaction. If too many backups are open, it discards the view. The client then receives
// nodeapi.ErrBackupGone and starts over.
func (m *Manager) AtBarrier(id txn.ID, view *partition.BackupView) {
	m.adding.Lock()
	defer m.adding.Unlock()
	if m.open.Fill(barrierToken(id), m.Clock(), func(backup *openBackup) { m.addPart(backup, view) }) != nil {
		view.Close()
	}
}

// Read reads from a partition's file into buf, starting at offset off. It waits until the file has
// been written, and is subject to the same rate limit as snapshots. It returns fewer bytes than
// requested only at the end of the file.
//
// In addition to the errors that Keep returns, Read can return a disk error, nodeapi.ErrBackupBusy
// or ErrTooLargeForMemory.
func (m *Manager) Read(
	ctx context.Context, token uint64, number int, off int64, buf []byte,
) (info nodeapi.BackupInfo, read int, err error) {
	err = m.withPart(ctx, token, number, func(part *backupPart) error {
		if err := m.awaitFile(ctx, part); err != nil {
			return err
		}
		// Shorten buf to the bytes that remain in the file. It is empty at or beyond the end.
		buf = buf[:min(int64(len(buf)), max(part.info.Size-off, 0))]
		if err := m.Pacer.Wait(ctx, len(buf)); err != nil {
			return err
		}
		info = part.info
		info.Token = token
		read, err = part.readAt(buf, off)
		return err
	})
	return info, read, err
}

// Keep keeps a backup open for another minute. If this node does not have the partition's view,
// Keep performs a linearizable read and returns its error, for example because another node is the
// leader. If that read succeeds and the view is still missing, Keep returns nodeapi.ErrBackupGone.
func (m *Manager) Keep(ctx context.Context, token uint64, number int) error {
	return m.withPart(ctx, token, number, func(*backupPart) error { return nil })
}

// withPart calls f with the part of a backup that belongs to the given partition number, and keeps
// the backup open during the call. It returns nodeapi.ErrBackupGone if there is no such part.
func (m *Manager) withPart(ctx context.Context, token uint64, number int, f func(*backupPart) error) error {
	try := func() (found bool, err error) {
		backup := m.open.Acquire(token)
		if backup == nil {
			return false, nil
		}
		defer func() { m.open.Release(backup, m.Clock()) }()
		part := backup.get(number)
		if part == nil {
			return false, nil
		}
		return true, partition.WithStatus(f(part))
	}
	if found, err := try(); found {
		return err
	}
	// A barrier is acknowledged before its Finish is applied, so the client's request can arrive
	// before the view exists. Wait for the partition to catch up and try again.
	if err := m.Partitions.Reader.AwaitAcknowledged(ctx, m.Partitions.Partitions()[number]); err != nil {
		return partition.WithStatus(err)
	}
	if found, err := try(); found {
		return err
	}
	return nodeapi.ErrBackupGone
}

// End closes a partition's file, and closes the backup if that was its last file. It ignores an
// unknown token.
func (m *Manager) End(token uint64, number int) {
	backup := m.open.Acquire(token)
	if backup == nil {
		return
	}
	defer m.open.Release(backup, m.Clock())
	backup.remove(number)
	m.adding.Lock()
	defer m.adding.Unlock()
	if backup.empty() {
		m.open.End(token)
	}
}
