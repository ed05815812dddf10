package app

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

func TestLogRecords_HoldTheLargestValueAndStayWithinTheFormat(t *testing.T) {
	for _, tc := range []struct{ segment, value int64 }{
		{1 << 20, 1 << 10}, {64 << 20, 64 << 20}, {1 << 20, 512 << 20}, {4 << 30, 1 << 20}, {4 << 30, 512 << 20},
	} {
		got := maxRecordBytes(&config.Server{LogSegmentBytes: tc.segment, MaxValueBytes: tc.value})
		if got < tc.value+recordOverhead || got > wal.FormatRecordBytes {
			t.Errorf("segments of %d, values of %d: records of %d bytes", tc.segment, tc.value, got)
		}
	}
}

// The description of a setting tells what 0 stands for; package datadir has the values.
func TestHelp_TellsHowManyPartitionsANewDirectoryHas(t *testing.T) {
	want := fmt.Sprintf("%d on a machine with up to 8 CPUs, %d with up to 16, %d with more",
		datadir.DefaultPartitions(8), datadir.DefaultPartitions(16), datadir.DefaultPartitions(17))
	for _, s := range config.Settings() {
		if s.Name == "partitions" && !strings.Contains(s.Detail, want) {
			t.Errorf("the description says %q, not %q", s.Detail, want)
		}
	}
}
