package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// clusterMetrics holds the metrics of a node with a peer address. Other nodes do not have these metrics.
type clusterMetrics struct {
	rows []clusterRow

	members, moves, groups, proposals, reads, leases, snapshots *prometheus.Desc
	peers                                                       []peerRow
}

type clusterRow struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	get  func(*Cluster) float64
}

type peerRow struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	get  func(*Peer) float64
}

type clusterAdder func(kind prometheus.ValueType, name, help string, get func(*Cluster) float64)

func newClusterMetrics(desc func(name, help string, labels ...string) *prometheus.Desc) *clusterMetrics {
	m := &clusterMetrics{
		members: desc("cluster_members", "Members by state, as this node knows them.", "state"),
		moves: desc("cluster_moves",
			"Partitions on their way to other nodes, by step, in the whole cluster.", "step"),
		groups: desc("raft_groups", "Replicas here by role, that of the meta group included.", "role"),
		proposals: desc("raft_proposals_total",
			"Writes proposed here by outcome: applied; refused: no effect; unknown: leadership was lost; "+
				"early: only the leader has acknowledged it; busy: the queue was full.", "outcome"),
		reads: desc("reads_total", "Reads in a cluster, by requested consistency level.", "level"),
		leases: desc("lease_reads_total",
			"Reads with level lease, by whether they needed a ReadIndex round.", "result"),
		snapshots: desc("raft_snapshots_total", "Snapshots exchanged with other nodes.", "direction", "result"),
	}
	add := func(kind prometheus.ValueType, name, help string, get func(*Cluster) float64) {
		m.rows = append(m.rows, clusterRow{desc(name, help), kind, get})
	}
	addClusterRows(add)
	addRaftRows(add)
	addTransferRows(add)
	addPeer := func(kind prometheus.ValueType, name, help string, get func(*Peer) float64) {
		m.peers = append(m.peers, peerRow{desc("peer_"+name, help, "peer"), kind, get})
	}
	addPeer(gauge, "connected", "1 if this node can send messages to the node.",
		func(p *Peer) float64 { return truth(p.Connected) })
	addPeer(gauge, "last_heard_timestamp_seconds", "Time of the last message from the node; 0: none since the start.",
		func(p *Peer) float64 { return timestamp(p.LastHeard) })
	addPeer(gauge, "queue_bytes", "Frames that wait to be sent to the node.",
		func(p *Peer) float64 { return float64(p.QueueBytes) })
	addPeer(counter, "sent_frames_total", "Frames sent to the node; a frame holds the messages of all groups.",
		func(p *Peer) float64 { return float64(p.SentFrames) })
	addPeer(counter, "sent_bytes_total", "Bytes of frames sent to the node.",
		func(p *Peer) float64 { return float64(p.SentBytes) })
	addPeer(counter, "received_frames_total", "Frames received from the node.",
		func(p *Peer) float64 { return float64(p.ReceivedFrames) })
	addPeer(counter, "received_bytes_total", "Bytes of frames received from the node.",
		func(p *Peer) float64 { return float64(p.ReceivedBytes) })
	addPeer(counter, "dropped_frames_total", "Dropped frames for the node; important messages are sent again.",
		func(p *Peer) float64 { return float64(p.Dropped) })
	return m
}

func addClusterRows(add clusterAdder) {
	add(gauge, "cluster_member", "1 while this node is a member of its cluster.",
		func(c *Cluster) float64 { return truth(c.Member) })
	add(gauge, "cluster_epoch", "Version of the topology that this node knows.",
		func(c *Cluster) float64 { return float64(c.Epoch) })
	add(gauge, "cluster_replicas_wanted", "Copies of each partition that the cluster is to keep.",
		func(c *Cluster) float64 { return float64(c.Replicas) })
	add(gauge, "cluster_moves_paused", "1 while moves of partitions are paused.",
		func(c *Cluster) float64 { return truth(c.MovesPaused) })
	add(gauge, "cluster_partitions", "Partitions of the cluster.",
		func(c *Cluster) float64 { return float64(c.Partitions.Total) })
	add(gauge, "cluster_partitions_without_leader", "Partitions without a known leader.",
		func(c *Cluster) float64 { return float64(c.Partitions.WithoutLeader) })
	add(gauge, "cluster_partitions_degraded", "Partitions with fewer replicas on nodes that are up than are wanted.",
		func(c *Cluster) float64 { return float64(c.Partitions.Degraded) })
	add(gauge, "cluster_partitions_without_majority",
		"Partitions without a majority of replicas, which cannot be written.",
		func(c *Cluster) float64 { return float64(c.Partitions.WithoutMajority) })
	add(gauge, "cluster_meta_leader", "1 while this node leads the meta group.", func(c *Cluster) float64 {
		for i := range c.Members {
			if c.Members[i].Self {
				return truth(c.Members[i].ID == c.MetaLeader)
			}
		}
		return 0
	})
	add(gauge, "cluster_meta_term", "Term of the meta group.", func(c *Cluster) float64 { return float64(c.MetaTerm) })
	add(gauge, "cluster_meta_contact_timestamp_seconds",
		"Time of the last message from the leader of the meta group; 0: none since the start.",
		func(c *Cluster) float64 { return timestamp(c.MetaContact) })
	add(gauge, "sessions", "Client sessions that the groups on this node remember.",
		func(c *Cluster) float64 { return float64(c.Sessions) })
}

func addRaftRows(add clusterAdder) {
	add(gauge, "raft_groups_installing", "Replicas on this node that load a received snapshot.",
		func(c *Cluster) float64 { return float64(c.Raft.Installing) })
	add(counter, "raft_elections_total", "Elections that replicas on this node have started.",
		func(c *Cluster) float64 { return float64(c.Raft.Elections) })
	add(counter, "raft_elections_won_total", "Times that a replica on this node became leader.",
		func(c *Cluster) float64 { return float64(c.Raft.ElectionsWon) })
	add(counter, "raft_leads_lost_total", "Times that a replica on this node lost or transferred leadership.",
		func(c *Cluster) float64 { return float64(c.Raft.LeadsLost) })
	add(counter, "raft_leader_changes_total", "Times that a replica on this node learned of a new leader.",
		func(c *Cluster) float64 { return float64(c.Raft.LeaderChanges) })
	add(counter, "raft_transfers_total", "Leadership transfers that this node has started.",
		func(c *Cluster) float64 { return float64(c.Raft.Transfers) })
	add(gauge, "raft_proposals_pending", "Writes proposed on this node without an outcome yet.",
		func(c *Cluster) float64 { return float64(c.Raft.ProposalsPending) })
	add(gauge, "raft_reads_pending", "Reads that wait for a ReadIndex round or for a log entry.",
		func(c *Cluster) float64 { return float64(c.Raft.ReadsPending) })
	add(counter, "raft_read_rounds_total",
		"ReadIndex rounds: they confirm with a majority that the leader still leads; many reads share one.",
		func(c *Cluster) float64 { return float64(c.Raft.ReadRounds) })
	add(counter, "raft_read_rounds_confirmed_total", "ReadIndex rounds that a majority has confirmed.",
		func(c *Cluster) float64 { return float64(c.Raft.ReadRoundsOK) })
	add(counter, "raft_reads_failed_total", "Reads that waited and were not confirmed.",
		func(c *Cluster) float64 { return float64(c.Raft.ReadsFailed) })
	add(counter, "reads_waited_total", "Reads that had to wait for a ReadIndex round or for a log entry.",
		func(c *Cluster) float64 { return float64(c.Reads.Waited) })
	add(counter, "reads_withdrawn_total", "Reads whose lease ended before the value could be returned.",
		func(c *Cluster) float64 { return float64(c.Reads.Withdrawn) })
	add(gauge, "raft_log_memory_bytes", "Memory of log entries for slow replicas, and of waiting proposals.",
		func(c *Cluster) float64 { return float64(c.Raft.LogMemoryBytes) })
	add(gauge, "raft_queue_bytes", "Proposals that Raft has not accepted yet.",
		func(c *Cluster) float64 { return float64(c.Raft.QueueBytes) })
	add(gauge, "raft_apply_lag_entries", "Committed entries that this node has not applied yet.",
		func(c *Cluster) float64 { return float64(c.Raft.ApplyLag) })
	add(gauge, "raft_laggards", "Replicas on other nodes, of groups led here, that have not caught up.",
		func(c *Cluster) float64 { return float64(c.Raft.Laggards) })
	add(gauge, "raft_most_lag_entries", "Most entries that an active replica of a group led here lacks.",
		func(c *Cluster) float64 { return float64(c.Raft.MostLag) })
	add(counter, "raft_worker_turns_total", "Turns of the worker that drives all groups.",
		func(c *Cluster) float64 { return float64(c.Raft.WorkerTurns) })
	add(counter, "raft_worker_busy_seconds_total", "Working time of the worker; its maximum is 1 per second.",
		func(c *Cluster) float64 { return c.Raft.WorkerBusySeconds })
	add(counter, "raft_worker_long_applies_total", "Times that a partition's entries took more than 10 ms to apply.",
		func(c *Cluster) float64 { return float64(c.Raft.WorkerLongApplies) })
	add(counter, "raft_worker_skipped_ticks_total", "Missed ticks of 50 ms, because the worker stood still.",
		func(c *Cluster) float64 { return float64(c.Raft.WorkerSkippedTicks) })
}

func addTransferRows(add clusterAdder) {
	add(counter, "raft_snapshot_sent_bytes_total", "Bytes of snapshots sent to other nodes.",
		func(c *Cluster) float64 { return float64(c.Snapshots.SentBytes) })
	add(counter, "raft_snapshot_received_bytes_total", "Bytes of snapshots received from other nodes.",
		func(c *Cluster) float64 { return float64(c.Snapshots.ReceivedBytes) })
	add(gauge, "raft_snapshots_sending", "Snapshots that are being sent to other nodes.",
		func(c *Cluster) float64 { return float64(c.Snapshots.Sending) })
	add(gauge, "raft_snapshots_sending_sent_bytes", "Bytes already sent of the snapshots in progress.",
		func(c *Cluster) float64 { return float64(c.Snapshots.SendingSent) })
	add(gauge, "raft_snapshots_sending_pending_bytes", "Total size of the snapshots in progress.",
		func(c *Cluster) float64 { return float64(c.Snapshots.SendingPending) })
	add(counter, "raft_snapshots_installed_total", "Replicas on this node that were updated by a received snapshot.",
		func(c *Cluster) float64 { return float64(c.Snapshots.Installed) })
	add(counter, "replicas_dropped_total", "Replicas removed from this node.",
		func(c *Cluster) float64 { return float64(c.Snapshots.Dropped) })
	add(gauge, "replicas_damaged", "Damaged replicas on this node that other nodes will replace.",
		func(c *Cluster) float64 { return float64(c.Snapshots.Damaged) })
	add(counter, "replicas_replaced_total", "Damaged replicas that were removed from this node and replaced.",
		func(c *Cluster) float64 { return float64(c.Snapshots.Replaced) })
}

func (m *clusterMetrics) describe(ch chan<- *prometheus.Desc) {
	for _, r := range m.rows {
		ch <- r.desc
	}
	for _, r := range m.peers {
		ch <- r.desc
	}
	for _, d := range []*prometheus.Desc{m.members, m.moves, m.groups, m.proposals, m.reads, m.leases, m.snapshots} {
		ch <- d
	}
}

func (m *clusterMetrics) collect(c *Cluster, ch chan<- prometheus.Metric) {
	show := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, kind, v, labels...)
	}
	for _, r := range m.rows {
		ch <- prometheus.MustNewConstMetric(r.desc, r.kind, r.get(c))
	}
	for i := range c.Peers {
		for _, r := range m.peers {
			show(r.desc, r.kind, r.get(&c.Peers[i]), c.Peers[i].ID)
		}
	}
	states, steps := map[string]int{}, map[string]int{}
	for i := range c.Members {
		states[c.Members[i].State]++
	}
	for i := range c.Moves {
		steps[c.Moves[i].Step]++
	}
	for _, state := range MemberStates() {
		show(m.members, gauge, float64(states[state]), state)
	}
	for _, step := range MoveSteps() {
		show(m.moves, gauge, float64(steps[step]), step)
	}
	r, s := &c.Raft, &c.Snapshots
	show(m.groups, gauge, float64(r.Leaders), "leader")
	show(m.groups, gauge, float64(r.Followers), "follower")
	show(m.groups, gauge, float64(r.Learners), "learner")
	show(m.groups, gauge, float64(r.Leaderless), "leaderless")
	show(m.proposals, counter, float64(r.Applied), "applied")
	show(m.proposals, counter, float64(r.Refused), "refused")
	show(m.proposals, counter, float64(r.Unknown), "unknown")
	show(m.proposals, counter, float64(r.Early), "early")
	show(m.proposals, counter, float64(r.Busy), "busy")
	for level, n := range c.Reads.ByLevel {
		show(m.reads, counter, float64(n), level)
	}
	show(m.leases, counter, float64(c.Reads.LeaseHits), "hit")
	show(m.leases, counter, float64(c.Reads.ByLevel["lease"]-min(c.Reads.LeaseHits, c.Reads.ByLevel["lease"])), "round")
	show(m.snapshots, counter, float64(s.Sent), "sent", "ok")
	show(m.snapshots, counter, float64(s.SendFailed), "sent", "failed")
	show(m.snapshots, counter, float64(s.Received), "received", "ok")
	show(m.snapshots, counter, float64(s.ReceiveFailed), "received", "failed")
}

// timestamp converts a time to Prometheus' format; 0: none.
func timestamp(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}
