package stats

import "time"

// Cluster is this node's view of the cluster. The command `vega-client cluster status` gives a more
// complete picture, because it queries every node.
type Cluster struct {
	Member      bool      `json:"member" metric:"cluster_member" help:"1 while this node is a member of its cluster."`
	Epoch       uint64    `json:"epoch" metric:"cluster_epoch" help:"Version of the topology that this node knows."`
	Replicas    int       `json:"replicas" metric:"cluster_replicas_wanted" help:"Copies of each partition that the cluster is to keep."`
	MinReplicas int       `json:"min_replicas" metric:"cluster_min_replicas" help:"Voters that a partition needs in order to take writes."`
	BrokenLinks int       `json:"broken_links" metric:"cluster_broken_links" help:"Nodes that this node cannot reach, although other nodes can."`
	MovesPaused bool      `json:"moves_paused" metric:"cluster_moves_paused" help:"1 while moves of partitions are paused."`
	MetaLeader  string    `json:"meta_leader"` // node ID, or "" if no leader is known
	MetaTerm    uint64    `json:"meta_term" metric:"cluster_meta_term" help:"Term of the meta group."`
	MetaContact time.Time `json:"meta_contact" metric:"cluster_meta_contact_timestamp_seconds" help:"Time of the last message from the leader of the meta group; 0: none since the start."`

	Clustered       bool   `json:"-"` // whether the node has a peer address
	Detached        string `json:"-"` // why clients should avoid this node, or "" if it is usable
	HearsMetaLeader bool   `json:"-"` // whether MetaContact is within the last few seconds

	Members    []Member   `json:"members"`
	Moves      []Move     `json:"moves"`
	Partitions Partitions `json:"partitions"`

	Raft      Raft      `json:"raft"`
	Reads     Reads     `json:"reads"`
	Snapshots Transfers `json:"snapshots"`
	Peers     []Peer    `json:"peers"`
	Sessions  int64     `json:"sessions" metric:"sessions" help:"Client sessions that the groups on this node remember."`

	Transactions Transactions `json:"transactions"`
}

// Transactions holds this node's statistics about cross-partition transactions. It does not contain
// any key names.
type Transactions struct {
	Totals          TransactionCounts `json:"totals"`
	LeadersTogether bool              `json:"leaders_together" metric:"cluster_leaders_together" help:"1 while the leaders are kept on the coordinator's node."`
	Pending         int               `json:"pending" metric:"transaction_pending_batches" help:"Batches that have locked keys in partitions led here."`
	OldestSeconds   float64           `json:"oldest_pending_seconds" metric:"transaction_oldest_pending_seconds" help:"Age of the oldest pending batch; 0: there is none."`
	CrossPartition  map[string]uint64 `json:"crossings" metric:"transaction_recent_writes request" help:"Writes across partitions in the last minute, for at most 10 commands and scripts; an estimate."`
}

// Member describes one node in the cluster.
type Member struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`           // unique among the members
	Self      bool      `json:"self,omitempty"` // set for the node that reports these statistics
	Addr      string    `json:"addr"`
	PeerAddr  string    `json:"peer_addr"`
	AdminAddr string    `json:"admin_addr,omitempty"`
	Zone      string    `json:"zone,omitempty"`
	Version   string    `json:"version"`
	State     string    `json:"state"`          // one of MemberStates
	Meta      string    `json:"meta,omitempty"` // role in the meta group: voter or learner
	Leads     int       `json:"leads"`          // number of partitions that it leads
	Replicas  int       `json:"replicas"`       // number of replicas, including leaders
	LastHeard time.Time `json:"last_heard"`     // zero if not heard from since this node started
}

// MemberStates returns the possible states of a member.
func MemberStates() []string { return []string{"active", "joining", "draining", "down", "removed"} }

// CountMembers returns the number of members that are in the given state.
func (c *Cluster) CountMembers(state string) (n int) {
	for _, m := range c.Members {
		if m.State == state {
			n++
		}
	}
	return n
}

// NameOf returns the name of the member with the given ID. If there is no such member, or c is nil,
// it returns the ID itself.
func (c *Cluster) NameOf(id string) string {
	if c != nil {
		for _, m := range c.Members {
			if m.ID == id {
				return m.Name
			}
		}
	}
	return id
}

// Move describes a partition replica that is being moved from one node to another.
type Move struct {
	Partition int    `json:"partition"`
	From      string `json:"from,omitempty"`
	To        string `json:"to,omitempty"`
	Step      string `json:"step"` // one of MoveSteps
	// SentBytes and TotalBytes track the progress of the snapshot that this node is sending for the
	// move.
	SentBytes  int64 `json:"sent_bytes,omitempty"`
	TotalBytes int64 `json:"total_bytes,omitempty"`
}

// MoveSteps returns the steps of a move in order.
func MoveSteps() []string { return []string{"adding", "copying", "removing"} }

// Partitions holds the number of partitions in the cluster, and the number that are affected by
// each kind of problem.
type Partitions struct {
	Total           int `json:"total" metric:"cluster_partitions" help:"Partitions of the cluster."`
	WithoutLeader   int `json:"without_leader" metric:"cluster_partitions_without_leader" help:"Partitions without a known leader."`
	Degraded        int `json:"degraded" metric:"cluster_partitions_degraded" help:"Partitions with fewer replicas on nodes that are up than are wanted."`
	WithoutMajority int `json:"without_majority" metric:"cluster_partitions_without_majority" help:"Partitions without a majority of replicas, which cannot be written."`
	Differing       int `json:"differing" metric:"cluster_partitions_differing" help:"Partitions whose replicas were found to hold different data. vega-client cluster status names them."`
}

// Raft holds statistics for all Raft groups on this node, including the meta group, and for the
// worker goroutine that drives them.
type Raft struct {
	Leaders    int `json:"leaders" metric:"raft_groups role=leader" help:"Replicas here by role, that of the meta group included."`
	Followers  int `json:"followers" metric:"raft_groups role=follower"`
	Learners   int `json:"learners" metric:"raft_groups role=learner"`
	Leaderless int `json:"leaderless" metric:"raft_groups role=leaderless"`
	Installing int `json:"installing" metric:"raft_groups_installing" help:"Replicas on this node that load a received snapshot."`

	Elections     uint64 `json:"elections_total" metric:"raft_elections_total" help:"Elections that replicas on this node have started."`
	ElectionsWon  uint64 `json:"elections_won_total" metric:"raft_elections_won_total" help:"Times that a replica on this node became leader."`
	LeadsLost     uint64 `json:"leads_lost_total" metric:"raft_leads_lost_total" help:"Times that a replica on this node lost or transferred leadership."`
	LeaderChanges uint64 `json:"leader_changes_total" metric:"raft_leader_changes_total" help:"Times that a replica on this node learned of a new leader."`
	Transfers     uint64 `json:"transfers_total" metric:"raft_transfers_total" help:"Leadership transfers that this node has started."`

	ProposalsPending int    `json:"proposals_pending" metric:"raft_proposals_pending" help:"Log entries proposed on this node without an outcome yet."`
	Applied          uint64 `json:"proposals_applied_total" metric:"raft_proposals_total outcome=applied" help:"Log entries proposed here, each with one or more writes, by outcome: applied; refused: no effect; unknown: leadership was lost; early: only the leader has acknowledged it; busy: the queue was full."`
	Refused          uint64 `json:"proposals_refused_total" metric:"raft_proposals_total outcome=refused"`
	Unknown          uint64 `json:"proposals_unknown_total" metric:"raft_proposals_total outcome=unknown"`
	Early            uint64 `json:"proposals_early_total" metric:"raft_proposals_total outcome=early"`
	Busy             uint64 `json:"proposals_busy_total" metric:"raft_proposals_total outcome=busy"`

	ReadsPending int    `json:"reads_pending" metric:"raft_reads_pending" help:"Reads that wait for a ReadIndex round or for a log entry."`
	ReadRounds   uint64 `json:"read_rounds_total" metric:"raft_read_rounds_total" help:"ReadIndex rounds: they confirm with a majority that the leader still leads; many reads share one."`
	ReadRoundsOK uint64 `json:"read_rounds_confirmed_total" metric:"raft_read_rounds_confirmed_total" help:"ReadIndex rounds that a majority has confirmed."`
	ReadsFailed  uint64 `json:"reads_failed_total" metric:"raft_reads_failed_total" help:"Reads that waited and were not confirmed."`

	LogMemoryBytes int64  `json:"log_memory_bytes" metric:"raft_log_memory_bytes" help:"Memory of log entries for slow replicas, and of waiting proposals."`
	QueueBytes     int64  `json:"queue_bytes" metric:"raft_queue_bytes" help:"Proposals that Raft has not accepted yet."`
	ApplyLag       uint64 `json:"apply_lag_entries" metric:"raft_apply_lag_entries" help:"Committed entries that this node has not applied yet."`
	Laggards       int    `json:"laggards" metric:"raft_laggards" help:"Replicas on other nodes, of groups led here, that have not caught up."`
	MostLag        uint64 `json:"most_lag_entries" metric:"raft_most_lag_entries" help:"Most entries that an active replica of a group led here lacks."`
	CatchUpBytes   uint64 `json:"catch_up_bytes_total" metric:"raft_catch_up_sent_bytes_total" help:"Bytes of log entries that were read from disk and sent to lagging replicas."`

	WorkerTurns        uint64  `json:"worker_turns_total" metric:"raft_worker_turns_total" help:"Iterations of the worker that drives all groups."`
	WorkerBusySeconds  float64 `json:"worker_busy_seconds_total" metric:"raft_worker_busy_seconds_total" help:"Working time of the worker; its maximum is 1 per second."`
	WorkerLongApplies  uint64  `json:"worker_long_applies_total" metric:"raft_worker_long_applies_total" help:"Times that a partition's entries took more than 10 ms to apply."`
	WorkerSkippedTicks uint64  `json:"worker_skipped_ticks_total" metric:"raft_worker_skipped_ticks_total" help:"Missed ticks of 50 ms, because the worker stood still."`
}

// Reads holds read statistics for a node in a cluster, where a replica may have to confirm that it
// is up to date, through ReadIndex or a lease, before it serves a read.
type Reads struct {
	ByLevel    map[string]uint64 `json:"by_level_total" metric:"reads_total level" help:"Reads in a cluster, by requested consistency level."`
	LeaseHits  uint64            `json:"lease_hits_total"`
	Waited     uint64            `json:"waited_total" metric:"reads_waited_total" help:"Reads that had to wait for a ReadIndex round or for a log entry."`
	AtFollower uint64            `json:"at_follower_total" metric:"reads_at_follower_total" help:"Linearizable reads that this node has answered as a follower. Consecutive reads of a pipeline count once."`
	Withdrawn  uint64            `json:"withdrawn_total" metric:"reads_withdrawn_total" help:"Reads that were discarded because the replica was replaced or removed while they ran."`
}

// Transfers holds statistics about snapshot transfers between nodes, and about replicas that were
// removed, are corrupt or have halted.
type Transfers struct {
	Sent           uint64 `json:"sent_total" metric:"raft_snapshots_total direction=sent result=ok" help:"Snapshots exchanged with other nodes."`
	SendFailed     uint64 `json:"send_failed_total" metric:"raft_snapshots_total direction=sent result=failed"`
	SentBytes      uint64 `json:"sent_bytes_total" metric:"raft_snapshot_sent_bytes_total" help:"Bytes of snapshots sent to other nodes."`
	Received       uint64 `json:"received_total" metric:"raft_snapshots_total direction=received result=ok"`
	ReceiveFailed  uint64 `json:"receive_failed_total" metric:"raft_snapshots_total direction=received result=failed"`
	ReceivedBytes  uint64 `json:"received_bytes_total" metric:"raft_snapshot_received_bytes_total" help:"Bytes of snapshots received from other nodes."`
	Installed      uint64 `json:"installed_total" metric:"raft_snapshots_installed_total" help:"Replicas on this node that were updated by a received snapshot."`
	Dropped        uint64 `json:"replicas_dropped_total" metric:"replicas_dropped_total" help:"Replicas removed from this node."`
	Replaced       uint64 `json:"replicas_replaced_total" metric:"replicas_replaced_total" help:"Damaged replicas that were removed from this node and replaced."`
	Damaged        int    `json:"replicas_damaged" metric:"replicas_damaged" help:"Damaged replicas on this node that other nodes will replace."`
	Halted         int    `json:"replicas_halted" metric:"replicas_halted" help:"Replicas on this node that have halted, because their committed entries contradict their leader's."`
	Sending        int    `json:"sending" metric:"raft_snapshots_sending" help:"Snapshots that are being sent to other nodes."`
	SendingSent    int64  `json:"sending_sent_bytes" metric:"raft_snapshots_sending_sent_bytes" help:"Bytes already sent of the snapshots in progress."`
	SendingPending int64  `json:"sending_pending_bytes" metric:"raft_snapshots_sending_pending_bytes" help:"Bytes still to send of the snapshots in progress."`
}

// Peer holds statistics for the connection to another node.
type Peer struct {
	ID             string    `json:"id" label:"peer"`
	Addr           string    `json:"addr"`
	Connected      bool      `json:"connected" metric:"peer_connected" help:"1 if this node is connected to the node. Above 12 nodes, only some are."`
	Incoming       bool      `json:"incoming"` // whether the peer can send to this node
	LastHeard      time.Time `json:"last_heard" metric:"peer_last_heard_timestamp_seconds" help:"Time of the last message from the node; 0: none since the start."`
	QueueBytes     int       `json:"queue_bytes" metric:"peer_queue_bytes" help:"Frames that wait to be sent to the node."`
	SentFrames     uint64    `json:"sent_frames_total" metric:"peer_sent_frames_total" help:"Frames sent to the node; a frame holds the messages of all groups."`
	SentBytes      uint64    `json:"sent_bytes_total" metric:"peer_sent_bytes_total" help:"Bytes of frames sent to the node."`
	ReceivedFrames uint64    `json:"received_frames_total" metric:"peer_received_frames_total" help:"Frames received from the node."`
	ReceivedBytes  uint64    `json:"received_bytes_total" metric:"peer_received_bytes_total" help:"Bytes of frames received from the node."`
	Dropped        uint64    `json:"dropped_frames_total" metric:"peer_dropped_frames_total" help:"Dropped frames for the node; important messages are sent again."`
	LastError      string    `json:"last_error,omitempty"`
}
