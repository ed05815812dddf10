package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/members"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/replicas"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// statusCollector makes the status of the whole cluster from the reports of all nodes, and the
// statistics of this node.
type statusCollector struct {
	dir          *datadir.Dir
	set          *partition.Set
	meta         *metagroup.Replica
	loop         *raftgroup.Loop
	network      *peers.Network
	peers        *peers.States
	leaders      *peers.Leaders
	member       *members.Member
	lost         *replicas.Lost
	splitMeter   *traffic.SplitMeter
	o            *ClusterOptions
	self         ring.NodeID
	sender       *snapshots.Sender
	receiver     *snapshots.Receiver
	changeLog    *changes.Log
	clockJumps   *atomic.Uint64 // of the node
	standby      *standby.State
	transactions *traffic.TransactionMeter
}

// nodeReport is a node's part of a cluster status.
type nodeReport struct {
	Node       wire.NodeStatus        `json:"node"`
	Partitions []wire.PartitionStatus `json:"partitions"` // partitions that the node leads
	Sends      []snapshots.SendReport `json:"sends,omitempty"`

	Transactions *wire.TransactionStatus   `json:"transactions,omitempty"`
	Usage        *traffic.UsageReport      `json:"usage,omitempty"`
	History      []changelog.Span          `json:"history,omitempty"`
	Holds        []changelog.RetentionHold `json:"holds,omitempty"`
	Archive      *wire.ArchiveStatus       `json:"archive,omitempty"`
}

// local returns this node's part of a cluster status.
func (c *statusCollector) local() nodeReport {
	r := nodeReport{Sends: c.sender.Reports(), Transactions: c.transactions.Report()}
	if view := c.meta.View(); view != nil {
		if rules := metagroup.SplitRules(view); rules.Auto || rules.PerNode > 0 {
			r.Usage = c.splitMeter.Report()
		}
	}
	r.History = c.changeLog.Recorder().Spans()
	r.Holds = c.changeLog.Recorder().Holds()
	if c.o.Archiver != nil {
		r.Archive = c.o.Archiver.Status()
	}
	r.Node.Admission, r.Node.ClockJumps = c.network.Admission(), c.clockJumps.Load()
	if settings := c.o.Settings; settings != nil {
		r.Node.Settings = settings()
	}
	if c.o.UsersProblem != nil {
		r.Node.UsersProblem = c.o.UsersProblem()
	}
	for _, group := range c.lost.DamagedGroups() {
		r.Node.Damaged = append(r.Node.Damaged, int(group)-1)
	}
	partitions := c.set.Present()
	tables := make([]store.Stats, len(partitions))
	for i, p := range partitions { // not on the worker: a long entry may hold a stripe
		tables[i] = p.Table.Stats()
	}
	c.loop.DoAndWait(func() {
		for i, p := range partitions {
			mode := p.Mode()
			if mode == partition.ModeAbsent {
				continue
			}
			keys, bytes := int64(tables[i].Entries-tables[i].Staging), tables[i].Bytes
			r.Node.Replicas++
			r.Node.Keys += keys
			r.Node.Bytes += bytes
			part := wire.PartitionStatus{Number: i, Keys: keys, Bytes: bytes, Leader: c.self.String()}
			if mode != partition.ModeRaft {
				r.Node.Leads++
				part.Replicas = []wire.ReplicaStatus{
					{Node: c.self.String(), ID: raftgroup.FirstReplica, Role: wire.ReplicaVoter, Match: p.State().Index},
				}
				part.Commit = p.State().Index
				r.Partitions = append(r.Partitions, part)
				continue
			}
			st, ok := c.loop.Host().Status(partition.GroupID(i))
			if !ok {
				continue
			}
			r.Node.AppliedLag += st.Commit - min(st.Applied, st.Commit)
			if st.Leads {
				r.Node.Leads++
				c.fillPartition(&part, &st)
				r.Partitions = append(r.Partitions, part)
			}
		}
	})
	return r
}

// fillPartition adds the leader's view of a partition. On the worker.
func (c *statusCollector) fillPartition(part *wire.PartitionStatus, st *raftgroup.Status) {
	part.Term = st.Term
	part.Commit = st.Commit
	part.Epoch = st.Conf.Index
	progress := map[uint64]raftgroup.Progress{}
	c.loop.Host().Progress(st.Group, func(p raftgroup.Progress) { progress[p.ID] = p })
	for _, rep := range st.Conf.Replicas() {
		s := wire.ReplicaStatus{
			Node:  rep.Node.String(),
			ID:    rep.ID,
			Role:  wire.ReplicaVoter,
			Match: progress[rep.ID].Match,
		}
		if rep.Role == raftgroup.Learner {
			s.Role = wire.ReplicaLearner
		}
		switch p := progress[rep.ID]; {
		case rep.ID == st.Replica:
			s.Match = st.Last
		case p.Snapshot:
			s.State = "snapshot"
		case p.CaughtUp:
			s.State = "replicate"
		default:
			s.State = "probe"
		}
		part.Replicas = append(part.Replicas, s)
	}
}

// ClusterStatus asks all nodes for their state. The node must be ready, and have a data directory.
func (n *Node) ClusterStatus(ctx context.Context) *wire.ClusterStatus {
	return n.status.collect(ctx)
}

// collect combines the reports of all nodes.
func (c *statusCollector) collect(ctx context.Context) *wire.ClusterStatus {
	view := c.meta.View()
	reports := peers.AskAll(ctx, c.network, peers.CallStatus, c.local())
	s := &wire.ClusterStatus{
		TimeMs:       time.Now().UnixMilli(),
		ClusterID:    c.dir.Cluster.String(),
		Node:         c.self.String(),
		Epoch:        view.Epoch,
		Paused:       view.Paused,
		Replicas:     view.Replicas,
		PeerProtocol: int(metagroup.AgreedVersion(view)),
		Partitions:   make([]wire.PartitionStatus, view.Slots().Len()),
		Moves:        []wire.MoveStatus{},
		Nodes:        []wire.NodeStatus{},
	}
	if leader, term := c.leaders.Get(0); !leader.IsZero() {
		s.Meta.Leader, s.Meta.Term = leader.String(), term
	}
	roles := map[ring.NodeID]string{}
	for _, r := range view.Meta.Actual {
		roles[r.Node] = r.Role.String()
		if r.Role == meta.Voter {
			s.Meta.Voters = append(s.Meta.Voters, r.Node.String())
		}
	}
	targets, replicaCounts := map[ring.NodeID]int{}, map[ring.NodeID]int{}
	for i := range view.Placements {
		for _, r := range view.Placements[i].Target {
			targets[r.Node]++
		}
		for _, r := range view.Placements[i].Actual {
			replicaCounts[r.Node]++
		}
	}
	for i := range view.Members {
		m := &view.Members[i]
		report, answers := reports[m.ID]
		node := report.Node
		if !answers {
			node.Replicas = replicaCounts[m.ID]
		}
		c.describeMember(&node, m, answers)
		node.Meta, node.Target = roles[m.ID], targets[m.ID]
		s.Nodes = append(s.Nodes, node)
	}
	for i := range s.Partitions {
		s.Partitions[i] = wire.PartitionStatus{Number: i, Replicas: []wire.ReplicaStatus{}}
	}
	for _, r := range reports {
		for _, part := range r.Partitions {
			if part.Number < len(s.Partitions) && part.Term >= s.Partitions[part.Number].Term {
				s.Partitions[part.Number] = part
			}
		}
	}
	slots := view.Slots()
	for i := range view.Placements {
		if pl := &view.Placements[i]; pl.Splitting() && pl.From.Partition < len(s.Partitions) {
			s.Partitions[pl.From.Partition].Splitting = i
		}
	}
	for i := range s.Partitions {
		pl := &view.Placements[i]
		if first, last := slots.Range(i); first <= last {
			s.Partitions[i].Slots = [2]int{int(first), int(last)}
		}
		if len(s.Partitions[i].Replicas) == 0 {
			c.describeLeaderless(&s.Partitions[i], pl)
		}
		s.Partitions[i].Moving = !pl.Converged()
		for _, r := range pl.Target {
			s.Partitions[i].Target = append(s.Partitions[i].Target, r.Node.String())
		}
	}
	for _, m := range meta.Moves(view) {
		s.Moves = append(s.Moves, moveStatus(&m, &s.Partitions[m.Partition], reports))
	}
	var transactions []*wire.TransactionStatus
	usage := map[ring.NodeID]*traffic.UsageReport{}
	var spans []changelog.Span
	var holds []changelog.RetentionHold
	for id, r := range reports {
		transactions = append(transactions, r.Transactions)
		usage[id] = r.Usage
		spans = append(spans, r.History...)
		holds = append(holds, r.Holds...)
	}
	s.ChangeLog = historyStatus(len(s.Partitions), spans, holds)
	s.Archive = archiveStatus(view, s, reports)
	s.Standby = c.standby.Status(c.set.Now())
	s.MovesWaiting = meta.Waiting(view)
	s.TargetsChange = !meta.KeepsTargets(view, metagroup.LeadersTogether(view))
	s.Splits = traffic.SplitStatus(view, usage)
	s.Transactions = traffic.MergeTransactions(view, transactions)
	return s
}

// describeLeaderless fills the status of a partition from the meta state, because its leader has not answered.
func (c *statusCollector) describeLeaderless(part *wire.PartitionStatus, pl *meta.Placement) {
	if leader, term := c.leaders.Get(partition.GroupID(part.Number)); !leader.IsZero() {
		part.Leader, part.Term = leader.String(), term
	}
	for _, r := range pl.Actual {
		part.Replicas = append(part.Replicas, wire.ReplicaStatus{
			Node: r.Node.String(),
			ID:   uint64(r.ID),
			Role: r.Role.String(),
		})
	}
}

// moveStatus describes the progress of a move. It uses the bytes of the snapshot that the leader has sent,
// or the part of the log that the new replica has. Bytes are converted to memory size, because the
// snapshot's file may have another size.
func moveStatus(m *meta.Move, part *wire.PartitionStatus, reports map[ring.NodeID]nodeReport) wire.MoveStatus {
	s := wire.MoveStatus{Partition: m.Partition, SecondsLeft: -1, BytesTotal: part.Bytes}
	s.From, s.To = nodeName(m.From), nodeName(m.To)
	switch m.Step {
	case meta.Adding:
		s.Step = wire.MoveLearner
	case meta.Copying:
		s.Step = wire.MoveCatchingUp
		for _, r := range reports {
			for _, at := range r.Sends {
				if at.Partition == m.Partition && at.To == m.To {
					fillMove(&at, &s)
				}
			}
		}
		for _, r := range part.Replicas {
			if r.Node == s.To && part.Commit > 0 && r.Match > 0 {
				s.BytesDone = share(part.Bytes, int64(min(r.Match, part.Commit)), int64(part.Commit))
			}
		}
	case meta.Removing:
		s.Step, s.BytesDone = wire.MoveRemoving, part.Bytes
	}
	if s.BytesTotal > 0 {
		s.BytesDone = min(s.BytesDone, s.BytesTotal)
		s.Percent = 100 * float64(s.BytesDone) / float64(s.BytesTotal)
	}
	if s.BytesPerSecond > 0 {
		s.SecondsLeft = (s.BytesTotal - s.BytesDone) / s.BytesPerSecond
	}
	return s
}

// fillMove adds the progress of sending the snapshot.
func fillMove(r *snapshots.SendReport, s *wire.MoveStatus) {
	s.BytesDone = share(s.BytesTotal, r.Sent, r.Total)
	s.BytesPerSecond = share(s.BytesDone, 1000, r.TookMs)
}

// share returns whole × part ÷ of without overflow; 0 if of is 0.
func share(whole, part, of int64) int64 {
	if of <= 0 {
		return 0
	}
	return int64(float64(whole) * float64(part) / float64(of))
}

// describeMember adds the node's data from the meta state. A node that does not answer is shown as
// down, even before the cluster has marked it as down. Otherwise `cluster status --wait` could
// report a healthy cluster too early.
func (c *statusCollector) describeMember(s *wire.NodeStatus, m *meta.Member, answers bool) {
	s.ID = m.ID.String()
	s.Addr = m.Addr
	s.PeerAddr = m.PeerAddr
	s.AdminAddr = m.AdminAddr
	s.Zone = m.Zone
	s.Capacity = int(m.Capacity)
	s.Version = m.Version
	s.Since = max(m.JoinedMs, m.StateMs)
	s.Joined = m.JoinedMs
	s.Draining, s.Leaving = m.State == meta.Draining || m.State == meta.Leaving, m.State == meta.Leaving
	switch {
	case m.ID == c.self:
	case c.peers.LastHeard(m.ID) == 0:
		s.LastSeenMsAgo = -1
	default:
		s.LastSeenMsAgo = max(1, c.peers.NowMs()-c.peers.LastHeard(m.ID))
	}
	s.State = memberState(m, s.Replicas, answers)
	if s.State == wire.NodeDown {
		s.Since = max(m.DownSinceMs-peers.SilentMs, 1)
		if m.Up() { // it was silent for some time before the cluster marked it as down
			s.Since = c.peers.LastHeardUnix(m.ID)
		}
	}
}

// memberState returns the state of a member for users.
func memberState(m *meta.Member, replicas int, answers bool) string {
	switch {
	case m.State == meta.Removed:
		return wire.NodeRemoved
	case !m.Up() || !answers:
		return wire.NodeDown
	case m.State != meta.Active:
		return wire.NodeDraining
	case replicas == 0:
		return wire.NodeJoining
	}
	return wire.NodeActive
}

// AskPeers passes a request to [ClusterOptions.Report] of all other nodes, and returns their replies.
// A node that fails, or does not answer within 2 s, is missing.
func (n *Node) AskPeers(ctx context.Context, request []byte) map[ring.NodeID][]byte {
	if n.network == nil || !n.Ready() {
		return nil
	}
	view := n.meta.View()
	if view == nil {
		return nil
	}
	return n.network.CallAll(ctx, peers.CallReport, request)
}

// historyStatus returns nil if no node records.
func historyStatus(partitions int, spans []changelog.Span, holds []changelog.RetentionHold) *wire.ChangeLogStatus {
	if len(spans) == 0 {
		return nil
	}
	since, lacking := changelog.Reach(partitions, spans)
	s := &wire.ChangeLogStatus{SinceMs: since, Lacking: lacking}
	for _, h := range holds {
		s.HeldMs = min(cmp.Or(s.HeldMs, h.Time), h.Time)
		s.HeldUntilMs = max(s.HeldUntilMs, h.Until)
	}
	// A partition without any entry is being split off, or none of its nodes answers.
	newest := changelog.NewestSpans(spans)
	if slices.ContainsFunc(lacking, func(partition int) bool { return newest[partition].Last > 0 }) {
		s.Problem = "the history has lost records, and has no snapshot since. " +
			"If this lasts, give the nodes larger or faster disks; their logs name the cause"
	}
	return s
}

// archiveStatus returns the worst of the nodes' reports; nil: the cluster has no archive.
func archiveStatus(view *meta.State, s *wire.ClusterStatus, reports map[ring.NodeID]nodeReport) *wire.ArchiveStatus {
	all := &wire.ArchiveStatus{Place: view.Setting(metagroup.SettingArchive)}
	if all.Place == "" {
		return nil
	}
	led := map[int]bool{}
	for i := range view.Members {
		m := &view.Members[i]
		r, answers := reports[m.ID]
		switch {
		case !answers:
			continue
		case r.Archive == nil:
			all.Error = fmt.Sprintf("node %s uploads nothing: it lacks the setting so far", m.Addr)
			continue
		case r.Archive.Error != "":
			all.Error = fmt.Sprintf("node %s: %s", m.Addr, r.Archive.Error)
		}
		if r.Archive.Problem != "" {
			all.Problem = fmt.Sprintf("node %s: %s", m.Addr, r.Archive.Problem)
		}
		all.LagMs = max(all.LagMs, r.Archive.LagMs)
		for _, p := range r.Partitions {
			led[p.Number] = led[p.Number] || r.Archive.Complete && r.Archive.Place == all.Place
		}
	}
	all.Complete = !slices.ContainsFunc(s.Partitions, func(p wire.PartitionStatus) bool { return !led[p.Number] })
	return all
}
