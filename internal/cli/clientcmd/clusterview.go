package clientcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// view wraps a cluster status with methods that render it for the cluster status, nodes and
// partitions commands.
//
// Tables are built from a list of columns and rows of cells, and are formatted by a layout, which
// holds the terminal's width and color settings. A column written as {head: "keys"} is
// right-aligned. flexible("zone", 4) is a left-aligned column that may be truncated to 4 characters
// on a narrow terminal.
type view struct{ *status.View }

func newView(st *wire.ClusterStatus) *view { return &view{status.New(st)} }

// verdict colors text according to the severity of v.
func (s style) verdict(v status.Verdict, text string) string {
	switch v {
	case status.Unavailable:
		return s.red(text)
	case status.Degraded:
		return s.yellow(text)
	}
	return s.green(text)
}

// summaryText formats the summary at the top of the cluster status output: the verdict, the size of
// the cluster, and any problems.
func (v *view) summaryText(s layout, h status.Health) string {
	st := v.Status
	var out strings.Builder
	fmt.Fprintf(&out, "the cluster is %s%s\n", s.verdict(h.Verdict, h.Verdict.String()), s.yellow(h.Caveat()))
	if s.verbose {
		fmt.Fprintf(&out, "  id %s, epoch %d\n", st.ClusterID, st.Epoch)
	}
	keys := int64(0)
	bytes := int64(0)
	members := 0
	allLed := true
	for i := range st.Partitions {
		keys += st.Partitions[i].Keys
		allLed = allLed && !v.Down(st.Partitions[i].Leader)
	}
	for _, n := range st.Nodes {
		if n.State != wire.NodeRemoved {
			members++
			bytes += n.Bytes
		}
	}
	partitions := countOf(len(st.Partitions), "partition")
	counted := countOf(keys, "key")
	if !allLed {
		counted = "an unknown number of keys" // only leaders report the size of a partition
	}
	data := fmt.Sprintf("%s, %s of memory", counted, status.ByteSize(bytes))
	if v.Standalone() {
		fmt.Fprintf(&out, "  1 node, %s; %s; cluster version %d\n", partitions, data, st.PeerProtocol)
	} else {
		fmt.Fprintf(&out, "  %s, %s with a target of %s each; %s\n", countOf(members, "node"),
			partitions, countOf(max(st.Replicas, 1), "replica"), data)
		fmt.Fprintf(&out, "  %s; cluster version %d\n", v.metaGroupText(), st.PeerProtocol)
	}
	for _, text := range v.SplitOutlook() {
		fmt.Fprintf(&out, "  %s\n", text)
	}
	if st.ChangeLog != nil {
		fmt.Fprintf(&out, "  %s\n", status.ChangeLogReach(st.ChangeLog, time.UnixMilli(st.TimeMs)))
	}
	if st.Archive != nil {
		fmt.Fprintf(&out, "  %s\n", status.Archive(st.Archive))
	}
	if st.Standby != nil {
		fmt.Fprintf(&out, "  %s\n", status.Standby(st.Standby, time.UnixMilli(st.TimeMs)))
		fmt.Fprintf(&out, "  %s\n", status.StandbyUsers(st.Standby.DifferingUsers))
	}
	out.WriteString(s.findings(h.Findings, time.UnixMilli(st.TimeMs)))
	for _, text := range h.Notes {
		fmt.Fprintf(&out, "  %s %s\n", s.cyan("·"), text)
	}
	return out.String()
}

// metaGroupText describes the leader and voters of the meta group.
func (v *view) metaGroupText() string {
	meta := &v.Status.Meta
	voters := make([]string, len(meta.Voters))
	for i, id := range meta.Voters {
		voters[i] = v.Name(id)
	}
	slices.Sort(voters)
	return fmt.Sprintf("meta group led by %s, voters %s", v.nameOr(meta.Leader, "nobody"), strings.Join(voters, " "))
}

// nodesTable formats a table of all nodes, omitting the columns that do not apply to this cluster.
func (v *view) nodesTable(l layout, now time.Time) string {
	columns := []column{
		leftAligned("node"), flexible("address", 15),
		flexible("zone", 4), flexible("state", 8),
		{head: "leads"}, {head: "replicas"}, {head: "keys"}, {head: "memory"}, {head: "lag"}, {head: "joined"},
		flexible("version", 7), leftAligned("id"),
	}
	var rows [][]cell
	zones := false
	joined := false
	for i := range v.Status.Nodes {
		n := &v.Status.Nodes[i]
		zones = zones || n.Zone != ""
		joined = joined || n.Joined > 0
		keys := compactCount(n.Keys)
		memory := status.ByteSize(n.Bytes)
		lag := compactCount(int64(n.AppliedLag))
		if n.Absent() {
			// These figures are reported by the node itself, so they are unknown.
			keys = "–"
			memory = "–"
			lag = "–"
		}
		row := plainCells(n.Name, cmp.Or(n.Addr, "–"), n.Zone, n.State,
			status.Thousands(n.Leads), status.Thousands(n.Replicas),
			keys, memory, lag, v.joined(n, now), n.Version, n.ID)
		row[0].paint = style.bold
		row[3] = v.nodeState(n, now)
		rows = append(rows, row)
	}
	if !l.verbose {
		// Columns are removed from right to left, so that their indexes remain valid: ID (11),
		// joined (9), lag, replicas and leads (8, 5, 4), and zone (2).
		columns = omitColumn(columns, rows, 11)
	}
	if !joined {
		columns = omitColumn(columns, rows, 9)
	}
	if v.Standalone() {
		for _, replicationColumn := range []int{8, 5, 4} {
			columns = omitColumn(columns, rows, replicationColumn)
		}
	}
	if !zones {
		columns = omitColumn(columns, rows, 2)
	}
	return l.table(columns, rows)
}

// omitColumn deletes the column at the given index from every row, and returns the remaining
// columns.
func omitColumn(columns []column, rows [][]cell, at int) []column {
	for i := range rows {
		rows[i] = slices.Delete(rows[i], at, at+1)
	}
	return slices.Delete(columns, at, at+1)
}

// joined formats how long ago the node joined the cluster.
func (v *view) joined(n *wire.NodeStatus, now time.Time) string {
	if n.Joined == 0 {
		return "–"
	}
	return v.since(n.Joined, now) + " ago"
}

// nodeState returns the colored state cell for n. Unless the node is active or removed, the cell
// includes how long it has been in that state.
func (v *view) nodeState(n *wire.NodeStatus, now time.Time) cell {
	c := cell{text: n.State}
	since := ""
	if n.Since > 0 {
		since = " " + v.since(n.Since, now)
	}
	switch n.State {
	case wire.NodeActive:
		c.paint = style.green
	case wire.NodeDown:
		c.paint = style.red
		c.text += since
		if n.Draining {
			c.text += ", " + drainState(n)
		}
	case wire.NodeDraining:
		c.paint = style.yellow
		c.text = drainState(n) + since
	case wire.NodeJoining, wire.NodeUnqueryable, wire.NodeReturning:
		c.paint = style.yellow
		c.text += since
	case wire.NodeRemoved:
		c.paint = style.dim
	}
	return c
}

// drainState returns the state to display for a node that is being emptied: "leaving" or
// "draining".
func drainState(n *wire.NodeStatus) string {
	if n.Leaving {
		return "leaving"
	}
	return wire.NodeDraining
}

// partitionsTable formats a table of the given partitions.
func (v *view) partitionsTable(l layout, partitions []*wire.PartitionStatus) string {
	columns := []column{
		{head: "partition"},
		{head: "slots"},
		leftAligned("leader"),
		{head: "term"},
		{head: "keys"},
		{head: "memory"},
		flexible("followers", 9),
		leftAligned("state"),
	}
	var rows [][]cell
	for _, p := range partitions {
		row := plainCells(strconv.Itoa(p.Number), status.Slots(p),
			v.nameOr(p.Leader, "–"), strconv.FormatUint(p.Term, 10),
			compactCount(p.Keys), status.ByteSize(p.Bytes), v.followers(p), "")
		text, state := v.PartitionState(p)
		row[7] = cell{text, func(s style, text string) string { return s.verdict(state, text) }}
		rows = append(rows, row)
	}
	if !l.verbose {
		// Column 3 is the Raft term.
		columns = omitColumn(columns, rows, 3)
	}
	return l.table(columns, rows)
}

// followers lists every replica of p except the leader.
func (v *view) followers(p *wire.PartitionStatus) string {
	var list []string
	for _, r := range p.Replicas {
		if r.Node != p.Leader {
			list = append(list, markedName(v.Replica(p.Number, r)))
		}
	}
	return strings.Join(list, " ")
}

// markedName returns the name of a replica's node. A "+" marks a learner, and a "!" marks a replica
// that is corrupt or whose node is down.
func markedName(r status.Replica) string {
	switch {
	case r.Unusable:
		return "!" + r.Node
	case r.Learner:
		return "+" + r.Node
	}
	return r.Node
}

// movesTable formats a table of the replica moves in progress, truncated if there are many.
func (v *view) movesTable(l layout) string {
	const maxRows = 20
	moves := v.Status.Moves
	columns := []column{
		{head: "partition"},
		leftAligned("from"),
		leftAligned("to"),
		flexible("step", 8),
		leftAligned(""),
		{head: "done"},
		{head: "moved"},
		{head: "rate"},
		{head: "left"},
	}
	var rows [][]cell
	for _, m := range moves[:min(len(moves), maxRows)] {
		left := "–"
		moved := "–"
		switch {
		case m.SecondsLeft > 0 && m.Percent < 100:
			left = formatDuration(time.Duration(m.SecondsLeft) * time.Second)
		// A negative value means that there is no estimate, and keeps the dash.
		case m.SecondsLeft == 0:
			left = "< 1s"
		}
		if m.BytesTotal > 0 {
			moved = status.ByteSize(m.BytesDone) + " of " + status.ByteSize(m.BytesTotal)
		}
		row := plainCells(strconv.Itoa(m.Partition), v.nameOr(m.From, "–"), v.nameOr(m.To, "–"), m.Step,
			shortBar(m.Percent/100), fmt.Sprintf("%.0f %%", m.Percent),
			moved, status.ByteSize(m.BytesPerSecond)+"/s", left)
		row[4].paint = style.cyan
		rows = append(rows, row)
	}
	text := l.table(columns, rows)
	if more := len(moves) - maxRows; more > 0 {
		text += fmt.Sprintf("  … and %s more\n", status.Thousands(more))
	}
	return text
}

// transactionsText summarizes the transactions that span partitions, or returns "" if there are
// none. Its table lists the commands and scripts most often involved. Each row shows their share of
// such writes, their key patterns, and the same patterns with a hash tag that would keep the keys
// in one partition.
func (v *view) transactionsText(l layout) string {
	lines := v.Transactions()
	if len(lines) == 0 || len(v.Status.Partitions) == 1 {
		return ""
	}
	text := fmt.Sprintf("\ntransactions across partitions\n  %s\n", strings.Join(lines, "\n  "))
	t := v.Status.Transactions
	var rows [][]cell
	for _, c := range t.CrossPartition {
		row := plainCells(c.Request, status.Percent(c.Writes, t.Recent.Across),
			cmp.Or(strings.Join(c.Keys, " "), "–"), cmp.Or(strings.Join(c.Tagged, " "), "–"))
		row[3].paint = style.cyan
		rows = append(rows, row)
	}
	if len(rows) > 0 {
		text += "\n" + l.table([]column{
			flexible("crosses most", 15),
			{head: "share"},
			flexible("keys", 12),
			flexible("with a hash tag", 15),
		}, rows)
	}
	return text
}

// compactCount formats a count, abbreviating it with M or G if it is large.
func compactCount(n int64) string {
	switch {
	case n < 10_000_000:
		return status.Thousands(n)
	case n < 10_000_000_000:
		return fmt.Sprintf("%.1f M", float64(n)/1e6)
	}
	return fmt.Sprintf("%.1f G", float64(n)/1e9)
}

// shortBar returns a progress bar that is narrow enough for a table cell.
func shortBar(share float64) string {
	const width = 8
	full := int(min(max(share, 0), 1) * width)
	return strings.Repeat("█", full) + strings.Repeat("░", width-full)
}

// nameOr returns the name of the node with the given ID, or fallback if id is empty.
func (v *view) nameOr(id, fallback string) string {
	if id == "" {
		return fallback
	}
	return v.Name(id)
}

// since formats the time elapsed since ms, a Unix time in milliseconds, in whole seconds. It
// prefers the cluster's clock to now, and never returns less than one second, even if ms is in the
// future.
func (v *view) since(ms int64, now time.Time) string {
	return formatDuration(max(v.Now(now).Sub(time.UnixMilli(ms)).Truncate(time.Second), time.Second))
}
