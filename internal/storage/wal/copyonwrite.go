package wal

import (
	"fmt"
	"io"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file replaces segment files that are copy-on-write, because overwriting their blocks fails
// when the disk is full. New segments never are (see vfs.File.Allocate), but on btrfs, files that
// were copied or were created by release 0.4.0 are.

// replaceCopyOnWrite replaces the tail and the prepared segments with new files. It is called
// during Open, and is safe to interrupt at any point.
//
// The disk may be almost full, so the prepared segments are removed first and recreated last.
func (l *Log) replaceCopyOnWrite() error {
	prepared := slices.Clone(l.segments[l.tailIndex+1:])
	for i, s := range slices.Backward(prepared) {
		s.close()
		if err := l.removeDurably(s.name); err != nil {
			return err
		}
		l.segments = l.segments[:l.tailIndex+1+i]
	}
	if err := l.replaceTail(); err != nil {
		return err
	}
	for _, old := range prepared {
		s, err := createSegment(l.o.FS, l.o.Dir, old.number, old.capacity, l.o.Clock())
		if syserr.Is(err, syserr.NoSpace) {
			break // the prepare goroutine tries again
		}
		if err != nil {
			return err
		}
		l.bypassCache(s.f)
		l.segments = append(l.segments, s)
	}
	return nil
}

// replaceTail replaces the tail's file with a copy. The copy grows to its full size only after the
// original's space has been freed. If even the batches do not fit, the original stays in use.
func (l *Log) replaceTail() error {
	s, fs := l.tail(), l.o.FS
	s.close()
	s.zeroed = l.tailEnd
	err := s.createFile(fs, alignUp(l.tailEnd+commitBytes, headerBytes), func(dst vfs.File) error {
		src, err := fs.Open(s.name)
		if err != nil {
			return err
		}
		defer src.Close()
		_, err = io.CopyN(dst, src, l.tailEnd)
		return err
	})
	if syserr.Is(err, syserr.NoSpace) {
		l.o.Logger.Warn("the log is copy-on-write, so a full disk will stop the server; free some "+
			"disk space and restart the server to convert the log", "segment", s.name, "neededBytes", l.tailEnd)
		s.f, err = fs.OpenReadWrite(s.name)
	}
	if err != nil {
		return fmt.Errorf("replace log segment: %w", err)
	}
	if _, err := l.allocateBlocks(s, l.tailEnd); err != nil {
		return err
	}
	l.bypassCache(s.f)
	return s.f.Sync() // make the size durable
}
