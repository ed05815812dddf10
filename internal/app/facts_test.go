//go:build integration || long

package app

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// maxRecordBytes derives the size limit for one record in the write-ahead log from two settings:
// the size of a log file (a segment) and the maximum size of a value. For any combination, the
// limit must leave space for the largest value plus recordOverhead (1 MiB for its key and headers),
// or that value could not be written. It must also stay within wal.FormatRecordBytes (1 GiB), the
// most that the file format allows.
func TestLogRecords_HoldTheLargestValueAndStayWithinTheFormat(t *testing.T) {
	for _, tc := range []struct{ segment, value int64 }{
		// The cases combine segments of 1 MiB to 4 GiB with values of 1 KiB to 512 MiB, including
		// values that are larger than a segment.
		{1 << 20, 1 << 10}, {64 << 20, 64 << 20}, {1 << 20, 512 << 20}, {4 << 30, 1 << 20}, {4 << 30, 512 << 20},
	} {
		got := maxRecordBytes(&config.Server{LogSegmentBytes: tc.segment}, tc.value)
		if got < tc.value+recordOverhead || got > wal.FormatRecordBytes {
			t.Errorf("maxRecordBytes(segment size %d, max value size %d) = %d, want enough for the largest "+
				"value but at most wal.FormatRecordBytes", tc.segment, tc.value, got)
		}
	}
}
