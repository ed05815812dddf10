package snapshot

import "github.com/prakashpandey/vegadb/internal/base/vfs"

// Candidates lists the snapshots from which a Raft group's replica can be loaded at startup. The
// node loads one of them and then replays the log records that follow it.
//
// If a snapshot is corrupt, it is renamed to *.bad and an older one is used. Its name still records
// how far the group had progressed. For example, with a valid snapshot at log index 500 and a *.bad
// file at 900, Files contains only the first, and MustReach is 900: the log has to supply records
// 501 to 900.
type Candidates struct {
	Group uint32
	// Files lists the snapshots in the order in which to try them, newest first. Their headers and
	// footers have been checked (see Info.Err), but blocks are verified only during loading.
	Files []Info
	// MustReach is the highest index of any snapshot published for the group, including corrupt
	// files and files renamed to *.bad. If recovery does not reach this log index, writes have been
	// lost.
	MustReach uint64
	// Bad is the highest index among the files renamed to *.bad, or 0 if there are none.
	Bad uint64
}

// newestBytes returns the size of the newest file, or 0 if there are no files.
func (c *Candidates) newestBytes() int64 {
	if len(c.Files) == 0 {
		return 0
	}
	return c.Files[0].Bytes
}

// Choose lists the snapshot directory dir and returns the candidates for each of the given groups,
// in the same order. A group without any snapshots has no Files.
func Choose(fs vfs.FS, dir string, groups []uint32) ([]Candidates, error) {
	infos, err := List(fs, dir)
	if err != nil {
		return nil, err
	}
	names, err := listNames(fs, dir)
	if err != nil {
		return nil, err
	}
	out := make([]Candidates, len(groups))
	byGroup := make(map[uint32]*Candidates, len(groups))
	for i, g := range groups {
		out[i].Group = g
		byGroup[g] = &out[i]
	}
	for _, info := range infos {
		if c := byGroup[info.Group]; c != nil {
			c.Files = append(c.Files, info)
			c.MustReach = max(c.MustReach, info.Index)
		}
	}
	for _, name := range names {
		group, index, ok := parseBadName(name)
		if c := byGroup[group]; ok && c != nil {
			c.MustReach = max(c.MustReach, index)
			c.Bad = max(c.Bad, index)
		}
	}
	return out, nil
}
