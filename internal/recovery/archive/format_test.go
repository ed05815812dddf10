package archive

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// Different kinds of object share a folder, so no name may parse as more than one kind, and a
// temporary file must not parse at all.
func FuzzNames_ParseOnlyTheirOwnForm(f *testing.F) {
	// The seeds are a record object, a base snapshot descriptor, a temporary file and a chapter.
	// Their field values are arbitrary.
	f.Add(object{after: 1, last: 7, complete: 1766080012345, bytes: 90, origin: origin{1, 0xeb}, events: true}.String())
	f.Add(baseName{snapshotName{7, origin{1, 0xba5e}}, 1766080012345, 300}.String())
	f.Add(snapshotName{index: 7}.String() + ".tmp")
	f.Add(chapter{7, true}.String())
	f.Fuzz(func(t *testing.T, name string) {
		kinds := 0
		count := func(_ any, ok bool) {
			if ok {
				kinds++
			}
		}
		count(parseObject(chapter{}, name))
		count(parseBaseName(name))
		count(parseSnapshotName(name))
		count(parseChapter(name))
		count(parsePartitionDir(name))
		if kinds > 1 || (kinds == 1 && strings.HasSuffix(name, ".tmp")) {
			t.Errorf("%q parses as %d kinds of name, want at most one, and none for a temporary file", name, kinds)
		}
	})
}

// A sealed object is compressed content followed by a checksum. The test XORs the byte at position
// at with flip, so unseal must succeed only if flip is zero.
func FuzzUnseal_RejectsAnyChange(f *testing.F) {
	f.Add([]byte("some content"), uint(3), byte(1))
	f.Fuzz(func(t *testing.T, content []byte, at uint, flip byte) {
		block := s2.Encode(nil, content)
		sealed := binary.LittleEndian.AppendUint32(block, checksum("path", block))
		sealed[at%uint(len(sealed))] ^= flip
		if got, ok := unseal("path", sealed); ok != (flip == 0) || (ok && !bytes.Equal(got, content)) {
			t.Errorf("unseal() = %q, %v, want the content only if no bit is flipped", got, ok)
		}
		// Arbitrary input must not make unseal panic.
		unseal("path", content)
	})
}

// racingFolder is a Folder that calls beforePut just before each Put, so that another cluster can
// win the race to claim it.
type racingFolder struct {
	backup.Folder
	beforePut func()
}

func (o racingFolder) Put(name string, write func(io.Writer) error) error {
	o.beforePut()
	return o.Folder.Put(name, write)
}

// A cluster claims a folder as its archive by writing a marker object with its ID, and then listing
// the folder to look for competing markers. If two clusters race, only one marker may remain.
func TestClaim_ConcurrentClaimsLeaveOneOwner(t *testing.T) {
	dir := backup.Local(vfs.NewMem(), "/archive")
	markerOf := func(digit string) marker {
		return marker{Format: formatName, Version: 1, ClusterID: strings.Repeat(digit, clusterIDLen), Partitions: 1}
	}
	var faster error
	// Cluster b finds the folder empty, but cluster a claims it just before b writes its marker.
	// Cluster b must notice and withdraw.
	slower := claim(racingFolder{dir, func() { faster = claim(dir, markerOf("a")) }}, markerOf("b"))
	if m, err := readMarker(dir); faster != nil || slower == nil || err != nil || m.ClusterID != markerOf("a").ClusterID {
		t.Errorf("the faster claim returned %v and the slower one %v; readMarker() = %v, %v; want only the "+
			"faster claim to succeed", faster, slower, m, err)
	}
}

// Old and new leaders may upload overlapping ranges of records. Each pair below is the range
// (after, last] of one object, and the reader must return every record exactly once.
func TestReader_DeduplicatesOverlappingUploads(t *testing.T) {
	s := store{root: backup.Local(vfs.NewMem(), "/archive")}
	err := claim(s.root, marker{Format: formatName, Version: 1, ClusterID: strings.Repeat("a", 32), Partitions: 1})
	for i, ends := range [][2]uint64{{0, 4}, {2, 3}, {2, 7}, {4, 6}, {6, 9}, {0, 2}} {
		page := changelog.Page{After: ends[0], Last: ends[1]}
		for index := page.After + 1; index <= page.Last; index++ {
			page.Records = append(page.Records, changelog.Record{Index: index})
		}
		// Alternate between two chapters (directories), so that overlaps also cross chapters.
		o := object{chapter: chapter{start: uint64(i % 2)}, after: page.After, last: page.Last}
		if err == nil {
			err = s.put(o.path(0), s2.Encode(nil, page.Append(nil)))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	r, err := Open(t.Context(), s.root, "")
	if err != nil {
		t.Fatal(err)
	}
	// Read partition 0 from the beginning (the position with a single zero cursor), and record the
	// index of each record as one digit. Drain passes each record to the callback as a transaction
	// with one part.
	var got []byte
	err = changelog.Drain(t.Context(), r, changelog.NewMerger(changelog.Position{{}}), func(t *changelog.Transaction) error {
		got = append(got, '0'+byte(t.Parts[0].Index))
		return nil
	})
	if string(got) != "123456789" || err != nil {
		t.Errorf("read the record indexes %s, error %v, want 123456789", got, err)
	}
}

// A restore starts from a base snapshot, and retention keeps each partition's newest usable one
// among those that are older than the retention period (trimState.old). dropUnusable removes
// unusable snapshots from the end of that list.
//
// Partition 0 has old base snapshots at indexes 5 and 9. The one at 5 must be kept until a restore
// can start from the one at 9, which depends on the state of other partitions.
func TestRetention_KeepsABaseUntilTheNextOneIsUsable(t *testing.T) {
	// base returns a base snapshot at index. children lists the partitions that were split off from
	// it, and needs lists the positions that other partitions must reach for its transactions to be
	// complete.
	base := func(index uint64, children []int, needs ...changelog.Cursor) Base {
		return Base{BaseSnapshot: changelog.BaseSnapshot{Cursor: changelog.Cursor{Index: index}, Children: children}, Needs: needs}
	}
	// Each case gives partition 0's newer snapshot, the state of partition 1, and the index of the
	// snapshot that must be kept. For example, in the second case the snapshot at 9 has partition 1
	// as a child, but that partition has no old snapshot, so the one at 5 is kept.
	for name, c := range map[string]struct {
		newer Base
		other trimState
		want  uint64
	}{
		"the newer base is usable":           {base(9, []int{1}), trimState{old: []Base{base(8, nil)}}, 9},
		"its child has no old base snapshot": {base(9, []int{1}), trimState{}, 5},
		"its child has no folder":            {base(9, []int{2}), trimState{}, 5},
		"a transaction may be partial":       {base(9, nil, changelog.Cursor{Partition: 1, Index: 4}), trimState{}, 5},
		"the other part is in a base snapshot": {
			base(9, nil, changelog.Cursor{Partition: 1, Index: 4}), trimState{newest: changelog.Cursor{Index: 4}}, 9},
	} {
		all := []trimState{{old: []Base{base(5, nil), c.newer}}, c.other}
		dropUnusable(all)
		if got := all[0].old[len(all[0].old)-1].Index; got != c.want {
			t.Errorf("%s: dropUnusable kept the base snapshot at index %d, want %d", name, got, c.want)
		}
	}
}
