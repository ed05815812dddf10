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

const floorsName = "vegadb-floors"

// floors is the content of FLOORS.
type floors struct {
	byGroup   map[uint32]uint64 // index up to which the log may be truncated
	clustered bool              // the node is or was a member of a cluster with other nodes
}

func (f *floors) encode() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %d\n", floorsName, textVersion)
	if f.clustered {
		b.WriteString("clustered yes\n")
	}
	for _, g := range slices.Sorted(maps.Keys(f.byGroup)) {
		fmt.Fprintf(&b, "group %d %d\n", g, f.byGroup[g])
	}
	return sealText(b.String())
}

func decodeFloors(path, text string) (floors, error) {
	f := floors{byGroup: make(map[uint32]uint64)}
	lines, err := openText(path, text, floorsName)
	if err != nil {
		return floors{}, err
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
			return floors{}, fmt.Errorf("%s: %w at offset %d: not a group's floor: %q",
				path, ErrDamaged, l.off, l.key+" "+l.value)
		}
		f.byGroup[uint32(g)] = i
	}
	return f, nil
}

// readFloors reads FLOORS. If the file does not exist, there are no floors. Its existence alone proves that
// the log has been used.
func readFloors(fs vfs.FS, path string) (f floors, there bool, err error) {
	text, err := readText(fs, path)
	if errors.Is(err, os.ErrNotExist) {
		return floors{byGroup: map[uint32]uint64{}}, false, nil
	}
	if err != nil {
		return floors{}, true, err
	}
	f, err = decodeFloors(path, text)
	return f, true, err
}
