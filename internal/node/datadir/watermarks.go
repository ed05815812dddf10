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

// watermarks is the content of FLOORS.
type watermarks struct {
	byGroup   map[uint32]uint64 // index up to which the log may be truncated
	clustered bool              // the node is or was a member of a cluster with other nodes
}

func (f *watermarks) encode() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %d\n", watermarksName, textVersion)
	if f.clustered {
		b.WriteString("clustered yes\n")
	}
	for _, g := range slices.Sorted(maps.Keys(f.byGroup)) {
		fmt.Fprintf(&b, "group %d %d\n", g, f.byGroup[g])
	}
	return sealText(b.String())
}

func decodeWatermarks(path, text string) (watermarks, error) {
	f := watermarks{byGroup: make(map[uint32]uint64)}
	lines, err := openText(path, text, watermarksName)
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
		_, double := f.byGroup[uint32(g)]
		if err := errors.Join(err1, err2); l.key != "group" || err != nil || double {
			return watermarks{}, fmt.Errorf("%s: %w at offset %d: not a group's low watermark: %q",
				path, ErrDamaged, l.off, l.key+" "+l.value)
		}
		f.byGroup[uint32(g)] = i
	}
	return f, nil
}

// readWatermarks reads FLOORS. If the file does not exist, there are no low watermarks. Its existence alone
// proves that the log has been used.
func readWatermarks(fs vfs.FS, path string) (f watermarks, there bool, err error) {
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
