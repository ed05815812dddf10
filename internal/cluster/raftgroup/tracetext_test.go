package raftgroup_test

import (
	"fmt"
	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"maps"
	"math"
	"slices"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// This file formats the output of the trace tests (see trace_test.go): the messages between nodes,
// each node's state changes, and the table of logs. The texts appear verbatim in testdata/traces.

// printedState is a replica's state as it was last printed.
type printedState struct {
	role       raft.StateType
	term, lead uint64
	last       uint64
	committed  uint64
}

// printf buffers a line of output about the node, until the next call to flush.
func (n *traceNode) printf(format string, args ...any) {
	n.lines = append(n.lines, fmt.Sprintf("      %d %s\n", n.id, fmt.Sprintf(format, args...)))
}

func (n *traceNode) flush() {
	for _, line := range n.lines {
		n.out.WriteString(line)
	}
	n.lines = n.lines[:0]
}

// printRecords prints any log entries that were overwritten.
func (n *traceNode) printRecords() {
	first := map[uint32]uint64{}
	for i := range n.fx.Records {
		rec := &n.fx.Records[i]
		p := n.parts[rec.Group]
		if !IsEntry(rec.Type) {
			continue
		}
		// Writing at an existing index truncates the log from there. Print that once per group.
		if rec.Index <= p.seen.last && first[rec.Group] == 0 {
			first[rec.Group] = rec.Index
			n.printf("removes %s from its log", span(rec.Index, p.seen.last))
		}
		p.seen.last = rec.Index
	}
}

func span(first, last uint64) string {
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d-%d", first, last)
}

// printChanges prints role changes and the entries that a leader has newly committed.
func (n *traceNode) printChanges() {
	for _, group := range slices.Sorted(maps.Keys(n.parts)) {
		p := n.parts[group]
		r := n.h.ReplicaState(group)
		now := printedState{r.Role, r.Term, r.Leader, r.Last, r.Commit}
		was := p.seen
		p.seen = now
		in := partitionSuffix(group)
		switch {
		case now.role != was.role && now.role == raft.StatePreCandidate:
			n.printf("is a pre-candidate%s: it asks whether it could win", in)
		case now.role == raft.StateCandidate && (now.role != was.role || now.term != was.term):
			n.printf("is a candidate in term %d%s, and votes for itself", now.term, in)
		case now.role == raft.StateLeader && now.role != was.role:
			n.printf("is the LEADER in term %d%s", now.term, in)
		case now.role == raft.StateFollower && was.role == raft.StateLeader && now.lead == 0 && now.term == was.term:
			n.printf("steps down%s: it does not hear from a majority", in)
		case now.role == raft.StateFollower && was.role == raft.StateLeader && now.lead == 0:
			n.printf("steps down%s: term %d has begun", in, now.term)
		case now.role == raft.StateFollower && now.lead != was.lead && now.lead != 0:
			n.printf("follows %d in term %d%s", now.lead, now.term, in)
		}
		if now.role == raft.StateLeader && now.committed > was.committed {
			n.printf("commits %s%s", span(was.committed+1, now.committed), in)
		}
	}
}

// partitionSuffix returns the text that names group in the output, which is empty for the default
// group.
func partitionSuffix(group uint32) string {
	if group == testGroup {
		return ""
	}
	return fmt.Sprintf(" of partition %d", group)
}

// text returns the description of a message.
func (tr *trace) text(l *envelope) string {
	switch {
	case l.round != nil && l.round.Seq > math.MaxInt64 && l.round.IsResponse:
		return "pong"
	case l.round != nil && l.round.Seq > math.MaxInt64:
		return "ping"
	case l.round != nil && l.round.IsResponse:
		return "read round: yes"
	case l.round != nil:
		return fmt.Sprintf("read round: does %d still lead?", l.from)
	case l.snapshot != nil:
		return fmt.Sprintf("snapshot of the state at index %d", l.snapshot.state.Index)
	}
	text := tr.raftText(l.m)
	if l.group != testGroup {
		text = fmt.Sprintf("partition %d: %s", l.group, text)
	}
	return text
}

func (tr *trace) raftText(m *raftpb.Message) string {
	verdict := "yes"
	if m.GetReject() {
		verdict = "no"
	}
	switch m.GetType() {
	case raftpb.MsgPreVote:
		return fmt.Sprintf("pre-vote request for term %d, last entry %s", m.GetTerm(), position(m.GetIndex(), m.GetLogTerm()))
	case raftpb.MsgPreVoteResp:
		return "pre-vote: " + verdict
	case raftpb.MsgVote:
		return fmt.Sprintf("vote request for term %d, last entry %s", m.GetTerm(), position(m.GetIndex(), m.GetLogTerm()))
	case raftpb.MsgVoteResp:
		return "vote: " + verdict
	case raftpb.MsgTimeoutNow:
		return "start an election now"
	case raftpb.MsgApp:
		if len(m.GetEntries()) == 0 {
			return fmt.Sprintf("no new entries after %s, committed up to %d", position(m.GetIndex(), m.GetLogTerm()), m.GetCommit())
		}
		return fmt.Sprintf("append %s after %s, committed up to %d", tr.entries(m.GetEntries()), position(m.GetIndex(), m.GetLogTerm()), m.GetCommit())
	case raftpb.MsgAppResp:
		switch {
		case m.GetReject():
			return fmt.Sprintf("refused: its log differs at %d; it may be equal up to %s", m.GetIndex(), position(m.GetRejectHint(), m.GetLogTerm()))
		case m.GetIndex() == 0: // a response to a deposed leader
			return fmt.Sprintf("term %d has begun", m.GetTerm())
		}
		return fmt.Sprintf("has the log up to %d", m.GetIndex())
	case raftpb.MsgHeartbeat:
		if m.Context != nil {
			return "heartbeat for a read"
		}
		return fmt.Sprintf("heartbeat of term %d", m.GetTerm())
	case raftpb.MsgHeartbeatResp:
		return "heartbeat answered"
	}
	return m.GetType().String()
}

// position formats a log position. For example, "7 (t2)" is index 7 in term 2.
func position(index, term uint64) string {
	if index == 0 {
		return "0"
	}
	return fmt.Sprintf("%d (t%d)", index, term)
}

func (tr *trace) entries(all []*raftpb.Entry) string {
	texts := make([]string, len(all))
	for i, e := range all {
		texts[i] = fmt.Sprintf("%d (%s)", e.GetIndex(), tr.entry(e))
	}
	return strings.Join(texts, ", ")
}

// entry returns a description of an entry's term and content.
func (tr *trace) entry(e *raftpb.Entry) string {
	// A dash stands for an entry without data.
	text := "-"
	switch RecordType(e) {
	case RecordConf:
		var cc raftpb.ConfChangeV2
		if err := proto.Unmarshal(e.Data, &cc); err != nil {
			tr.t.Fatal(err)
		}
		text = changeText(&cc)
	case RecordEntry:
		// The keys of names omit the entry's 16-byte header (command.HeaderBytes).
		text = tr.names[string(e.Data[16:])]
	}
	return fmt.Sprintf("t%d %s", e.GetTerm(), text)
}

func changeText(cc *raftpb.ConfChangeV2) string {
	// In Raft, an empty change ends a joint configuration.
	if len(cc.Changes) == 0 {
		return "leave joint"
	}
	var all []string
	for _, change := range cc.Changes {
		kind := map[raftpb.ConfChangeType]string{
			raftpb.ConfChangeAddNode: "voter", raftpb.ConfChangeAddLearnerNode: "learner", raftpb.ConfChangeRemoveNode: "remove",
		}[change.GetType()]
		all = append(all, fmt.Sprintf("%s %d", kind, change.GetNodeId()))
	}
	return strings.Join(all, ", ")
}

func members(c *Configuration) string {
	text := fmt.Sprintf("voters %v", c.Voters)
	if c.Joint() {
		text = fmt.Sprintf("JOINT, voters %v and %v", c.Outgoing, c.Voters)
	}
	if len(c.Learners) > 0 {
		text += fmt.Sprintf(", learners %v", c.Learners)
	}
	return text
}

// status prints the logs of all replicas as a table with one column per index.
func (tr *trace) status() {
	var groups []uint32
	for _, n := range tr.nodes {
		n.h.Groups(func(g uint32) { groups = append(groups, g) })
	}
	slices.Sort(groups)
	for _, g := range slices.Compact(groups) {
		tr.drawLogs(g)
	}
}

// drawLogs prints one row for each replica of group. Compacted entries appear as "..", and
// uncommitted entries are in parentheses.
func (tr *trace) drawLogs(group uint32) {
	rows := [][]string{{"", "", "index"}}
	first := uint64(math.MaxUint64)
	last := uint64(0)
	for _, n := range tr.nodes {
		if r := n.h.ReplicaState(group); r != nil {
			first = min(first, r.Offset+1)
			last = max(last, r.Last)
		}
	}
	for i := first; i <= last; i++ {
		rows[0] = append(rows[0], fmt.Sprint(i))
	}
	for _, n := range tr.nodes {
		r := n.h.ReplicaState(group)
		if r == nil {
			continue
		}
		row := []string{fmt.Sprint(n.id), role(r), fmt.Sprintf("term %d", r.Term)}
		commit := r.Commit
		for i := first; i <= r.Last; i++ {
			cell := ".."
			if i > r.Offset {
				// Offset is the last compacted index, so Entries[0] has index Offset+1.
				cell = tr.entry(r.Entries[i-r.Offset-1])
			}
			if i > commit {
				cell = "(" + cell + ")"
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	if group != testGroup {
		fmt.Fprintf(&tr.out, "partition %d\n", group)
	}
	tr.table(rows)
}

func role(r *ReplicaState) string {
	switch {
	case r.Role == raft.StateLeader:
		return "leader"
	case r.Role == raft.StateCandidate:
		return "candidate"
	case r.Role == raft.StatePreCandidate:
		return "pre-candidate"
	case slices.Contains(r.Conf.Learners, r.Replica):
		return "learner"
	case !r.Conf.Has(r.Replica):
		return "no member"
	}
	return "follower"
}

// table writes rows with aligned columns.
func (tr *trace) table(rows [][]string) {
	width := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			width[i] = max(width[i], len(cell))
		}
	}
	for _, row := range rows {
		var b strings.Builder
		for i, cell := range row {
			fmt.Fprintf(&b, "%-*s  ", width[i], cell)
		}
		tr.out.WriteString(strings.TrimRight(b.String(), " ") + "\n")
	}
}
