package partition

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
)

// Before replying to a read, the node waits until the log is safe up to the position of the write
// that the read observed. Found(version) returns that position for a key that exists, Missing
// returns the position of the last deletion, and Latest returns the position of the last write.
//
// The test records entries 8 through 99, each at ten times its index, and makes every seventh entry
// a deletion. Found may return a later position than necessary, but never an earlier one, and it
// must be exact for recent entries.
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
	lastDeletePos := uint64(0)
	for index := uint64(8); index < 100; index++ {
		pos := 10 * index
		isDelete := index%7 == 0
		p.positions.record(index, pos, entry[isDelete])
		if isDelete {
			lastDeletePos = pos
		}
		for version := uint64(1); version <= index; version++ {
			// Versions below 8 precede the first recorded entry, so there is nothing to wait for.
			minPos := uint64(0)
			if version >= 8 {
				minPos = 10 * version
			}
			if got := p.Found(version); got < minPos || (index-version < recentPositions && got != minPos) {
				t.Fatalf("Found(%d) after entry %d = %d, want at least %d (exactly, for a recent entry)",
					version, index, got, minPos)
			}
		}
		if p.Missing() != lastDeletePos || p.Latest() != pos {
			t.Fatalf("after entry %d: Missing() = %d, Latest() = %d; want %d, %d",
				index, p.Missing(), p.Latest(), lastDeletePos, pos)
		}
	}
}
