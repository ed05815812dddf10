package raftgrader

// This file lists the rules that the grader enforces. When a run fails, the student sees the text
// of the broken rule, followed by a description of what happened.

// The rules for step 11 (elections).
const (
	RuleTermGrows   = "A node's term must never decrease."
	RuleNewerTerm   = "A node that sees a newer term, in any message, must adopt it and become a follower."
	RuleOlderTerm   = "A message from an older term must change nothing, and must never be answered with yes."
	RuleOneVote     = "A node must vote for at most one candidate in a term, and a candidate votes for itself."
	RuleRecordVote  = "A node must record its vote in Vote, and keep it until the term ends."
	RuleUpToDate    = "A node must not vote for a candidate whose log is less up to date than its own."
	RuleGrantVote   = "A node that has not voted in this term must vote for a candidate whose log is up to date."
	RuleDescribeLog = "A VoteRequest must come from a candidate, and carry the index and the term of its last entry."
	RuleMajority    = "A node may lead only after a majority of different nodes has voted for it in this term."
	RuleWin         = "A candidate that has the votes of a majority, including its own, must become the leader."
	RuleFollow      = "A node that gets a heartbeat of its own term must become a follower of the sender."
	RuleKnowLeader  = "Leader must name the leader of the node's current term, or be 0 while that is unknown."
	RuleOnlyLeader  = "Only a leader may send Heartbeat and Append."
	RuleHeartbeats  = "A leader must send a heartbeat to every other node every HeartbeatTicks."
	RuleWait        = "After its timer restarts, a node must wait at least ElectionTicks before it starts an election."
	RuleTimeout     = "A follower or a candidate must start an election after less than twice ElectionTicks."
	RuleKeepTimer   = "A running timer may restart only when the node campaigns, grants a vote or hears its leader."
	RuleNewTimeout  = "A node must draw a new, random timeout whenever its timer restarts."
	RuleCampaign    = "A node that starts an election must move to the next term, and ask all others for their votes."
	RuleKeepLeading = "A leader must lead until it sees a newer term."
	RuleKeepLeader  = "While its heartbeats arrive, a leader must stay the leader."
	RuleElect       = "When all nodes can reach each other, they must elect a leader."
)

// The rules for step 12 (log replication).
const (
	RulePropose    = "A leader that is given a command must append the entry to its log, with its current term."
	RuleAppendOnly = "A leader must never remove or change an entry of its own log."
	RuleSendOwnLog = "An Append must carry at most MaxEntries entries of the leader's log, and name the one before."
	RuleFirstGuess = "A new leader must start with the guess that each follower's log equals its own."
	RuleAppends    = "A leader must send an Append to every follower every HeartbeatTicks, even without entries."
	RuleAccept     = "A follower that has the entry before the new ones must add all the entries that it lacks."
	RuleMatching   = "A follower may accept entries only if it has the entry before them, with the same term."
	RuleTruncate   = "A follower may remove entries only if they conflict with the leader's log."
	RuleHonestAck  = "A follower may confirm only an index up to which its log matches the leader's."

	RuleCommitGrows    = "A node's commit index must never decrease, and never point past its log."
	RuleCommitMajority = "A leader may commit an entry only after a majority has confirmed it in this term."
	RuleCommitOwnTerm  = "A leader must not commit an entry of an older term by counting its copies."
	RuleFollowerCommit = "A follower may commit only entries that the leader has committed and that match its log."
	RuleAdoptCommit    = "A follower must adopt the leader's commit index, as far as an Append shows equal logs."
	RuleCommit         = "A leader must commit an entry of its term that a majority, including itself, has confirmed."
	RuleComplete       = "A new leader must have every committed entry."
	RuleReplicate      = "When all nodes can reach each other, a new entry must become committed on all of them."
)

// The rules for step 13 (persistence, reads and sessions).
const (
	RuleSaveTerm = "A node's term must be on the disk before the node sends a message."
	RuleSaveVote = "A node's vote must be on the disk before the node sends a message."
	RuleSaveLog  = "A node's log must be on the disk, without any removed entries, before the node sends a message."
	RuleSaveLess = "A node must not write to the disk when its state has not changed."

	RuleReadQuorum  = "A leader may answer a read only after a majority has confirmed it since the read arrived."
	RuleReadOwnTerm = "A leader may answer a read only after it has committed an entry of its own term."
	RuleReadAnswer  = "A leader that can reach a majority must answer a read, even with no writes or after a loss."

	RuleOnce      = "A write must be executed only once, however often and however late it appears in the log."
	RuleSameReply = "Every attempt of a write must get the reply of that write's one execution."
)

// The rules for step 16 (snapshots).
const (
	RuleBounded      = "After Compact, a log must hold at most MaxApplied applied entries."
	RuleOnlyApplied  = "A node may compact only entries that it has applied."
	RuleExact        = "A snapshot must hold the index and the term of its last entry, and the table at that entry."
	RuleKeepSessions = "A snapshot must preserve the sessions as they were at its last entry."
	RuleSendSnapshot = "A leader must send its snapshot in place of an Append that needs discarded entries."
	RulePassOn       = "A message that does not concern a snapshot must pass unchanged."
	RuleForward      = "A snapshot must never move a node's state backward."
	RuleInstall      = "A follower must catch up with a snapshot that is ahead of its commit index."
	RuleKeepSuffix   = "A follower that has the last entry of a snapshot must keep the entries after it."
	RuleDropSuffix   = "A follower whose log conflicts with a snapshot must remove the entries after it."
	RuleConfirm      = "A follower must confirm every snapshot of its leader, as far as their logs are known to match."
	RuleBelow        = "A follower must confirm an Append that starts inside its snapshot, and keep its log intact."
)

// The rules for step 17 (membership changes).
const (
	RuleUseQuorum      = "Steps 11 to 13 must leave it to Core.Quorum to decide whether enough nodes agree."
	RuleLatest         = "A node must use the latest configuration in its log, whether or not it is committed."
	RuleRollBack       = "A node must return to the previous configuration when a configuration entry is removed."
	RuleSnapshotConfig = "The configuration at a snapshot's index must survive in the snapshot."
	RulePeers          = "A node's peers must be all other members of its configuration, including the learners."
	RuleVoters         = "Outside a joint configuration, a quorum is a majority of Voters, and no other node counts."
	RuleJoint          = "In a joint configuration, a quorum needs a majority of Voters and a majority of Next."
	RuleMayCampaign    = "A node may campaign exactly if it is a voter, or if its removal is not known to be committed."
	RuleBeginChange    = "A leader must begin a requested change if its configuration is stable and committed."
	RuleOneChange      = "A leader must reject a change while another one is in progress."
	RulePhases         = "A change must pass through its phases in order, each after the previous one is committed."
	RuleCatchUp        = "Every learner must have caught up before it becomes a voter."
	RulePromote        = "A leader must enter the joint configuration once the learners have caught up."
	RuleLeaveJoint     = "A leader must leave a joint configuration once it is committed."
	RuleInherit        = "A new leader must propose one empty command to commit an inherited configuration."
	RuleStepDown       = "A leader must step down when its removal is committed, and not before."
)
