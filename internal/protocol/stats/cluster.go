package stats

import "time"

// Cluster is this node's view of the cluster. The command `vega-client cluster status` gives a more
// complete picture, because it queries every node.
//
// The struct tags in this file give each field's JSON name, Prometheus metric and description; see
// the package documentation.
type Cluster struct {
	Member      bool      `json:"member" metric:"cluster_member" help:"1 if this node is a member of its cluster, otherwise 0."`
	Epoch       uint64    `json:"epoch" metric:"cluster_epoch" help:"Version number of the latest topology known to this node."`
	Replicas    int       `json:"replicas" metric:"cluster_replicas_wanted" help:"Configured number of replicas for each partition."`
	MinReplicas int       `json:"min_replicas" metric:"cluster_min_replicas" help:"Minimum number of voting replicas that a partition needs to accept writes."`
	BrokenLinks int       `json:"broken_links" metric:"cluster_broken_links" help:"Number of nodes that this node cannot reach, but that other nodes can."`
	MovesPaused bool      `json:"moves_paused" metric:"cluster_moves_paused" help:"1 if partition moves are paused, otherwise 0."`
	MetaLeader  string    `json:"meta_leader"` // node ID, or "" if no leader is known
	MetaTerm    uint64    `json:"meta_term" metric:"cluster_meta_term" help:"Current Raft term of the meta group."`
	MetaContact time.Time `json:"meta_contact" metric:"cluster_meta_contact_timestamp_seconds" help:"Time of the last message from the meta group's leader, or 0 if there has been none since startup."`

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
	Sessions  int64     `json:"sessions" metric:"sessions" help:"Number of client sessions tracked by the Raft groups on this node."`

	Transactions Transactions `json:"transactions"`
}

// Transactions holds this node's statistics about cross-partition transactions. It does not contain
// any key names.
type Transactions struct {
	Totals          TransactionCounts `json:"totals"`
	LeadersTogether bool              `json:"leaders_together" metric:"cluster_leaders_together" help:"1 if partition leaders are being kept on the coordinator's node, otherwise 0."`
	Pending         int               `json:"pending" metric:"transaction_pending_batches" help:"Number of cross-partition transaction batches that hold key locks in partitions led by this node."`
	OldestSeconds   float64           `json:"oldest_pending_seconds" metric:"transaction_oldest_pending_seconds" help:"Age of the oldest pending transaction batch, or 0 if none is pending."`
	CrossPartition  map[string]uint64 `json:"crossings" metric:"transaction_recent_writes request" help:"Estimated number of cross-partition writes in the last minute, by command or script. At most 10 commands and scripts are reported."`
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
func MemberStates() []string {
	return []string{"active", "joining", "draining", "down", "unqueryable", "returning", "removed"}
}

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
	Total           int `json:"total" metric:"cluster_partitions" help:"Number of partitions in the cluster."`
	WithoutLeader   int `json:"without_leader" metric:"cluster_partitions_without_leader" help:"Number of partitions that have no known leader."`
	Degraded        int `json:"degraded" metric:"cluster_partitions_degraded" help:"Number of partitions that have fewer replicas on live nodes than configured."`
	WithoutMajority int `json:"without_majority" metric:"cluster_partitions_without_majority" help:"Number of partitions that cannot accept writes because a majority of their replicas is unavailable."`
	Differing       int `json:"differing" metric:"cluster_partitions_differing" help:"Number of partitions whose replicas were found to have diverged. Run vega-client cluster status to list them."`
}

// Raft holds statistics for all Raft groups on this node, including the meta group, and for the
// worker goroutine that drives them.
type Raft struct {
	Leaders    int `json:"leaders" metric:"raft_groups role=leader" help:"Number of replicas on this node, by Raft role. Includes the meta group's replica."`
	Followers  int `json:"followers" metric:"raft_groups role=follower"`
	Learners   int `json:"learners" metric:"raft_groups role=learner"`
	Leaderless int `json:"leaderless" metric:"raft_groups role=leaderless"`
	Installing int `json:"installing" metric:"raft_groups_installing" help:"Number of replicas on this node that are loading a snapshot received from another node."`

	Elections     uint64 `json:"elections_total" metric:"raft_elections_total" help:"Number of elections started by replicas on this node."`
	ElectionsWon  uint64 `json:"elections_won_total" metric:"raft_elections_won_total" help:"Number of times that a replica on this node became leader."`
	LeadsLost     uint64 `json:"leads_lost_total" metric:"raft_leads_lost_total" help:"Number of times that a replica on this node lost or transferred leadership."`
	LeaderChanges uint64 `json:"leader_changes_total" metric:"raft_leader_changes_total" help:"Number of times that a replica on this node learned of a new leader."`
	Transfers     uint64 `json:"transfers_total" metric:"raft_transfers_total" help:"Number of leadership transfers started by this node."`

	// LeaderTimeouts counts the elections that began because a replica did not hear from a leader.
	// Unlike Elections, it excludes leadership transfers.
	LeaderTimeouts uint64 `json:"leader_timeouts_total" metric:"raft_leader_timeouts_total" help:"Number of elections started because a replica on this node did not hear from a leader."`

	ProposalsPending int    `json:"proposals_pending" metric:"raft_proposals_pending" help:"Number of log entries proposed on this node whose outcome is not known yet."`
	Applied          uint64 `json:"proposals_applied_total" metric:"raft_proposals_total outcome=applied" help:"Number of log entries proposed on this node, by outcome. Each entry holds one or more writes. The outcomes are applied, refused (the entry had no effect), unknown (leadership was lost), early (acknowledged by the leader alone) and busy (the queue was full)."`
	Rejected         uint64 `json:"proposals_refused_total" metric:"raft_proposals_total outcome=refused"`
	Unknown          uint64 `json:"proposals_unknown_total" metric:"raft_proposals_total outcome=unknown"`
	Early            uint64 `json:"proposals_early_total" metric:"raft_proposals_total outcome=early"`
	Busy             uint64 `json:"proposals_busy_total" metric:"raft_proposals_total outcome=busy"`

	ReadsPending int    `json:"reads_pending" metric:"raft_reads_pending" help:"Number of reads that are waiting for a ReadIndex round or for a log entry."`
	ReadRounds   uint64 `json:"read_rounds_total" metric:"raft_read_rounds_total" help:"Number of ReadIndex rounds started. In each round, the leader confirms its leadership with a majority on behalf of many reads."`
	ReadRoundsOK uint64 `json:"read_rounds_confirmed_total" metric:"raft_read_rounds_confirmed_total" help:"Number of ReadIndex rounds that a majority confirmed."`
	ReadsFailed  uint64 `json:"reads_failed_total" metric:"raft_reads_failed_total" help:"Number of reads that waited for confirmation but did not receive it."`

	LogMemoryBytes int64  `json:"log_memory_bytes" metric:"raft_log_memory_bytes" help:"Memory used by log entries retained for slow replicas, and by waiting proposals."`
	QueueBytes     int64  `json:"queue_bytes" metric:"raft_queue_bytes" help:"Total size of the queued proposals that Raft has not accepted yet."`
	ApplyLag       uint64 `json:"apply_lag_entries" metric:"raft_apply_lag_entries" help:"Number of committed log entries that this node has not applied yet."`
	Laggards       int    `json:"laggards" metric:"raft_laggards" help:"Number of replicas on other nodes that are still catching up, in the groups led by this node."`
	MaxLag         uint64 `json:"most_lag_entries" metric:"raft_most_lag_entries" help:"Largest number of log entries by which an active replica lags, in the groups led by this node."`
	CatchUpBytes   uint64 `json:"catch_up_bytes_total" metric:"raft_catch_up_sent_bytes_total" help:"Bytes of log entries that were read from disk and sent to lagging replicas."`

	WorkerIterations   uint64  `json:"worker_turns_total" metric:"raft_worker_turns_total" help:"Number of loop iterations of the worker that drives all Raft groups."`
	WorkerBusySeconds  float64 `json:"worker_busy_seconds_total" metric:"raft_worker_busy_seconds_total" help:"Time that the Raft worker has spent working. A rate of 1 means that the worker is saturated."`
	WorkerLongApplies  uint64  `json:"worker_long_applies_total" metric:"raft_worker_long_applies_total" help:"Number of times that applying a partition's log entries took more than 10 ms."`
	WorkerSkippedTicks uint64  `json:"worker_skipped_ticks_total" metric:"raft_worker_skipped_ticks_total" help:"Number of 50 ms Raft ticks that were skipped because the worker stalled."`
}

// Reads holds read statistics for a node in a cluster, where a replica may have to confirm that it
// is up to date, through ReadIndex or a lease, before it serves a read.
type Reads struct {
	ByLevel    map[string]uint64 `json:"by_level_total" metric:"reads_total level" help:"Number of reads on a cluster node, by requested consistency level."`
	LeaseHits  uint64            `json:"lease_hits_total"`
	Waited     uint64            `json:"waited_total" metric:"reads_waited_total" help:"Number of reads that had to wait for a ReadIndex round or for a log entry."`
	AtFollower uint64            `json:"at_follower_total" metric:"reads_at_follower_total" help:"Number of linearizable reads that this node served as a follower. Consecutive reads in a pipeline count as one."`
	Withdrawn  uint64            `json:"withdrawn_total" metric:"reads_withdrawn_total" help:"Number of reads that were discarded because the replica was replaced or removed while they were running."`
}

// Transfers holds statistics about snapshot transfers between nodes, and about replicas that were
// removed, are corrupt or have halted.
type Transfers struct {
	Sent           uint64 `json:"sent_total" metric:"raft_snapshots_total direction=sent result=ok" help:"Number of snapshot transfers to and from other nodes, by direction and result."`
	SendFailed     uint64 `json:"send_failed_total" metric:"raft_snapshots_total direction=sent result=failed"`
	SentBytes      uint64 `json:"sent_bytes_total" metric:"raft_snapshot_sent_bytes_total" help:"Bytes of snapshot data sent to other nodes."`
	Received       uint64 `json:"received_total" metric:"raft_snapshots_total direction=received result=ok"`
	ReceiveFailed  uint64 `json:"receive_failed_total" metric:"raft_snapshots_total direction=received result=failed"`
	ReceivedBytes  uint64 `json:"received_bytes_total" metric:"raft_snapshot_received_bytes_total" help:"Bytes of snapshot data received from other nodes."`
	Installed      uint64 `json:"installed_total" metric:"raft_snapshots_installed_total" help:"Number of times that a replica on this node installed a snapshot received from another node."`
	Dropped        uint64 `json:"replicas_dropped_total" metric:"replicas_dropped_total" help:"Number of replicas removed from this node."`
	Replaced       uint64 `json:"replicas_replaced_total" metric:"replicas_replaced_total" help:"Number of corrupt replicas that were removed from this node and replaced."`
	Corrupt        int    `json:"replicas_damaged" metric:"replicas_damaged" help:"Number of corrupt replicas on this node that are waiting to be replaced from other nodes."`
	Halted         int    `json:"replicas_halted" metric:"replicas_halted" help:"Number of replicas on this node that have halted because their committed log entries conflict with the leader's."`
	Sending        int    `json:"sending" metric:"raft_snapshots_sending" help:"Number of snapshots currently being sent to other nodes."`
	SendingSent    int64  `json:"sending_sent_bytes" metric:"raft_snapshots_sending_sent_bytes" help:"Bytes sent so far in the snapshot transfers that are in progress."`
	SendingPending int64  `json:"sending_pending_bytes" metric:"raft_snapshots_sending_pending_bytes" help:"Bytes that remain to be sent in the snapshot transfers that are in progress."`
}

// Peer holds statistics for the connection to another node.
type Peer struct {
	ID             string    `json:"id" label:"peer"`
	Addr           string    `json:"addr"`
	Connected      bool      `json:"connected" metric:"peer_connected" help:"1 if this node is connected to the peer, otherwise 0. In clusters of more than 12 nodes, each node connects to only some of its peers."`
	Incoming       bool      `json:"incoming"` // whether the peer can send to this node
	LastHeard      time.Time `json:"last_heard" metric:"peer_last_heard_timestamp_seconds" help:"Time of the last message from the peer, or 0 if there has been none since startup."`
	QueueBytes     int       `json:"queue_bytes" metric:"peer_queue_bytes" help:"Total size of the frames waiting to be sent to the peer."`
	SentFrames     uint64    `json:"sent_frames_total" metric:"peer_sent_frames_total" help:"Number of frames sent to the peer. One frame can carry messages for all Raft groups."`
	SentBytes      uint64    `json:"sent_bytes_total" metric:"peer_sent_bytes_total" help:"Total size of the frames sent to the peer."`
	ReceivedFrames uint64    `json:"received_frames_total" metric:"peer_received_frames_total" help:"Number of frames received from the peer."`
	ReceivedBytes  uint64    `json:"received_bytes_total" metric:"peer_received_bytes_total" help:"Total size of the frames received from the peer."`
	Dropped        uint64    `json:"dropped_frames_total" metric:"peer_dropped_frames_total" help:"Number of outgoing frames for the peer that were dropped. Important messages are resent."`
	LastError      string    `json:"last_error,omitempty"`
	Refused        bool      `json:"refused,omitempty"` // LastError proves that the peer is running
}
