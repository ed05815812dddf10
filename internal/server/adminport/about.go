package adminport

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// About returns a human-readable summary of a node, as rows that each consist of a label and a
// value.
func About(f stats.Facts, now time.Time) (rows [][2]string) {
	row := func(name, text string) { rows = append(rows, [2]string{name, text}) }
	row("version", f.Node.Version)
	row("name", f.Node.Name)
	row("client port", f.Node.Addr)
	row("uptime", now.Sub(f.Node.StartedAt).Round(time.Second).String())
	row("a write is acknowledged", durabilityText(&f))
	row("keys", fmt.Sprintf("%s (%s with an expiry)",
		status.Thousands(f.Node.Keys), status.Thousands(f.Node.Expiring)))
	memory := status.ByteSize(f.Memory.UsedBytes)
	if f.Memory.LimitBytes > 0 {
		memory += " of " + status.ByteSize(f.Memory.LimitBytes)
	}
	row("data size", memory)
	if f.Node.Durability != "in-memory" {
		row("log", fmt.Sprintf("%s in %s", status.ByteSize(f.Log.DiskBytes), status.CountOf(f.Log.Segments, "file")))
		row("fsync p50, p99 (upper bounds)",
			fmt.Sprintf("%s, %s", humanSeconds(f.Log.Fsync.Quantile(.5)), humanSeconds(f.Log.Fsync.Quantile(.99))))
		row("last snapshot", lastSnapshotText(f.Snapshot, now))
		if f.Log.NoSpace {
			row("disk", "full; writes are rejected until space is freed")
		}
	}
	// Only a node that has joined a cluster has Raft groups to report.
	if c := f.Cluster; c != nil && len(c.Members) > 0 {
		row("groups", groupsText(&c.Raft))
	}
	return rows
}

// durabilityText describes when a write is acknowledged. In a cluster, a majority of the replicas
// must meet the condition that applies to a single node.
func durabilityText(f *stats.Facts) string {
	if f.Cluster == nil || len(f.Cluster.Members) < 2 {
		return standaloneDurabilityText(f.Node.Durability)
	}
	// A node holds at most one replica of a partition, so a small cluster may have fewer replicas
	// than configured.
	replicas := min(f.Cluster.Replicas, len(f.Cluster.Members))
	condition := "have received it; on disk when the OS flushes it"
	switch f.Node.Durability {
	case "always":
		condition = "have written it to disk"
	case "everysec":
		condition = "have received it; on disk within a second"
	}
	return fmt.Sprintf("when %d of %s %s", replicas/2+1, status.CountOf(replicas, "replica"), condition)
}

// groupsText summarizes the node's roles in its Raft groups. There is one group per partition, plus
// the meta group.
func groupsText(r *stats.Raft) string {
	text := fmt.Sprintf("leader in %d of %s (partitions and meta group); follower in %d",
		r.Leaders, status.CountOf(r.Leaders+r.Followers+r.Learners+r.Leaderless, "group"), r.Followers)
	if r.Learners > 0 {
		text += fmt.Sprintf(", learner in %d", r.Learners)
	}
	if r.Leaderless > 0 {
		text += fmt.Sprintf(", no leader in %d", r.Leaderless)
	}
	if r.Laggards > 0 {
		text += fmt.Sprintf("; %s on other nodes still catching up", status.CountOf(r.Laggards, "replica"))
	}
	return text
}

// standaloneDurabilityText describes when a single node with the given durability setting
// acknowledges a write.
func standaloneDurabilityText(durability string) string {
	switch durability {
	case "always":
		return "when it is on disk"
	case "everysec":
		return "immediately; on disk within a second"
	case "never":
		return "immediately; on disk when the OS flushes it"
	default:
		return "immediately; nothing is stored on disk"
	}
}

// lastSnapshotText describes the running or most recent snapshot, and the last error, if any.
func lastSnapshotText(s stats.Snapshot, now time.Time) string {
	var text string
	switch {
	case s.Running:
		text = fmt.Sprintf("running, %.0f %%", 100*s.Progress)
	case s.LastOK.IsZero():
		text = "none since startup"
	default:
		text = fmt.Sprintf("%s ago, %s", now.Sub(s.LastOK).Round(time.Second), status.ByteSize(s.LastBytes))
	}
	if s.LastError != "" {
		text += "; the last attempt failed: " + s.LastError
	}
	return text
}

// humanSeconds formats s as a duration. Zero means that nothing was measured, and is shown as a
// dash.
func humanSeconds(s float64) string {
	if s == 0 {
		return "–"
	}
	return time.Duration(s * float64(time.Second)).Round(time.Microsecond).String()
}
