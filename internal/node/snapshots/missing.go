package snapshots

import (
	"context"
	"errors"
	"os"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file handles files that someone deletes while the node runs, such as a cleanup job that
// takes the log for a log of messages. Writes to a deleted segment still succeed, so the loss would
// otherwise surface only at the next startup, when the copy in memory is gone too.
//
// The node replaces missing snapshots, log segments and sideloaded values by writing new snapshots
// from memory. It does not recreate a directory whose manifest is missing, because the volume may
// have been unmounted, or another server may be using the path.

// CheckFiles looks for missing files, and returns the path of one of them, or "" if there is none.
// Run then replaces them if it can. CheckFiles may block, and must not be called before Store.Begin.
func (s *Scheduler) CheckFiles() (missing string) {
	if missing = s.store.Dir.MissingManifest(); missing != "" {
		s.filesMissing.Store(false)
		return missing
	}
	missing = s.findMissing().path
	s.filesMissing.Store(missing != "")
	return missing
}

// A missingFile is the result of findMissing. The zero value means that nothing is missing.
type missingFile struct {
	path    string
	inLog   bool   // the log cannot be replayed without the file
	segment uint64 // the number of the newest missing segment, or 0
}

// findMissing returns a missing log segment, sideloaded value or snapshot.
func (s *Scheduler) findMissing() missingFile {
	if path, segment := s.store.log.LastMissing(); segment > 0 {
		return missingFile{path: path, inLog: true, segment: segment}
	}
	if path := s.store.Sideloaded.Missing(); path != "" {
		return missingFile{path: path, inLog: true}
	}
	for _, group := range s.groups.list() {
		// A snapshot is deleted only after a newer one has been recorded, so look at the index again.
		index := s.store.Newest(group)
		if index > 0 && s.store.onDisk(group) == 0 && s.store.Newest(group) == index {
			return missingFile{path: s.store.pathOf(group, index)}
		}
	}
	return missingFile{}
}

// onDisk is like Newest, but returns 0 if the snapshot's file is missing.
func (s *Store) onDisk(group uint32) uint64 {
	index := s.Newest(group)
	if _, err := s.FS.Stat(s.pathOf(group, index)); errors.Is(err, os.ErrNotExist) {
		return 0
	}
	return index
}

// replaceMissing prepares a round for missing files. It recreates their directories, and makes
// an incomplete log unnecessary. The round itself then writes any missing snapshots.
func (s *Scheduler) replaceMissing(ctx context.Context) error {
	s.filesMissing.Store(false)
	missing := s.findMissing()
	if missing.path == "" || s.store.Dir.MissingManifest() != "" {
		return nil
	}
	s.store.Logger.Warn("files were deleted from the data directory; writing new snapshots to replace them",
		"file", missing.path)
	for _, dir := range []string{s.store.Dir.LogDir(), s.store.path} {
		if err := vfs.MkdirAllSync(s.store.FS, dir); err != nil {
			return err
		}
	}
	if !missing.inLog {
		return nil
	}
	// If the node crashes before it has finished, the checkpoint tells recovery that the log is
	// incomplete.
	s.store.RecordLogEnd()
	_, err := s.replaceLog(ctx, missing.segment)
	return err
}
