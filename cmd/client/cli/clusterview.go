package cli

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

// view is a status, prepared for display.
type view struct{ *status.View }

func newView(st *wire.ClusterStatus) *view { return &view{status.New(st)} }

// verdict paints text in the colour of a verdict.
func (s style) verdict(v status.Verdict, text string) string {
	switch v {
	case status.Unavailable:
		return s.red(text)
	case status.Degraded:
		return s.yellow(text)
	}
	return s.green(text)
}

// summaryText returns the first lines of a status.
func (v *view) summaryText(s style, h status.Health) string {
	st := v.Status
	var out strings.Builder
	fmt.Fprintf(&out, "cluster %s at epoch %d is %s\n", s.bold(st.ClusterID[:min(status.ShortID, len(st.ClusterID))]),
		st.Epoch, s.verdict(h.Verdict, h.Verdict.String()))
	keys := int64(0)
	bytes := int64(0)
	members := 0
	for i := range st.Partitions {
		keys += st.Partitions[i].Keys
	}
	for i := range st.Nodes {
		if st.Nodes[i].State != wire.NodeRemoved {
			members++
			bytes += st.Nodes[i].Bytes
		}
	}
	fmt.Fprintf(&out, "  %s, %s, %s wanted of each; %s, %s of memory\n", countOf(members, "node"),
		countOf(len(st.Partitions), "partition"), countOf(max(st.Replicas, 1), "replica"),
		countOf(int(keys), "key"), byteSize(float64(bytes)))
	leader := "nobody"
	if st.Meta.Leader != "" {
		leader = v.ID(st.Meta.Leader)
	}
	voters := make([]string, len(st.Meta.Voters))
	for i, id := range st.Meta.Voters {
		voters[i] = v.ID(id)
	}
	fmt.Fprintf(&out, "  meta group led by %s, voters %s", leader, strings.Join(voters, " "))
	if st.PeerProtocol > 0 {
		fmt.Fprintf(&out, "; peer protocol %d", st.PeerProtocol)
	}
	fmt.Fprintln(&out)
	if st.History != nil {
		fmt.Fprintf(&out, "  %s\n", status.History(st.History, time.UnixMilli(st.TimeMs)))
	}
	if st.Archive != nil {
		fmt.Fprintf(&out, "  %s\n", status.Archive(st.Archive))
	}
	if st.Standby != nil {
		fmt.Fprintf(&out, "  %s\n", status.Standby(st.Standby, time.UnixMilli(st.TimeMs)))
	}
	for _, r := range h.Reasons {
		fmt.Fprintf(&out, "  %s %s\n", s.verdict(r.Verdict, "!"), r.Text)
	}
	for _, text := range h.Notes {
		fmt.Fprintf(&out, "  %s %s\n", s.cyan("·"), text)
	}
	return out.String()
}

// nodesTable lists all nodes. It omits columns without information.
func (v *view) nodesTable(out *strings.Builder, s style, width int, now time.Time) {
	columns := []column{
		{head: "node", left: true}, {head: "address", left: true, flexible: true, least: 15},
		{head: "zone", left: true, flexible: true, least: 4}, {head: "state", left: true, flexible: true, least: 8},
		{head: "leads"}, {head: "replicas"}, {head: "keys"}, {head: "memory"}, {head: "lag"}, {head: "joined"},
		{head: "version", left: true, flexible: true, least: 7},
	}
	var rows [][]cell
	zones, joined := false, false
	for i := range v.Status.Nodes {
		n := &v.Status.Nodes[i]
		zones, joined = zones || n.Zone != "", joined || n.Joined > 0
		row := plainCells(v.ID(n.ID), cmp.Or(n.Addr, "–"), n.Zone, n.State,
			status.Thousands(int64(n.Leads)), status.Thousands(int64(n.Replicas)),
			compact(n.Keys), byteSize(float64(n.Bytes)), compact(int64(n.AppliedLag)), v.joined(n, now), n.Version)
		row[0].paint = style.bold
		row[3] = v.nodeState(n, now)
		rows = append(rows, row)
	}
	omit := func(column int) {
		columns = slices.Delete(columns, column, column+1)
		for i := range rows {
			rows[i] = slices.Delete(rows[i], column, column+1)
		}
	}
	if !joined {
		omit(9)
	}
	if !zones {
		omit(2)
	}
	drawTable(out, s, width, columns, rows)
}

// joined returns how long ago a node became a member.
func (v *view) joined(n *wire.NodeStatus, now time.Time) string {
	if n.Joined == 0 {
		return "–"
	}
	return span(max(v.Now(now).Sub(time.UnixMilli(n.Joined)).Truncate(time.Second), time.Second)) + " ago"
}

func (v *view) nodeState(n *wire.NodeStatus, now time.Time) cell {
	c := cell{text: n.State}
	since := ""
	if n.Since > 0 {
		since = " " + span(max(v.Now(now).Sub(time.UnixMilli(n.Since)).Truncate(time.Second), time.Second))
	}
	switch n.State {
	case wire.NodeActive:
		c.paint = style.green
	case wire.NodeDown:
		c.paint, c.text = style.red, c.text+since
		if n.Draining {
			c.text += ", " + emptying(n)
		}
	case wire.NodeDraining:
		c.paint, c.text = style.yellow, emptying(n)+since
	case wire.NodeJoining:
		c.paint, c.text = style.yellow, c.text+since
	case wire.NodeRemoved:
		c.paint = style.dim
	}
	return c
}

// emptying returns the reason why a node is being emptied.
func emptying(n *wire.NodeStatus) string {
	if n.Leaving {
		return "leaving"
	}
	return wire.NodeDraining
}

// partitionsTable lists the partitions for which keep returns true.
func (v *view) partitionsTable(
	out *strings.Builder, s style, width int, keep func(*wire.PartitionStatus) bool,
) (shown int) {
	columns := []column{
		{head: "partition"},
		{head: "slots"},
		{head: "leader", left: true},
		{head: "term"},
		{head: "keys"},
		{head: "memory"},
		{head: "followers", left: true, flexible: true, least: 9},
		{head: "state", left: true},
	}
	var rows [][]cell
	for i := range v.Status.Partitions {
		p := &v.Status.Partitions[i]
		if !keep(p) {
			continue
		}
		leader := "–"
		if p.Leader != "" {
			leader = v.ID(p.Leader)
		}
		row := plainCells(strconv.Itoa(p.Number), status.Slots(p),
			leader, strconv.FormatUint(p.Term, 10),
			compact(p.Keys), byteSize(float64(p.Bytes)), v.followers(p), "")
		text, state := v.PartitionState(p)
		row[7] = cell{text, func(s style, text string) string { return s.verdict(state, text) }}
		rows = append(rows, row)
	}
	drawTable(out, s, width, columns, rows)
	return len(rows)
}

// followers lists all replicas except the leader. + marks a learner, and ! a replica that is damaged or on
// a node that is down.
func (v *view) followers(p *wire.PartitionStatus) string {
	var list []string
	for i := range p.Replicas {
		r := &p.Replicas[i]
		if r.Node == p.Leader {
			continue
		}
		mark := ""
		switch {
		case v.Down(r.Node), v.Damaged(p.Number, r.Node):
			mark = "!"
		case r.Role == wire.ReplicaLearner:
			mark = "+"
		}
		list = append(list, mark+v.ID(r.Node))
	}
	return strings.Join(list, " ")
}

// movesTable lists the first moves.
func (v *view) movesTable(out *strings.Builder, s style, width int) {
	const most = 20
	moves := v.Status.Moves
	columns := []column{
		{head: "partition"},
		{head: "from", left: true},
		{head: "to", left: true},
		{head: "step", left: true, flexible: true, least: 8},
		{head: "", left: true},
		{head: "done"},
		{head: "moved"},
		{head: "rate"},
		{head: "left"},
	}
	var rows [][]cell
	for i := range moves[:min(len(moves), most)] {
		m := &moves[i]
		from, to := "–", "–"
		if m.From != "" {
			from = v.ID(m.From)
		}
		if m.To != "" {
			to = v.ID(m.To)
		}
		left, moved := "–", "–"
		switch {
		case m.SecondsLeft > 0 && m.Percent < 100:
			left = span(time.Duration(m.SecondsLeft) * time.Second)
		case m.SecondsLeft == 0:
			left = "< 1s"
		}
		if m.BytesTotal > 0 {
			moved = byteSize(float64(m.BytesDone)) + " of " + byteSize(float64(m.BytesTotal))
		}
		row := plainCells(strconv.Itoa(m.Partition), from, to, m.Step,
			shortBar(m.Percent/100), fmt.Sprintf("%.0f %%", m.Percent),
			moved, byteSize(float64(m.BytesPerSecond))+"/s", left)
		row[4].paint = style.cyan
		rows = append(rows, row)
	}
	drawTable(out, s, width, columns, rows)
	if more := len(moves) - most; more > 0 {
		fmt.Fprintf(out, "  … and %s more\n", status.Thousands(int64(more)))
	}
}

// transactionsText describes the transactions across partitions, if there are any.
func (v *view) transactionsText(out *strings.Builder, s style, width int) {
	lines := v.Transactions()
	if len(lines) == 0 {
		return
	}
	fmt.Fprintf(out, "\ntransactions across partitions\n  %s\n", strings.Join(lines, "\n  "))
	t := v.Status.Transactions
	var rows [][]cell
	for _, c := range t.Crossings {
		row := plainCells(c.Request, status.Percent(c.Writes, t.Recent.Across),
			cmp.Or(strings.Join(c.Keys, " "), "–"), cmp.Or(strings.Join(c.Tagged, " "), "–"))
		row[3].paint = style.cyan
		rows = append(rows, row)
	}
	if len(rows) > 0 {
		out.WriteByte('\n')
		drawTable(out, s, width, []column{
			{head: "crosses most", left: true, flexible: true, least: 15},
			{head: "share"},
			{head: "keys", left: true, flexible: true, least: 12},
			{head: "with a hash tag", left: true, flexible: true, least: 15},
		}, rows)
	}
}

// compact formats a number with few characters.
func compact(n int64) string {
	switch {
	case n < 10_000_000:
		return status.Thousands(n)
	case n < 10_000_000_000:
		return fmt.Sprintf("%.1f M", float64(n)/1e6)
	}
	return fmt.Sprintf("%.1f G", float64(n)/1e9)
}

// shortBar is a progress bar for a table.
func shortBar(share float64) string {
	const width = 8
	full := int(min(max(share, 0), 1) * width)
	return strings.Repeat("█", full) + strings.Repeat("░", width-full)
}
