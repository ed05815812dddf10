package datadir

import (
	"fmt"
	"slices"
	"time"
)

// Verdict is the overall result of a check.
type Verdict string

const (
	// OK means that a server can start on the directory and no data is missing. Files that the server
	// does not need may be corrupt (see SevWarning).
	OK Verdict = "ok"
	// Repairable means that corruption prevents startup, but Repair can fix it without losing data.
	Repairable Verdict = "repairable"
	// Damaged means that writes were lost or the directory cannot be opened. The findings show
	// whether Repair can help.
	Damaged Verdict = "damaged"
)

// Severity is the seriousness of a finding. A Note requires no action, and SevWarning reports
// corruption in a file that a server does not need in order to start.
type Severity string

const (
	Note          Severity = "note"
	SevWarning    Severity = "warning"
	SevRepairable Severity = "repairable"
	SevDamaged    Severity = "damaged"
)

// A Finding is one problem or observation reported by a check.
type Finding struct {
	Severity Severity `json:"severity"`
	File     string   `json:"file,omitempty"`
	Offset   int64    `json:"offset"`
	Group    uint32   `json:"group,omitempty"` // 0 if not specific to one group
	What     string   `json:"what"`
	Repair   []string `json:"repair,omitempty"` // steps that Repair would take or has taken
	Lost     string   `json:"lost,omitempty"`   // data that stays lost after the repair
	Advice   string   `json:"advice,omitempty"` // what the operator can do
}

// SnapshotState describes one snapshot file.
type SnapshotState struct {
	File    string    `json:"file"`
	Group   uint32    `json:"group"`
	Index   uint64    `json:"index"`
	Bytes   int64     `json:"bytes"`
	Entries uint64    `json:"entries"`
	Created time.Time `json:"created,omitzero"`
	Error   string    `json:"error,omitempty"`
}

// LogState describes the write-ahead log.
type LogState struct {
	Segments  int    `json:"segments"`
	Bytes     int64  `json:"bytes"`
	Records   uint64 `json:"records"`
	TornBytes int64  `json:"tornBytes"` // size of a last write that a crash interrupted
}

// GroupKind describes what kind of replica the node has for a group, that is, for a partition or
// the meta group.
type GroupKind string

const (
	// Standalone is a single node's group, whose only replica has never voted.
	Standalone GroupKind = "solo"
	// Raft is one replica of a group that has, or once had, several replicas.
	Raft GroupKind = "raft"
	// None means that the node's replica was removed.
	None GroupKind = "none"
)

// GroupState describes how far one group can be recovered, and the node's Raft state in that group.
type GroupState struct {
	Group     uint32    `json:"group"`
	Kind      GroupKind `json:"kind"`
	Replica   uint64    `json:"replica,omitempty"` // ID of the replica within the group
	Term      uint64    `json:"term"`
	Commit    uint64    `json:"commit"`    // entries up to this index are known to be committed
	Applied   uint64    `json:"applied"`   // startup applies entries up to this index
	Last      uint64    `json:"last"`      // last entry; Raft decides the fate of those after Applied
	Snapshot  uint64    `json:"snapshot"`  // index of the newest valid snapshot
	Reached   uint64    `json:"reached"`   // index that the snapshot and the log reach together
	MustReach uint64    `json:"mustReach"` // index that the group is known to have reached
}

func (g *GroupState) line() string {
	switch g.Kind {
	case Standalone:
		return fmt.Sprintf("group %d: standalone, index %d", g.Group, g.Last)
	case None:
		return fmt.Sprintf("group %d: replica removed", g.Group)
	}
	return fmt.Sprintf("group %d: raft, replica %d, term %d, commit %d, applied %d, last %d",
		g.Group, g.Replica, g.Term, g.Commit, g.Applied, g.Last)
}

// Report is the result of Check and Repair. Verdict describes the directory as it was found.
// Starts reports whether a server can start on it now, and Startable whether a server could start
// once the repairs in Findings are applied.
type Report struct {
	Dir        string          `json:"dir"`
	Verdict    Verdict         `json:"verdict"`
	Applied    bool            `json:"applied"` // whether Repair has taken the steps in Findings
	Starts     bool            `json:"starts"`
	Startable  bool            `json:"startable"`
	Node       string          `json:"node,omitempty"`
	Cluster    string          `json:"cluster,omitempty"`
	Partitions int             `json:"partitions,omitempty"`
	Log        LogState        `json:"log"`
	Snapshots  []SnapshotState `json:"snapshots"`
	Groups     []GroupState    `json:"groups"`
	Findings   []Finding       `json:"findings"`
}

// countOf formats n followed by the matching form of a noun.
func countOf[N int | int64 | uint64](n N, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return fmt.Sprint(n, " ", plural)
}

// Lines formats the report as human-readable lines of text.
func (r *Report) Lines() []string {
	var out []string
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	add("data directory %s", r.Dir)
	if r.Node != "" {
		add("  node %s of cluster %s, initial partitions: %d", r.Node, r.Cluster, r.Partitions)
	}
	bad := 0
	var bytes int64
	var entries uint64
	for _, s := range r.Snapshots {
		bytes += s.Bytes
		entries += s.Entries
		if s.Error != "" {
			bad++
		}
	}
	add("  snapshots: %s, %d bad, %s, %s", countOf(len(r.Snapshots), "file", "files"), bad,
		countOf(entries, "entry", "entries"), countOf(bytes, "byte", "bytes"))
	add("  log: %s, %s, %s", countOf(r.Log.Segments, "segment", "segments"),
		countOf(r.Log.Records, "record", "records"), countOf(r.Log.Bytes, "byte", "bytes"))
	// List the groups only if some are not standalone. For standalone groups, the log summary is
	// sufficient.
	if slices.ContainsFunc(r.Groups, func(g GroupState) bool { return g.Kind != Standalone }) {
		for _, g := range r.Groups {
			add("  %s", g.line())
		}
	}
	action := "repair would"
	if r.Applied {
		action = "done"
	}
	for _, f := range r.Findings {
		location := f.File
		if location != "" && f.Severity != Note {
			location = fmt.Sprintf("%s, offset %d", f.File, f.Offset)
		}
		if location != "" {
			location += ": "
		}
		add("%s: %s%s", f.Severity, location, f.What)
		for _, step := range f.Repair {
			add("    %s: %s", action, step)
		}
		if f.Lost != "" {
			add("    lost: %s", f.Lost)
		}
		if f.Advice != "" {
			add("    you can: %s", f.Advice)
		}
	}
	add("verdict: %s", r.summary())
	return out
}

// summary returns the verdict together with the operator's next step.
func (r *Report) summary() string {
	switch {
	case r.Applied && r.Startable:
		return string(r.Verdict) + "; repaired: a server can start on it again"
	case r.Verdict == OK && slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Severity == SevWarning }):
		return "ok, but files that a server does not need are corrupt; check the disk"
	case r.Verdict == OK:
		return "ok"
	case r.Starts:
		return "damaged, but a server can start on it; see the advice above"
	case r.Verdict == Repairable:
		return "repairable: 'vega-server repair --apply' restores everything"
	case r.Startable:
		return "damaged: 'vega-server repair --apply' lets a server start on it again, without the data " +
			"listed as lost; make a copy of the directory first"
	}
	return "damaged: it cannot be repaired automatically; see the advice above"
}
