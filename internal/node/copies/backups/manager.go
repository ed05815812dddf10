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

// Disk writes the files of a node with a data directory. *snapshots.Store implements it.
type Disk interface {
	// OpenForBackup returns a snapshot file with these entries. The file also implements io.ReaderAt.
	OpenForBackup(ctx context.Context, m snapshot.Meta, entries snapshot.Source) (io.ReadCloser, snapshot.Info, error)
	// NewSpill returns the temporary file for a view.
	NewSpill(m snapshot.Meta) store.Spill
}

// ManagerOptions configure a Manager.
type ManagerOptions struct {
	Partitions *partition.Set
	// Barrier commits a barrier in a cluster, and returns the number of its partitions.
	Barrier func(context.Context) (id txn.ID, partitions int, err error)

	Disk  Disk            // nil: files are kept in memory
	Pacer *snapshot.Pacer // limits the speed of reads; nil: no limit

	// Each file names its cluster, and the cluster's initial number of partitions.
	Cluster  ring.NodeID
	Founding int

	Rand  io.Reader // for tokens
	Clock func() time.Time
}

// Manager has the open backups of a node. It implements nodeapi.Backups. Its methods are safe for concurrent use.
type Manager struct {
	ManagerOptions
	open     openBackups
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	writing  longlock.Mutex // held while a file is written before a client has asked for it
	inMemory filesInMemory
	adding   sync.Mutex // held while a barrier's view is added, so that End does not close that backup meanwhile
}

// NewManager returns a Manager without backups. The partitions must call its AtBarrier.
func NewManager(o ManagerOptions) *Manager {
	m := &Manager{ManagerOptions: o}
	m.open.byToken = map[uint64]*openBackup{}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Close closes all backups, and refuses new ones.
func (m *Manager) Close() {
	m.cancel()
	m.open.Close()
}

// Expire closes the backups that have not been read for a minute. Without a disk, views stay open until
// the client asks for them, so a backup is also closed if it makes writes wait for memory.
func (m *Manager) Expire(now time.Time) {
	timeout := backupTimeout
	if m.Disk == nil && m.Partitions.Memory.ViewLevel() >= footprint.Short {
		timeout = 0
	}
	m.open.closeIdle(now, timeout)
}

// BeginAll fixes the moment of a backup of all partitions, and returns its token and their number. The backup
// includes every write that was acknowledged before the call. Read each partition at its leader, then call End
// there. replaced is the token of a backup that the client has given up, or 0.
//
// In a cluster, this node must be the coordinator. Errors: those of the coordinator, nodeapi.ErrBackupBusy.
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
		return 0, 0, fmt.Errorf("create the token of a backup: %w", err)
	}
	token |= 1 << 63 // unlike the token of a barrier
	err = m.open.Fill(token, m.Clock(), func(backup *openBackup) {
		for _, view := range m.Partitions.BackupViews() {
			m.addPart(backup, view)
			partitions++
		}
	})
	return token, partitions, err
}

// barrierToken returns the token of the backup that a barrier starts. All leaders compute the same one.
func barrierToken(id txn.ID) uint64 {
	const counterBits = 40
	return (id.Epoch<<counterBits ^ id.Counter) &^ (1 << 63)
}

// AtBarrier takes the view of a partition whose leader has just applied the Finish of a barrier. It is called with
// the partition's lock held. If too many backups are open, it drops the view: the client then gets
// nodeapi.ErrBackupGone, and starts over.
func (m *Manager) AtBarrier(id txn.ID, view *partition.BackupView) {
	m.adding.Lock()
	defer m.adding.Unlock()
	if m.open.Fill(barrierToken(id), m.Clock(), func(backup *openBackup) { m.addPart(backup, view) }) != nil {
		view.Close()
	}
}

// Read reads bytes from offset off of a partition's file into buf. It waits until the file is written, and limits
// the speed like snapshots do. It returns fewer bytes than requested only at the end of the file.
//
// Errors: those of Keep and of the disk, nodeapi.ErrBackupBusy, ErrTooLargeForMemory.
func (m *Manager) Read(
	ctx context.Context, token uint64, number int, off int64, buf []byte,
) (info nodeapi.BackupInfo, read int, err error) {
	err = m.use(ctx, token, number, func(part *backupPart) error {
		if err := m.awaitFile(ctx, part); err != nil {
			return err
		}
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

// Keep keeps a backup open for another minute. The error is nodeapi.ErrBackupGone if this node leads the partition
// and does not have its view, or that of a linearizable read.
func (m *Manager) Keep(ctx context.Context, token uint64, number int) error {
	return m.use(ctx, token, number, func(*backupPart) error { return nil })
}

// use calls f with one partition of a backup, which stays open meanwhile.
func (m *Manager) use(ctx context.Context, token uint64, number int, f func(*backupPart) error) error {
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
	// A barrier is acknowledged before its Finish is applied, so the client may be here before the view.
	if err := m.Partitions.Reader.AwaitAcknowledged(ctx, m.Partitions.Partitions()[number]); err != nil {
		return partition.WithStatus(err)
	}
	if found, err := try(); found {
		return err
	}
	return nodeapi.ErrBackupGone
}

// End closes the file of a partition, and the backup with its last file. An unknown token is no error.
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
