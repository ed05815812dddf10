package wal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	segmentSuffix = ".wal"
	tmpSuffix     = ".tmp"
	cutSuffix     = ".cut" // marks data that Repair has moved aside
)

// A segment is one file of the log. It holds a header and a series of numbered batches of records.
// The locks named in the field comments belong to Log.
type segment struct {
	identity             // immutable
	name     string      // path; immutable
	capacity int64       // file size, fully allocated; immutable
	f        vfs.File    // nil once the segment is full and synced; guarded by mu
	zeroed   int64       // start of the allocated but never written blocks; guarded by mu
	firstSeq uint64      // number of the first written batch, or 0; guarded by mu
	lastSeq  uint64      // number of the newest written batch; guarded by mu
	lastPos  uint64      // position of the last Append in that batch; guarded by mu
	indexes  indexRanges // guarded by indexMu
}

// close closes the segment's file, if it is open. Log.mu must be held.
func (s *segment) close() {
	if s.f != nil {
		s.f.Close()
		s.f = nil
	}
}

func segmentName(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016d%s", number, segmentSuffix))
}

// segmentNumber parses a segment's file name and returns its number. It returns false if base is
// not a segment name.
func segmentNumber(base string) (uint64, bool) {
	digits, ok := strings.CutSuffix(base, segmentSuffix)
	if !ok || len(digits) != 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && n > 0
}

// createSegment creates an empty segment and allocates all of its blocks.
func createSegment(fs vfs.FS, dir string, number uint64, size int64, now time.Time) (*segment, error) {
	var salt [8]byte
	rand.Read(salt[:]) // never fails
	s := &segment{
		identity: newIdentity(number, le.Uint64(salt[:])),
		name:     segmentName(dir, number),
		capacity: size,
		zeroed:   headerBytes,
	}
	err := s.createFile(fs, size, func(f vfs.File) error {
		_, err := f.WriteAt(header{identity: s.identity, created: now.UnixMilli()}.encode(), 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// createFile creates or replaces the segment's file, and opens it as s.f. It allocates size bytes,
// and calls fill to write the contents.
//
// The file is renamed into place only after its contents and size are durable, and the new name is
// durable when createFile returns. An invalid header therefore always indicates corruption, never
// an interrupted creation.
func (s *segment) createFile(fs vfs.FS, size int64, fill func(vfs.File) error) error {
	tmp := s.name + tmpSuffix
	f, err := fs.Create(tmp)
	if err != nil {
		return fmt.Errorf("create log segment: %w", err)
	}
	err = f.Allocate(0, size)
	if errors.Is(err, errors.ErrUnsupported) {
		// The file system cannot preallocate, so allocate the blocks by writing zeros to them.
		s.zeroed = size
		err = writeZeros(f, headerBytes, size, make([]byte, zeroChunkBytes))
	}
	if err == nil {
		err = fill(f)
	}
	if err == nil {
		err = f.Sync()
	}
	f.Close()
	if err == nil {
		err = fs.Rename(tmp, s.name)
	}
	if err == nil {
		err = fs.SyncDir(filepath.Dir(s.name))
	}
	if err == nil {
		s.f, err = fs.OpenReadWrite(s.name)
	}
	if err != nil {
		_ = fs.Remove(tmp) // best effort; Open removes leftover files
		return fmt.Errorf("prepare log segment %s: %w", s.name, err)
	}
	return nil
}

// writeZeros overwrites the range [from, to) of f with zeros. The zeros argument is a zero-filled
// buffer of any size.
func writeZeros(f vfs.File, from, to int64, zeros []byte) error {
	for from < to {
		n := min(to-from, int64(len(zeros)))
		if _, err := f.WriteAt(zeros[:n], from); err != nil {
			return err
		}
		from += n
	}
	return nil
}

// indexRanges summarizes which records of each group a segment contains. Locate uses it to find
// records, and truncation uses it to decide whether the segment is still needed. Records with index
// 0 are ignored.
//
// A group's index can move backward, because a new Raft leader overwrites entries that its
// predecessor did not commit. A record replaces all earlier records of its group that have the same
// or a higher index.
type indexRanges struct {
	last      groupIndexes // index of each group's last record
	lowest    groupIndexes // lowest index among each group's records
	lowestSeq uint64       // number of the last batch that changed lowest
	end       int64        // offset after the last batch

	// seekPoints is a sparse index of the records, in log order. lastPoint holds the offset of each
	// group's most recent seek point.
	seekPoints []seekPoint
	lastPoint  groupIndexes
	groups     int // number of groups with records
}

// A seekPoint gives the offset of the batch that contains the record with a particular group and
// index.
type seekPoint struct {
	group  uint32
	index  uint64
	offset int64
}

// seekBytesPerGroup, multiplied by the number of groups, is the distance between consecutive seek
// points of one group. Scaling the distance keeps the memory used by seek points below a thousandth
// of the log's size, no matter how many groups share the log.
const seekBytesPerGroup = 32 << 10

// add indexes one record of batch seq, which must begin at offset r.end. It adds a seek point if
// the record lowers the group's lowest index, or if the group's previous seek point is far enough
// behind.
func (r *indexRanges) add(group uint32, index, seq uint64) {
	if index == 0 {
		return
	}
	r.last.set(group, index)
	lowest := r.lowest.get(group)
	if lowest == 0 {
		r.groups++
	}
	if lowest == 0 || index < lowest {
		r.lowest.set(group, index)
		r.lowestSeq = seq
	} else if r.end-int64(r.lastPoint.get(group)) < int64(r.groups)*seekBytesPerGroup {
		return
	}
	r.seekPoints = append(r.seekPoints, seekPoint{group, index, r.end})
	r.lastPoint.set(group, uint64(r.end))
}

// groupIndexes maps each group to an index, with 0 meaning none. Group numbers are usually small
// and dense, so they are used as slice indexes, and only large numbers are stored in a map.
type groupIndexes struct {
	dense  []uint64
	sparse map[uint32]uint64
}

const denseGroups = 1 << 10

func (g *groupIndexes) set(group uint32, index uint64) {
	if group >= denseGroups {
		if g.sparse == nil {
			g.sparse = map[uint32]uint64{}
		}
		g.sparse[group] = index
		return
	}
	for int(group) >= len(g.dense) {
		g.dense = append(g.dense, 0)
	}
	g.dense[group] = index
}

func (g *groupIndexes) get(group uint32) uint64 {
	if group >= denseGroups {
		return g.sparse[group]
	}
	if int(group) >= len(g.dense) {
		return 0
	}
	return g.dense[group]
}

// above returns, in ascending order, the groups whose index in g is higher than their watermark.
func (g *groupIndexes) above(watermark func(group uint32) uint64) []uint32 {
	var groups []uint32
	for group, index := range g.dense {
		if index > watermark(uint32(group)) {
			groups = append(groups, uint32(group))
		}
	}
	for group, index := range g.sparse {
		if index > watermark(group) {
			groups = append(groups, group)
		}
	}
	slices.Sort(groups)
	return groups
}
