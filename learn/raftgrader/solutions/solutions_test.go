package solutions

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	grader "github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// longest limits the endurance runs. The steps' own tests run the longest ones on the reference
// solutions.
var longest = suite.Size(simulator.Short, simulator.Longest)

// mistakes lists the incorrect variants of this package's Raft implementation, each with the rule
// that the grader must report for it. A variant's name describes its one bug, and the
// implementation injects that bug by comparing against the name (see variant).
var mistakes = []struct {
	step   int
	number int // the number of the broken rule in the step's README
	is     variant
	rule   string
}{
	// The columns are the course step, the rule's number in that step's README, the bug and the
	// expected verdict. For example, this bug breaks rule 1 of step 11. The grader must report
	// RuleGrantVote, because the stale vote makes the node reject a valid candidate.
	{11, 1, "keeps its vote in a new term", grader.RuleGrantVote},
	{11, 1, "ignores the term of a reply", grader.RuleNewerTerm},
	{11, 1, "stays the leader in a newer term", grader.RuleNewerTerm},
	{11, 1, "keeps the old leader", grader.RuleKnowLeader},
	{11, 1, "ignores message kinds from later steps", grader.RuleNewerTerm},
	{11, 1, "drops the message that brings a newer term", grader.RuleGrantVote},
	{11, 2, "counts votes from an older term", grader.RuleOlderTerm},
	{11, 2, "follows a stale leader", grader.RuleOlderTerm},
	{11, 2, "adopts an older term", grader.RuleTermGrows},
	{11, 2, "resets its timer for a stale leader", grader.RuleKeepTimer},
	{11, 3, "campaigns only once", grader.RuleTimeout},
	{11, 3, "does not vote for itself", grader.RuleRecordVote},
	{11, 3, "skips a term", grader.RuleCampaign},
	{11, 3, "asks only the first three nodes", grader.RuleCampaign},
	{11, 3, "campaigns as a follower", grader.RuleDescribeLog},
	{11, 3, "keeps its leader when it campaigns", grader.RuleKnowLeader},
	{11, 3, "campaigns again after a rejection", grader.RuleWait},
	{11, 4, "has a fixed timeout", grader.RuleNewTimeout},
	{11, 4, "does not reset its timer", grader.RuleWait},
	{11, 4, "does not reset its timer when it votes", grader.RuleWait},
	{11, 4, "does not reset its timer when it steps down", grader.RuleWait},
	{11, 4, "starts without a timeout", grader.RuleWait},
	{11, 4, "does not reset its timer when it campaigns", grader.RuleWait},
	{11, 4, "has timeouts that are too short", grader.RuleWait},
	{11, 4, "has timeouts that are too long", grader.RuleTimeout},
	{11, 4, "chooses its timeout only once", grader.RuleNewTimeout},
	{11, 4, "resets its timer when it denies a vote", grader.RuleKeepTimer},
	{11, 4, "resets its timer on any newer term", grader.RuleKeepTimer},
	{11, 4, "resets its timer when it stops being a candidate", grader.RuleKeepTimer},
	{11, 4, "resets its timer on a reply", grader.RuleKeepTimer},
	{11, 5, "clears its vote on a heartbeat", grader.RuleRecordVote},
	{11, 5, "votes twice", grader.RuleOneVote},
	{11, 6, "compares only the length of logs", grader.RuleUpToDate},
	{11, 6, "compares only the last terms", grader.RuleUpToDate},
	{11, 6, "sends its term as the last term", grader.RuleDescribeLog},
	{11, 7, "requires both a later term and a longer log", grader.RuleGrantVote},
	{11, 8, "counts rejections as votes", grader.RuleMajority},
	{11, 8, "counts a vote twice", grader.RuleMajority},
	{11, 8, "treats half as a majority", grader.RuleMajority},
	{11, 8, "keeps the votes from its last election", grader.RuleMajority},
	{11, 8, "does not count its own vote", grader.RuleWin},
	{11, 8, "does not name itself as the leader", grader.RuleKnowLeader},
	{11, 9, "times out as a leader", grader.RuleKeepLeading},
	{11, 9, "sends no heartbeats", grader.RuleHeartbeats},
	{11, 9, "steps down on a late rejection", grader.RuleKeepLeading},
	{11, 10, "stays a candidate", grader.RuleFollow},
	{11, 10, "does not record the leader", grader.RuleFollow},

	{12, 1, "accepts entries from a stale leader", grader.RuleOlderTerm},
	{12, 1, "counts a reply from an older term", grader.RuleCommitMajority},
	{12, 2, "appends an entry without its term", grader.RulePropose},
	{12, 2, "drops uncommitted entries when elected", grader.RuleAppendOnly},
	{12, 3, "keeps match indexes from its last term", grader.RuleCommitMajority},
	{12, 3, "never decrements the next index", grader.RuleReplicate},
	{12, 3, "sends any number of entries", grader.RuleSendOwnLog},
	{12, 3, "assumes that followers have empty logs", grader.RuleFirstGuess},
	{12, 3, "moves back past the placeholder", simulator.RuleNoPanic},
	{12, 4, "sends only when it has entries", grader.RuleAppends},
	{12, 4, "responds to every confirmation", simulator.RuleNoFlood},
	{12, 4, "sends too rarely", grader.RuleAppends},
	{12, 5, "does not check the previous term", grader.RuleMatching},
	{12, 5, "looks past the end of its log", simulator.RuleNoPanic},
	{12, 6, "truncates on every message", grader.RuleTruncate},
	{12, 6, "appends a duplicate again", grader.RuleMatching},
	{12, 6, "keeps conflicting entries", grader.RuleHonestAck},
	{12, 6, "confirms its whole log", grader.RuleHonestAck},
	{12, 6, "stores only the first entry", grader.RuleAccept},
	{12, 6, "keeps the entries after a conflict", grader.RuleMatching},
	{12, 7, "commits its whole log", grader.RuleFollowerCommit},
	{12, 7, "lets its commit index decrease", grader.RuleCommitGrows},
	{12, 7, "commits only on an empty Append", grader.RuleAdoptCommit},
	{12, 8, "counts copies of an old entry", grader.RuleCommitOwnTerm},
	{12, 8, "commits without waiting", grader.RuleCommitMajority},
	{12, 8, "commits with half of the nodes", grader.RuleCommitMajority},
	{12, 8, "assumes that a reply covers its whole log", grader.RuleCommitMajority},
	{12, 8, "waits for all copies", grader.RuleCommit},
	{12, 8, "does not count its own copy", grader.RuleCommit},

	{13, 1, "does not save its vote", grader.RuleSaveVote},
	{13, 1, "saves a vote only with a new term", grader.RuleSaveVote},
	{13, 1, "saves only votes and entries", grader.RuleSaveTerm},
	{13, 1, "saves a log only when its length changes", grader.RuleSaveLog},
	{13, 1, "remembers the log without copying it", grader.RuleSaveLog},
	{13, 1, "recovers the log without copying it", grader.RuleSaveLog},
	{13, 2, "saves after every step", grader.RuleSaveLess},
	{13, 3, "reads without a quorum", grader.RuleReadQuorum},
	{13, 3, "accepts an earlier round", grader.RuleReadQuorum},
	{13, 3, "counts a confirmation twice", grader.RuleReadQuorum},
	{13, 3, "counts a confirmation from an older term", grader.RuleReadQuorum},
	{13, 3, "replies to an old Confirm", grader.RuleOlderTerm},
	{13, 3, "waits for all confirmations", grader.RuleServeRead},
	{13, 4, "reads before its first commit", grader.RuleReadOwnTerm},
	{13, 5, "waits for a client's write", grader.RuleServeRead},
	{13, 6, "sends Confirm only once", grader.RuleServeRead},
	{13, 7, "executes every attempt", grader.RuleOnce},
	{13, 7, "recognizes only the last write", grader.RuleOnce},
	{13, 8, "has one session for all clients", grader.RuleSameReply},
	{13, 8, "forgets the reply", grader.RuleSameReply},
	{13, 9, "waits for an abandoned write", grader.RuleSameReply},

	{16, 1, "never compacts", grader.RuleBounded},
	{16, 1, "compacts only as the leader", grader.RuleBounded},
	{16, 2, "compacts its whole log", grader.RuleOnlyApplied},
	{16, 2, "shifts its log", grader.RuleOnlyApplied},
	{16, 3, "forgets the last included term", grader.RuleExact},
	{16, 3, "uses its current term as the snapshot's term", grader.RuleExact},
	{16, 3, "pairs an old index with the current table", grader.RuleExact},
	{16, 3, "uses its last entry's term as the snapshot's term", grader.RuleExact},
	{16, 4, "forgets the sessions", grader.RuleKeepSessions},
	{16, 4, "has no sessions", grader.RuleKeepSessions},
	{16, 4, "leaves the replies out of its snapshot", grader.RuleKeepSessions},
	{16, 4, "leaves the status out of its snapshot", grader.RuleKeepSessions},
	{16, 4, "restores sessions only at startup", grader.RuleKeepSessions},
	{16, 4, "pairs an old index with the current sessions", grader.RuleKeepSessions},
	{16, 4, "keeps its sessions in memory across a crash", grader.RuleKeepSessions},
	{16, 5, "never sends a snapshot", grader.RuleSendSnapshot},
	{16, 5, "looks only for a marker before the entries", grader.RuleSendSnapshot},
	{16, 5, "replaces only an Append with entries", grader.RuleSendSnapshot},
	{16, 6, "sends a snapshot to a follower that is just past it", grader.RulePassOn},
	{16, 6, "replaces messages of any kind", grader.RulePassOn},
	{16, 7, "installs a snapshot from a deposed leader", grader.RuleOlderTerm},
	{16, 7, "confirms an old Append without reading its term", grader.RuleOlderTerm},
	{16, 8, "installs a stale snapshot", grader.RuleForward},
	{16, 9, "never installs a snapshot", grader.RuleInstall},
	{16, 9, "stores only a part of the snapshot", grader.RuleInstall},
	{16, 9, "does not raise its commit index", grader.RuleInstall},
	{16, 10, "always discards its log", grader.RuleKeepSuffix},
	{16, 11, "keeps a conflicting suffix", grader.RuleDropSuffix},
	{16, 11, "keeps a conflicting suffix of a later term", grader.RuleDropSuffix},
	{16, 12, "does not confirm a stale snapshot", grader.RuleConfirm},
	{16, 12, "confirms its whole log after a snapshot", grader.RuleConfirm},
	{16, 13, "forwards an Append below its snapshot", grader.RuleBelow},
	{16, 13, "drops an Append below its snapshot", grader.RuleBelow},
	{16, 13, "confirms entries that it has skipped", grader.RuleBelow},
	{16, 13, "adopts the commit index of an old Append", grader.RuleFollowerCommit},

	{17, 1, "waits until a configuration is committed", grader.RuleLatest},
	{17, 2, "keeps a truncated configuration", grader.RuleRollBack},
	{17, 3, "loses its configuration in a snapshot", grader.RuleSnapshotConfig},
	{17, 3, "puts its latest configuration into a snapshot", grader.RuleSnapshotConfig},
	{17, 4, "sends nothing to learners", grader.RulePeers},
	{17, 5, "counts learners", grader.RuleVoters},
	{17, 5, "waits for learners", grader.RuleVoters},
	{17, 5, "counts itself after its removal", grader.RuleVoters},
	{17, 5, "treats half of the voters as a majority", grader.RuleVoters},
	{17, 6, "counts a majority of the union", grader.RuleJoint},
	{17, 6, "accepts either majority", grader.RuleJoint},
	{17, 6, "counts only the new voters", grader.RuleJoint},
	{17, 6, "counts quorums in its committed configuration", grader.RuleJoint},
	{17, 7, "counts all nodes in step 11", grader.RuleUseQuorum},
	{17, 7, "counts all nodes in step 12", grader.RuleUseQuorum},
	{17, 7, "counts all nodes in step 13", grader.RuleUseQuorum},
	{17, 8, "campaigns as a learner", grader.RuleMayCampaign},
	{17, 8, "stops campaigning before its removal is committed", grader.RuleMayCampaign},
	{17, 9, "rejects every change", grader.RuleBeginChange},
	{17, 9, "only pretends to begin a change", grader.RuleBeginChange},
	{17, 9, "appends a configuration without its term", grader.RulePropose},
	{17, 10, "begins a change during another one", grader.RuleOneChange},
	{17, 10, "begins a change before the last one is committed", grader.RuleOneChange},
	{17, 10, "ignores a second change silently", grader.RuleOneChange},
	{17, 11, "switches directly", grader.RulePhases},
	{17, 11, "skips the joint configuration", grader.RulePhases},
	{17, 11, "leaves an uncommitted joint configuration", grader.RulePhases},
	{17, 11, "enters the next phase in Step", grader.RulePhases},
	{17, 12, "has no learners", grader.RuleCatchUp},
	{17, 12, "waits for only one learner", grader.RuleCatchUp},
	{17, 12, "promotes a learner on its first confirmation", grader.RuleCatchUp},
	{17, 12, "treats a rejection as a confirmation", grader.RuleCatchUp},
	{17, 12, "counts a learner's reply from an older term", grader.RuleCatchUp},
	{17, 12, "keeps confirmations from its last term", grader.RuleCatchUp},
	{17, 13, "never promotes a learner", grader.RulePromote},
	{17, 13, "promotes learners only in its own change", grader.RulePromote},
	{17, 13, "waits for voters to catch up", grader.RulePromote},
	{17, 13, "waits for learners to reach its last entry", grader.RulePromote},
	{17, 13, "waits until its whole log is committed", grader.RulePromote},
	{17, 14, "stays joint as a new leader", grader.RuleLeaveJoint},
	{17, 15, "waits for a write to commit an inherited configuration", grader.RuleInherit},
	{17, 15, "proposes an empty command in every tick", grader.RuleInherit},
	{17, 16, "leads after its removal", grader.RuleStepDown},
	{17, 16, "steps down before its removal is committed", grader.RuleStepDown},
}

func TestGrade_NamesTheEventThatResetATimer(t *testing.T) {
	// Each variant resets its election timer when it must not. The value is the phrase with which
	// the report must name that event.
	for is, want := range map[variant]string{
		"resets its timer when it denies a vote": "when it refused a vote",
		"resets its timer on any newer term":     "when it adopted a newer term",
		"resets its timer for a stale leader":    "when it received a message from an older term",
	} {
		if failure := grader.Grade(is.parts(11), longest); failure == nil || !strings.Contains(failure.Detail, want) {
			t.Errorf("grading a solution that %s returned %+v, want a failure containing %q", is, failure, want)
		}
	}
}

func TestMistakes_CoverEveryDocumentedRule(t *testing.T) {
	covered := map[string]bool{}
	for _, m := range mistakes {
		covered[fmt.Sprint(m.step, "/", m.number)] = true
	}
	dirs := []string{"11-election", "12-replication", "13-raft-store", "16-raft-snapshots", "17-membership"}
	for _, dir := range dirs {
		page, err := os.ReadFile("../../" + dir + "/README.md")
		rules := regexp.MustCompile(`(?m)^(\d+)\. .*`).FindAllStringSubmatch(string(page), -1)
		if len(rules) == 0 {
			t.Fatalf("found no numbered rules in %s/README.md (error: %v)", dir, err)
		}
		for _, rule := range rules {
			// dir[:2] is the step's number, and rule[1] is the number of a list item in its README.
			if !covered[dir[:2]+"/"+rule[1]] {
				t.Errorf("%s: no entry in mistakes breaks rule %s", dir, rule[0])
			}
		}
	}
}

// Figure 8 of the Raft paper shows that an entry from an older term can be overwritten even after
// it has reached a majority. The grader must let this mistake play out until the entry is lost, so
// that the student sees the harm.
func TestGrade_ShowsTheLostEntryOfFigure8(t *testing.T) {
	failure := grader.Grade(variant("counts copies of an old entry").parts(12), longest)
	if failure == nil || !strings.Contains(failure.Detail, "will overwrite that entry") {
		t.Errorf("Grade() = %+v, want a run that continues until a new leader is missing the "+
			"committed entry", failure)
	}
}

func TestGrade_NamesTheStepThatDoesNotUseQuorum(t *testing.T) {
	for _, step := range []string{"step 11", "step 12", "step 13"} {
		failure := grader.Grade(variant("counts all nodes in "+step).parts(17), longest)
		if failure == nil || !strings.Contains(failure.Detail, "look at your "+step) {
			t.Errorf("Grade() = %+v, want a failure that points to %s", failure, step)
		}
	}
}
