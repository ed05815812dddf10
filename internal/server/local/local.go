package local

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Node is the part of *node.Node that this package uses. Tests replace some of its methods.
type Node interface {
	nodeapi.State
	nodeapi.Log
	Limiter() *memory.Limiter
	Partitions() []*partition.Partition
	Leads(p *partition.Partition) bool
	Holds(p *partition.Partition) bool
	Stats() stats.Facts
	Admin(ctx context.Context, request []byte) ([]byte, error)
	NoteFlush(command, user, client string)
	Snapshot(ctx context.Context) error
	StartSnapshot() (<-chan error, error)
	StartErase() (<-chan error, error)
	CancelSnapshot() bool
	Unsaved() (entries uint64)
	SnapshotStatus() stats.Snapshot
	BeginBackup(ctx context.Context, replaced uint64) (token uint64, partitions int, err error)
	ReadBackup(ctx context.Context, token uint64, partition int, off int64, buf []byte) (nodeapi.BackupInfo, int, error)
	KeepBackup(ctx context.Context, token uint64, partition int) error
	EndBackup(token uint64, partition int)
}

// New returns the interfaces of a node.
func New(n Node) nodeapi.Local {
	limiter := n.Limiter()
	return nodeapi.Local{
		State: n, Log: n,
		Memory:     limits{limiter, limiter.Evictor, limiter.Clients},
		Partitions: &partitions{n, n.Partitions()},
		Admin:      admin{n},
		Snapshots:  snapshots{n},
		Backups:    backups{n},
	}
}

type limits struct {
	*memory.Limiter
	*memory.Evictor
	*memory.ClientBudget
}

type partitions struct {
	node Node
	all  []*partition.Partition
}

func (p *partitions) MaxPartitions() int            { return len(p.all) }
func (p *partitions) Leads(partition int) bool      { return p.node.Leads(p.all[partition]) }
func (p *partitions) HasReplica(partition int) bool { return p.node.Holds(p.all[partition]) }

func (p *partitions) LogPosition(partition int, version uint64) uint64 {
	return p.all[partition].Found(version)
}

func (p *partitions) Latest() (pos uint64) {
	for _, partition := range p.all {
		pos = max(pos, partition.Latest())
	}
	return pos
}

type admin struct{ node Node }

func (a admin) NoteFlush(command, user, client string) { a.node.NoteFlush(command, user, client) }

func (a admin) Execute(ctx context.Context, request []byte) ([]byte, error) {
	reply, err := a.node.Admin(ctx, request)
	return reply, withStatus(err)
}

func (a admin) Stats() stats.Facts { return a.node.Stats() }

type snapshots struct{ node Node }

func (s snapshots) Unsaved() (entries uint64) {
	if !s.node.Ready() {
		return 0
	}
	return s.node.Unsaved()
}

func (s snapshots) Write(ctx context.Context) error { return withStatus(s.node.Snapshot(ctx)) }
func (s snapshots) Cancel() bool                    { return s.node.CancelSnapshot() }
func (s snapshots) Status() stats.Snapshot          { return s.node.SnapshotStatus() }

func (s snapshots) Erase() error {
	_, err := s.node.StartErase()
	return withStatus(err)
}

func (s snapshots) Start() (wait func(context.Context) error, err error) {
	done, err := s.node.StartSnapshot()
	if err != nil {
		return nil, withStatus(err)
	}
	return func(ctx context.Context) error {
		select {
		case err := <-done:
			return withStatus(err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}, nil
}

type backups struct{ node Node }

func (b backups) End(token uint64, partition int) { b.node.EndBackup(token, partition) }

func (b backups) Keep(ctx context.Context, token uint64, partition int) error {
	return withStatus(b.node.KeepBackup(ctx, token, partition))
}

func (b backups) BeginAll(ctx context.Context, replaced uint64) (token uint64, partitions int, err error) {
	token, partitions, err = b.node.BeginBackup(ctx, replaced)
	return token, partitions, withStatus(err)
}

func (b backups) Read(
	ctx context.Context, token uint64, partition int, off int64, buf []byte,
) (nodeapi.BackupInfo, int, error) {
	info, n, err := b.node.ReadBackup(ctx, token, partition, off, buf)
	return info, n, withStatus(err)
}

// withStatus returns an error that matches err, and also the *wire.Error that a client gets for it.
func withStatus(err error) error {
	status, text, ok := partition.StatusOf(err)
	if !ok {
		return err
	}
	return &statusError{err, wire.NewError(status, text)}
}

type statusError struct {
	cause  error
	status *wire.Error
}

func (e *statusError) Error() string   { return e.cause.Error() }
func (e *statusError) Unwrap() []error { return []error{e.cause, e.status} }
