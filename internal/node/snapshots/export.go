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

// This file opens snapshots that leave the node: for another replica, for a backup and for the archive. An existing
// file serves if it is recent enough. Otherwise the Store writes a temporary file, which is deleted when it is closed.

// pathOf returns the path of a group's snapshot at an index.
func (s *Store) pathOf(group uint32, index uint64) string {
	return filepath.Join(s.path, snapshot.FileName(group, index))
}

// open opens an existing snapshot. Of its Info, only Meta and Bytes are set.
func (s *Store) open(path string) (io.ReadCloser, snapshot.Info, error) {
	file, size, m, err := snapshot.OpenForSend(s.FS, path)
	return file, snapshot.Info{Meta: m, Bytes: size}, err
}

// openForReplica opens a snapshot of the group from which a log that begins at index first can continue.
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
	m, view := s.capture(p, partition.NoSnapshot)
	if view == nil {
		return nil, snapshot.Info{}, fmt.Errorf("partition %d is being replaced or split here", p.Number)
	}
	defer view.Close()
	view.AllowCancel()
	return s.writeTemporary(ctx, m, view)
}

func (s *Store) writeTemporary(
	ctx context.Context, m snapshot.Meta, entries snapshot.Source,
) (io.ReadCloser, snapshot.Info, error) {
	s.freeSpaceFor(s.Partitions.OfGroup(m.Group))
	return snapshot.WriteForSend(ctx, s.FS, s.path, m, entries, s.forView())
}

// OpenForBackup returns a file with the state of a partition at m.Index, which entries must have.
func (s *Store) OpenForBackup(
	ctx context.Context, m snapshot.Meta, entries snapshot.Source,
) (io.ReadCloser, snapshot.Info, error) {
	if newest := s.Newest(m.Group); newest != 0 && newest == m.Index {
		if file, info, err := s.open(s.pathOf(m.Group, newest)); err == nil { // or it was just pruned
			return file, info, nil
		}
	}
	if err := s.log.Sync(ctx); err != nil { // a power cut must not undo a write that a backup has
		return nil, snapshot.Info{}, err
	}
	return s.writeTemporary(ctx, m, entries)
}

// VerifyNewest checks the whole file of p's newest snapshot, and describes it. It first writes a snapshot if the
// newest one has an index below atLeast.
func (s *Store) VerifyNewest(ctx context.Context, p *partition.Partition, atLeast uint64) (snapshot.Info, error) {
	group := partition.GroupID(p.Number)
	if s.Newest(group) < atLeast {
		if _, err := s.Write(ctx, p); err != nil {
			return snapshot.Info{}, err
		}
	}
	index := s.Newest(group)
	if index < atLeast {
		return snapshot.Info{}, errors.New("its replica is being split or replaced")
	}
	return snapshot.Verify(s.FS, s.pathOf(group, index))
}
