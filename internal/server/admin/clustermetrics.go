package admin

// The metrics of a node with a peer address. Other nodes do not have these metrics.

func reportCluster(s Scrape, c *Cluster) {
	states, steps := map[string]int{}, map[string]int{}
	leadsMeta := false
	for _, m := range c.Members {
		states[m.State]++
		leadsMeta = leadsMeta || m.Self && m.ID == c.MetaLeader
	}
	for _, move := range c.Moves {
		steps[move.Step]++
	}
	for _, state := range MemberStates() {
		s.Gauge("cluster_members", "Members by state, as this node knows them.", float64(states[state]), "state", state)
	}
	for _, step := range MoveSteps() {
		s.Gauge("cluster_moves", "Partitions on their way to other nodes, by step, in the whole cluster.",
			float64(steps[step]), "step", step)
	}
	s.Gauge("cluster_meta_leader", "1 while this node leads the meta group.", Truth(leadsMeta))
	s.Gauge("cluster_member", "1 while this node is a member of its cluster.", Truth(c.Member))
	s.Gauge("cluster_epoch", "Version of the topology that this node knows.", float64(c.Epoch))
	s.Gauge("cluster_replicas_wanted", "Copies of each partition that the cluster is to keep.", float64(c.Replicas))
	s.Gauge("cluster_moves_paused", "1 while moves of partitions are paused.", Truth(c.MovesPaused))
	s.Gauge("cluster_partitions", "Partitions of the cluster.", float64(c.Partitions.Total))
	s.Gauge("cluster_partitions_without_leader", "Partitions without a known leader.",
		float64(c.Partitions.WithoutLeader))
	s.Gauge("cluster_partitions_degraded", "Partitions with fewer replicas on nodes that are up than are wanted.",
		float64(c.Partitions.Degraded))
	s.Gauge("cluster_partitions_without_majority",
		"Partitions without a majority of replicas, which cannot be written.",
		float64(c.Partitions.WithoutMajority))
	s.Gauge("cluster_meta_term", "Term of the meta group.", float64(c.MetaTerm))
	s.Gauge("cluster_meta_contact_timestamp_seconds",
		"Time of the last message from the leader of the meta group; 0: none since the start.",
		timestamp(c.MetaContact))
	s.Gauge("sessions", "Client sessions that the groups on this node remember.", float64(c.Sessions))
}

func reportRaft(s Scrape, c *Cluster) {
	r := &c.Raft
	roles := map[string]int{
		"leader": r.Leaders, "follower": r.Followers, "learner": r.Learners, "leaderless": r.Leaderless,
	}
	for role, n := range roles {
		s.Gauge("raft_groups", "Replicas here by role, that of the meta group included.", float64(n), "role", role)
	}
	outcomes := map[string]uint64{
		"applied": r.Applied, "refused": r.Refused, "unknown": r.Unknown, "early": r.Early, "busy": r.Busy,
	}
	for outcome, n := range outcomes {
		s.Counter("raft_proposals_total",
			"Writes proposed here by outcome: applied; refused: no effect; unknown: leadership was lost; "+
				"early: only the leader has acknowledged it; busy: the queue was full.", float64(n), "outcome", outcome)
	}
	for level, n := range c.Reads.ByLevel {
		s.Counter("reads_total", "Reads in a cluster, by requested consistency level.", float64(n), "level", level)
	}
	leases, hits := c.Reads.ByLevel["lease"], c.Reads.LeaseHits
	for result, n := range map[string]uint64{"hit": hits, "round": leases - min(hits, leases)} {
		s.Counter("lease_reads_total", "Reads with level lease, by whether they needed a ReadIndex round.", float64(n),
			"result", result)
	}
	s.Gauge("raft_groups_installing", "Replicas on this node that load a received snapshot.", float64(r.Installing))
	s.Counter("raft_elections_total", "Elections that replicas on this node have started.", float64(r.Elections))
	s.Counter("raft_elections_won_total", "Times that a replica on this node became leader.",
		float64(r.ElectionsWon))
	s.Counter("raft_leads_lost_total", "Times that a replica on this node lost or transferred leadership.",
		float64(r.LeadsLost))
	s.Counter("raft_leader_changes_total", "Times that a replica on this node learned of a new leader.",
		float64(r.LeaderChanges))
	s.Counter("raft_transfers_total", "Leadership transfers that this node has started.", float64(r.Transfers))
	s.Gauge("raft_proposals_pending", "Writes proposed on this node without an outcome yet.",
		float64(r.ProposalsPending))
	s.Gauge("raft_reads_pending", "Reads that wait for a ReadIndex round or for a log entry.",
		float64(r.ReadsPending))
	s.Counter("raft_read_rounds_total",
		"ReadIndex rounds: they confirm with a majority that the leader still leads; many reads share one.",
		float64(r.ReadRounds))
	s.Counter("raft_read_rounds_confirmed_total", "ReadIndex rounds that a majority has confirmed.",
		float64(r.ReadRoundsOK))
	s.Counter("raft_reads_failed_total", "Reads that waited and were not confirmed.", float64(r.ReadsFailed))
	s.Counter("reads_waited_total", "Reads that had to wait for a ReadIndex round or for a log entry.",
		float64(c.Reads.Waited))
	s.Counter("reads_withdrawn_total", "Reads whose lease ended before the value could be returned.",
		float64(c.Reads.Withdrawn))
	s.Gauge("raft_log_memory_bytes", "Memory of log entries for slow replicas, and of waiting proposals.",
		float64(r.LogMemoryBytes))
	s.Gauge("raft_queue_bytes", "Proposals that Raft has not accepted yet.", float64(r.QueueBytes))
	s.Gauge("raft_apply_lag_entries", "Committed entries that this node has not applied yet.", float64(r.ApplyLag))
	s.Gauge("raft_laggards", "Replicas on other nodes, of groups led here, that have not caught up.",
		float64(r.Laggards))
	s.Gauge("raft_most_lag_entries", "Most entries that an active replica of a group led here lacks.",
		float64(r.MostLag))
	s.Counter("raft_worker_turns_total", "Turns of the worker that drives all groups.", float64(r.WorkerTurns))
	s.Counter("raft_worker_busy_seconds_total", "Working time of the worker; its maximum is 1 per second.",
		r.WorkerBusySeconds)
	s.Counter("raft_worker_long_applies_total", "Times that a partition's entries took more than 10 ms to apply.",
		float64(r.WorkerLongApplies))
	s.Counter("raft_worker_skipped_ticks_total", "Missed ticks of 50 ms, because the worker stood still.",
		float64(r.WorkerSkippedTicks))
}

func reportTransactions(s Scrape, t *Transactions) {
	c := &t.Totals
	for scope, n := range map[string]uint64{"one": c.Within, "several": c.Across} {
		s.Counter("cluster_writes_total", "Writes that this node has led or coordinated, by their partitions.",
			float64(n), "partitions", scope)
	}
	for outcome, n := range map[string]uint64{"committed": c.Committed, "aborted": c.Aborted, "unknown": c.Unknown} {
		s.Counter("transaction_batches_total",
			"Batches of writes across partitions that this node has coordinated.",
			float64(n), "outcome", outcome)
	}
	s.Counter("transaction_attempts_total", "Writes in these batches; a write in an aborted batch is tried again.",
		float64(c.Attempts))
	s.Counter("transaction_recoveries_total",
		"Pending batches of earlier coordinators that this node has ended, once for each partition.",
		float64(c.Recovered))
	s.Counter("transaction_locks_total", "Times that a batch has locked and unlocked keys in a replica here.",
		float64(c.Locks))
	s.Counter("transaction_locked_seconds_total", "Time for which these batches have locked keys.",
		float64(c.LockedMicros)/1e6)
	s.Gauge("transaction_pending_batches", "Batches that have locked keys in partitions led here.", float64(t.Pending))
	s.Gauge("transaction_oldest_pending_seconds", "Age of the oldest of them; 0: there is none.", t.OldestSeconds)
	s.Gauge("cluster_leaders_together", "1 while the leaders are kept on the coordinator's node.",
		Truth(t.LeadersTogether))
	for name, n := range t.Crossings {
		s.Gauge("transaction_recent_writes",
			"Writes across partitions in the last minute, for at most 10 commands and scripts; an estimate.",
			float64(n), "request", name)
	}
}

func reportTransfers(s Scrape, c *Cluster) {
	exchanged := func(direction, result string, n uint64) {
		s.Counter("raft_snapshots_total", "Snapshots exchanged with other nodes.", float64(n),
			"direction", direction, "result", result)
	}
	exchanged("sent", "ok", c.Snapshots.Sent)
	exchanged("sent", "failed", c.Snapshots.SendFailed)
	exchanged("received", "ok", c.Snapshots.Received)
	exchanged("received", "failed", c.Snapshots.ReceiveFailed)
	s.Counter("raft_snapshot_sent_bytes_total", "Bytes of snapshots sent to other nodes.",
		float64(c.Snapshots.SentBytes))
	s.Counter("raft_snapshot_received_bytes_total", "Bytes of snapshots received from other nodes.",
		float64(c.Snapshots.ReceivedBytes))
	s.Gauge("raft_snapshots_sending", "Snapshots that are being sent to other nodes.", float64(c.Snapshots.Sending))
	s.Gauge("raft_snapshots_sending_sent_bytes", "Bytes already sent of the snapshots in progress.",
		float64(c.Snapshots.SendingSent))
	s.Gauge("raft_snapshots_sending_pending_bytes", "Total size of the snapshots in progress.",
		float64(c.Snapshots.SendingPending))
	s.Counter("raft_snapshots_installed_total", "Replicas on this node that were updated by a received snapshot.",
		float64(c.Snapshots.Installed))
	s.Counter("replicas_dropped_total", "Replicas removed from this node.", float64(c.Snapshots.Dropped))
	s.Gauge("replicas_damaged", "Damaged replicas on this node that other nodes will replace.",
		float64(c.Snapshots.Damaged))
	s.Counter("replicas_replaced_total", "Damaged replicas that were removed from this node and replaced.",
		float64(c.Snapshots.Replaced))
}

func reportPeers(s Scrape, peers []Peer) {
	for _, p := range peers {
		s.Gauge("peer_connected", "1 if this node is connected to the node. Above 12 nodes, only some are.",
			Truth(p.Connected), "peer", p.ID)
		s.Gauge("peer_last_heard_timestamp_seconds", "Time of the last message from the node; 0: none since the start.",
			timestamp(p.LastHeard), "peer", p.ID)
		s.Gauge("peer_queue_bytes", "Frames that wait to be sent to the node.", float64(p.QueueBytes), "peer", p.ID)
		s.Counter("peer_sent_frames_total", "Frames sent to the node; a frame holds the messages of all groups.",
			float64(p.SentFrames), "peer", p.ID)
		s.Counter("peer_sent_bytes_total", "Bytes of frames sent to the node.", float64(p.SentBytes), "peer", p.ID)
		s.Counter("peer_received_frames_total", "Frames received from the node.", float64(p.ReceivedFrames),
			"peer", p.ID)
		s.Counter("peer_received_bytes_total", "Bytes of frames received from the node.", float64(p.ReceivedBytes),
			"peer", p.ID)
		s.Counter("peer_dropped_frames_total", "Dropped frames for the node; important messages are sent again.",
			float64(p.Dropped), "peer", p.ID)
	}
}
