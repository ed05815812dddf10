package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file opens snapshots that are to be sent off the node, whether to another replica, a backup
// or the archive. An existing file is used if it is recent enough. Otherwise the Store writes a
// temporary file, which is deleted when it is closed.

// pathOf returns the path of a group's snapshot at the given index.
func (s *Store) pathOf(group uint32, index uint64) string {
	return filepath.Join(s.path, snapshot.FileName(group, index))
}

// open opens an existing snapshot. Only the Meta and Bytes fields of the returned Info are set.
func (s *Store) open(path string) (io.ReadCloser, snapshot.Info, error) {
	file, size, m, err := snapshot.OpenForSend(s.FS, path)
	return file, snapshot.Info{Meta: m, Bytes: size}, err
}

// openForReplica opens a snapshot of the group whose index is at least first, so that the receiver
// can continue from a log that begins at that index.
func (s *Store) openForReplica(ctx context.Context, group uint32, first uint64) (io.ReadCloser, snapshot.Info, error) {
	infos, err := snapshot.ListGroup(s.FS, s.path, group)
	if err != nil {
		return nil, snapshot.Info{}, err
	}
	for i := range infos { // newest first
		if infos[i].Err == nil && infos[i].Index >= first {
			return s.open(infos[i].Path)
		}
	}
	// No existing file is recent enough. The snapshot of the meta group (group 0) is small, so
	// write a regular one. For a partition, write a temporary one.
	if group == 0 {
		if err := s.WriteMeta(ctx); err != nil {
			return nil, snapshot.Info{}, err
		}
		return s.open(s.pathOf(0, s.Newest(0)))
	}
	writing := &s.groups[group].writing
	writing.Lock()
	defer writing.Unlock()
	p := s.Partitions.OfGroup(group)
	// Passing NoSnapshot captures the partition even if it has not changed since its newest
	// snapshot.
	m, view := s.capture(p, partition.NoSnapshot)
	if view == nil {
		return nil, snapshot.Info{}, fmt.Errorf("partition %d is being replaced or split on this node", p.Number)
	}
	defer view.Close()
	view.AllowCancel()
	return s.writeTemporary(ctx, m, view)
}

// writeTemporary writes a snapshot to a temporary file and opens it for reading.
func (s *Store) writeTemporary(
	ctx context.Context, m snapshot.Meta, entries snapshot.Source,
) (io.ReadCloser, snapshot.Info, error) {
	s.freeSpaceFor(s.Partitions.OfGroup(m.Group))
	defer s.beginWriting()()
	return snapshot.WriteForSend(ctx, s.FS, s.path, m, entries, s.viewOptions())
}

// OpenForBackup opens a snapshot of a partition at m.Index. If there is no such file, it writes a
// temporary one from entries, which must supply the partition's state at that index.
func (s *Store) OpenForBackup(
	ctx context.Context, m snapshot.Meta, entries snapshot.Source,
) (io.ReadCloser, snapshot.Info, error) {
	if newest := s.Newest(m.Group); newest != 0 && newest == m.Index {
		if file, info, err := s.open(s.pathOf(m.Group, newest)); err == nil { // may have just been pruned
			return file, info, nil
		}
	}
	if err := s.log.Sync(ctx); err != nil { // a power failure must not undo a write that is in a backup
		return nil, snapshot.Info{}, err
	}
	return s.writeTemporary(ctx, m, entries)
}

// VerifyNewest verifies the entire file of p's newest snapshot and returns its description. If that
// snapshot's index is below atLeast, it writes a new snapshot first.
func (s *Store) VerifyNewest(ctx context.Context, p *partition.Partition, atLeast uint64) (snapshot.Info, error) {
	group := partition.GroupID(p.Number)
	if s.Newest(group) < atLeast {
		if _, err := s.Write(ctx, p); err != nil {
			return snapshot.Info{}, err
		}
	}
	index := s.Newest(group)
	if index < atLeast {
		return snapshot.Info{}, errors.New("the replica is being split or replaced")
	}
	return snapshot.Verify(s.FS, s.pathOf(group, index))
}
