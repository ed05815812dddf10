package datadir

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const watermarksName = "vegadb-floors"

// watermarks is the decoded contents of the FLOORS file, which stores the low watermark of each
// group (a partition or the meta group). A low watermark is made durable before the log is
// truncated up to it. If a group's snapshot and log do not reach it at the next startup, writes
// must have been lost.
type watermarks struct {
	byGroup   map[uint32]uint64 // index up to which each group's log may be truncated
	clustered bool              // whether the node has ever had peers
}

func (f *watermarks) encode() string {
	var lines strings.Builder
	if f.clustered {
		lines.WriteString("clustered yes\n")
	}
	for _, g := range slices.Sorted(maps.Keys(f.byGroup)) {
		fmt.Fprintln(&lines, "group", g, f.byGroup[g])
	}
	return encodeText(watermarksName, lines.String())
}

// decodeWatermarks parses the contents of a FLOORS file: a line "group ID INDEX" for each group,
// and at most one line "clustered yes". path is used only in error messages.
func decodeWatermarks(path, text string) (watermarks, error) {
	f := watermarks{byGroup: make(map[uint32]uint64)}
	lines, err := decodeText(path, text, watermarksName)
	if err != nil {
		return watermarks{}, err
	}
	for _, l := range lines {
		if !f.clustered && l.key == "clustered" && l.value == "yes" {
			f.clustered = true
			continue
		}
		group, index, _ := strings.Cut(l.value, " ")
		g, err1 := strconv.ParseUint(group, 10, 32)
		i, err2 := strconv.ParseUint(index, 10, 64)
		_, duplicate := f.byGroup[uint32(g)]
		if l.key != "group" || err1 != nil || err2 != nil || duplicate {
			return watermarks{}, corruptAt(path, l.off, "invalid low watermark line %q", l.key+" "+l.value)
		}
		f.byGroup[uint32(g)] = i
	}
	return f, nil
}

// readWatermarks reads FLOORS and reports whether the file exists, which shows that the log has
// been used. A missing file yields no low watermarks and no error.
func readWatermarks(fs vfs.FS, path string) (f watermarks, exists bool, err error) {
	text, err := readText(fs, path)
	if errors.Is(err, os.ErrNotExist) {
		return watermarks{byGroup: map[uint32]uint64{}}, false, nil
	}
	if err != nil {
		return watermarks{}, true, err
	}
	f, err = decodeWatermarks(path, text)
	return f, true, err
}
