package partition

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
)

// The test records a series of entries and compares the log positions that the partition reports
// with the true position of every entry. A reply may wait for a later position than necessary, but
// never for an earlier one. For recent entries, the position must be exact.
func TestPositions_EachReadDependsOnTheWriteThatItSees(t *testing.T) {
	var p Partition
	entry := map[bool][]byte{
		false: command.AppendPut(command.Begin(nil), []byte("k"), nil, command.PutOp{}),
		true:  command.AppendDelete(command.Begin(nil), []byte("k"), command.DeleteOp{}),
	}
	if p.Found(7) != 0 || p.Missing() != 0 || p.Latest() != 0 {
		t.Errorf("before any write: Found(7) = %d, Missing() = %d, Latest() = %d; want all 0",
			p.Found(7), p.Missing(), p.Latest())
	}
	removed := uint64(0)
	for index := uint64(8); index < 100; index++ {
		pos := 10 * index
		removes := index%7 == 0
		p.positions.record(index, pos, entry[removes])
		if removes {
			removed = pos
		}
		for version := uint64(1); version <= index; version++ {
			least := uint64(0)
			if version >= 8 {
				least = 10 * version
			}
			if got := p.Found(version); got < least || (index-version < recentPositions && got != least) {
				t.Fatalf("Found(%d) after entry %d = %d, want at least %d (exactly, for a recent entry)",
					version, index, got, least)
			}
		}
		if p.Missing() != removed || p.Latest() != pos {
			t.Fatalf("after entry %d: Missing() = %d, Latest() = %d; want %d, %d",
				index, p.Missing(), p.Latest(), removed, pos)
		}
	}
}
