package raftgrader

// This file lists the rules that the grader enforces. When a run fails, the student sees the text
// of the broken rule, followed by a description of what happened.

// The rules for step 11 (elections).
const (
	RuleTermGrows   = "A node's term must never decrease."
	RuleNewerTerm   = "A node that sees a newer term, in any message, must adopt it and become a follower."
	RuleOlderTerm   = "A message from an older term must not change any state, and must never receive an OK reply."
	RuleOneVote     = "A node must vote for at most one candidate per term, and a candidate votes for itself."
	RuleRecordVote  = "A node must record its vote in Vote, and keep it until the term ends."
	RuleUpToDate    = "A node must not vote for a candidate whose log is less up to date than its own."
	RuleGrantVote   = "A node that has not voted in this term must vote for a candidate whose log is up to date."
	RuleDescribeLog = "A VoteRequest must come from a candidate, and must carry the index and term of its last entry."
	RuleMajority    = "A node may become the leader only after a majority of distinct nodes vote for it in this term."
	RuleWin         = "A candidate that has votes from a majority, including itself, must become the leader."
	RuleFollow      = "A node that receives a heartbeat from its current term must become a follower of the sender."
	RuleKnowLeader  = "Leader must be the leader of the node's current term, or 0 if the leader is unknown."
	RuleOnlyLeader  = "Only a leader may send Heartbeat and Append."
	RuleHeartbeats  = "A leader must send a heartbeat to every other node every HeartbeatTicks."
	RuleWait        = "A node must wait at least ElectionTicks after a timer reset before it starts an election."
	RuleTimeout     = "A follower or candidate must start an election in less than twice ElectionTicks."
	RuleKeepTimer   = "A node may reset its timer only when it campaigns, grants a vote or hears from its leader."
	RuleNewTimeout  = "A node must choose a new random timeout whenever it resets its timer."
	RuleCampaign    = "A node that starts an election must increment its term and request votes from all other nodes."
	RuleKeepLeading = "A leader must remain the leader until it sees a newer term."
	RuleKeepLeader  = "A leader must not be replaced while its heartbeats are being delivered."
	RuleElect       = "When all nodes can reach each other, they must elect a leader."
)

// The rules for step 12 (log replication).
const (
	RulePropose    = "A leader must append each proposed command to its log, with its current term."
	RuleAppendOnly = "A leader must never remove or change an entry in its own log."
	RuleSendOwnLog = "An Append must carry at most MaxEntries of the leader's entries, and identify the " +
		"previous entry."
	RuleFirstGuess = "A new leader must initially assume that each follower's log matches its own."
	RuleAppends    = "A leader must send an Append to every follower every HeartbeatTicks, even without entries."
	RuleAccept     = "A follower that has the entry preceding the new ones must append all entries " +
		"that it is missing."
	RuleMatching  = "A follower may accept entries only if it has the preceding entry, with the same term."
	RuleTruncate  = "A follower may remove entries only if they conflict with the leader's log."
	RuleHonestAck = "A follower may confirm only an index up to which its log matches the leader's."

	RuleCommitGrows    = "A node's commit index must never decrease or point past the end of its log."
	RuleCommitMajority = "A leader may commit an entry only after a majority has confirmed it in this term."
	RuleCommitOwnTerm  = "A leader must not commit an entry from an older term by counting its replicas."
	RuleFollowerCommit = "A follower may commit only entries that the leader has committed and that match its log."
	RuleAdoptCommit    = "A follower must adopt the leader's commit index, up to the index that an Append " +
		"shows to match."
	RuleCommit    = "A leader must commit an entry from its term once a majority, including itself, confirms it."
	RuleComplete  = "A new leader must have every committed entry."
	RuleReplicate = "When all nodes can reach each other, a new entry must eventually be committed " +
		"on all of them."
)

// The rules for step 13 (persistence, reads and sessions).
const (
	RuleSaveTerm = "A node's term must be on disk before the node sends a message."
	RuleSaveVote = "A node's vote must be on disk before the node sends a message."
	RuleSaveLog  = "A node's log, including any truncation, must be on disk before the node sends a message."
	RuleSaveLess = "A node must not write to disk when its state has not changed."

	RuleReadQuorum  = "A leader may serve a read only if a majority has confirmed its term since the read arrived."
	RuleReadOwnTerm = "A leader may serve a read only after it has committed an entry from its own term."
	RuleServeRead   = "A leader that can reach a majority must serve a read, even without writes or " +
		"after message loss."

	RuleOnce      = "A write must be executed only once, however often and however late it appears in the log."
	RuleExecute   = "A session's new write must be executed, even if an earlier write had the same data."
	RuleSameReply = "Every retry of a write must receive the reply from that write's single execution."
)

// The rules for step 16 (snapshots).
const (
	RuleBounded      = "After Compact, a log must hold at most MaxApplied applied entries."
	RuleOnlyApplied  = "A node may compact only entries that it has applied."
	RuleExact        = "A snapshot must hold the index and term of its last entry, and the table as of that entry."
	RuleKeepSessions = "A snapshot must preserve the sessions as they were at its last entry."
	RuleSendSnapshot = "A leader must send its snapshot in place of an Append that needs discarded entries."
	RulePassOn       = "A message that does not involve a snapshot must pass through unchanged."
	RuleForward      = "A snapshot must never move a node's state backward."
	RuleInstall      = "A follower must use a snapshot to catch up if it is ahead of the follower's commit index."
	RuleKeepSuffix   = "A follower that has the last entry of a snapshot must keep the entries after it."
	RuleDropSuffix   = "A follower whose log conflicts with a snapshot must remove the entries after it."
	RuleConfirm      = "A follower must confirm every snapshot from its leader, as far as their logs are " +
		"known to match."
	RuleBelow = "A follower must confirm an Append that starts inside its snapshot, and keep its log intact."
)

// The rules for step 17 (membership changes).
const (
	RuleUseQuorum      = "Steps 11 to 13 must call Core.Quorum to decide whether enough nodes agree."
	RuleLatest         = "A node must use the latest configuration in its log, whether or not it is committed."
	RuleRollBack       = "A node must return to the previous configuration when a configuration entry is removed."
	RuleSnapshotConfig = "A snapshot must preserve the configuration that is in effect at its index."
	RulePeers          = "A node's peers must be all other members of its configuration, including the learners."
	RuleVoters         = "Outside a joint configuration, a quorum is a majority of Voters, and no other node counts."
	RuleJoint          = "In a joint configuration, a quorum needs a majority of Voters and a majority of Next."
	RuleMayCampaign    = "A node may campaign if and only if it is a voter or its removal is not known " +
		"to be committed."
	RuleBeginChange = "A leader must begin a requested change if its configuration is stable and committed."
	RuleOneChange   = "A leader must reject a change while another one is in progress."
	RulePhases      = "A change must pass through its phases in order, each after the previous one is committed."
	RuleCatchUp     = "Every learner must have caught up before it becomes a voter."
	RulePromote     = "A leader must enter the joint configuration once the learners have caught up."
	RuleLeaveJoint  = "A leader must leave a joint configuration once it is committed."
	RuleInherit     = "A new leader must propose one empty command to commit an inherited configuration."
	RuleStepDown    = "A leader must step down when its removal is committed, and not before."
)
