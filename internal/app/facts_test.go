//go:build integration || long

package app

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// For any combination of segment size and maximum value size, the record size limit must leave
// space for the largest value without exceeding what the log format can encode.
func TestLogRecords_HoldTheLargestValueAndStayWithinTheFormat(t *testing.T) {
	for _, tc := range []struct{ segment, value int64 }{
		// The cases combine segments of 1 MiB to 4 GiB with values of 1 KiB to 512 MiB, including
		// values that are larger than a segment.
		{1 << 20, 1 << 10}, {64 << 20, 64 << 20}, {1 << 20, 512 << 20}, {4 << 30, 1 << 20}, {4 << 30, 512 << 20},
	} {
		got := maxRecordBytes(&config.Server{LogSegmentBytes: tc.segment, MaxValueBytes: tc.value})
		if got < tc.value+recordOverhead || got > wal.FormatRecordBytes {
			t.Errorf("maxRecordBytes(segment size %d, max value size %d) = %d, want enough for the largest "+
				"value but at most wal.FormatRecordBytes", tc.segment, tc.value, got)
		}
	}
}
