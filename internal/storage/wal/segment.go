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
	cutSuffix     = ".cut" // moved aside by a repair
)

// segment is one file of the log. The comment of each field names the lock of Log that guards it.
type segment struct {
	identity             // immutable
	name     string      // path; immutable
	capacity int64       // bytes of the file, all of them allocated; immutable
	f        vfs.File    // nil once the segment needs no more writing; guarded by mu
	zeroed   int64       // from this offset on, the blocks are reserved but not yet written; guarded by mu
	firstSeq uint64      // number of its first batch written, 0 if none; guarded by mu
	lastSeq  uint64      // number of its newest batch written; guarded by mu
	lastPos  uint64      // position of the last Append in that batch; guarded by mu
	indexes  indexRanges // guarded by indexMu
}

// close closes the segment's file, if it is open. Requires Log.mu.
func (s *segment) close() {
	if s.f != nil {
		s.f.Close()
		s.f = nil
	}
}

func segmentName(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016d%s", number, segmentSuffix))
}

// segmentNumber reads the number from a file name. It returns false if this is not the name of a segment.
func segmentNumber(base string) (uint64, bool) {
	digits, ok := strings.CutSuffix(base, segmentSuffix)
	if !ok || len(digits) != 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && n > 0
}

// createSegment creates an empty segment with all its blocks allocated. The file gets its name only after
// its header and size are durable, and the name is durable on return. So a segment with an invalid header
// is damaged; it cannot be the result of an interrupted creation.
func createSegment(fs vfs.FS, dir string, number uint64, size int64, now time.Time) (*segment, error) {
	var salt [8]byte
	rand.Read(salt[:]) // never fails
	s := &segment{
		identity: newIdentity(number, le.Uint64(salt[:])),
		name:     segmentName(dir, number),
		capacity: size,
		zeroed:   headerBytes,
	}
	tmp := s.name + tmpSuffix
	f, err := fs.Create(tmp)
	if err != nil {
		return nil, fmt.Errorf("create log segment: %w", err)
	}
	err = f.Allocate(0, size)
	if errors.Is(err, errors.ErrUnsupported) {
		s.zeroed = size
		err = writeZeros(f, headerBytes, size, make([]byte, zeroChunkBytes))
	}
	if err == nil {
		_, err = f.WriteAt(header{identity: s.identity, created: now.UnixMilli()}.encode(), 0)
	}
	if err == nil {
		err = f.Sync()
	}
	f.Close()
	if err == nil {
		err = fs.Rename(tmp, s.name)
	}
	if err == nil {
		err = fs.SyncDir(dir)
	}
	if err == nil {
		s.f, err = fs.OpenReadWrite(s.name)
	}
	if err != nil {
		_ = fs.Remove(tmp) // best effort: Open removes what is left
		return nil, fmt.Errorf("prepare log segment %s: %w", s.name, err)
	}
	return s, nil
}

// writeZeros overwrites the range [from, to) with zeros. The argument zeros is a buffer of zeros of any
// size.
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

// indexRanges describes the records of each group in one segment. Records with index 0 do not count.
//
// A group's index can go back: a new Raft leader replaces the entries that an earlier one could not commit.
// A record replaces all earlier records of its group with the same or a higher index.
type indexRanges struct {
	last      groupIndexes // index of the group's last record
	lowest    groupIndexes // lowest index of the group's records
	lowestSeq uint64       // number of the last batch that has changed lowest
	end       int64        // offset after the last batch

	// seekPoints is a sparse index of the records, in log order. lastPoint has the offset of each group's last one.
	seekPoints []seekPoint
	lastPoint  groupIndexes
	groups     int // number of groups with records
}

// seekPoint says that the batch at an offset contains a record of a group with this index.
type seekPoint struct {
	group  uint32
	index  uint64
	offset int64
}

// seekBytesPerGroup, times the number of groups, is the distance between two seek points of a group. So the seek points
// take less than a thousandth of the log's size in memory, however many groups share it.
const seekBytesPerGroup = 32 << 10

// add notes a record of the batch that has the number seq and begins at r.end.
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

// groupIndexes holds an index for each group; 0 means none. Group numbers are usually small and dense, so they
// index a slice; large numbers go to a map.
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

// above returns the groups, ascending, whose index here is higher than in watermark.
func (g *groupIndexes) above(watermark *groupIndexes) []uint32 {
	var groups []uint32
	for group, index := range g.dense {
		if index > watermark.get(uint32(group)) {
			groups = append(groups, uint32(group))
		}
	}
	for group, index := range g.sparse {
		if index > watermark.get(group) {
			groups = append(groups, group)
		}
	}
	slices.Sort(groups)
	return groups
}
