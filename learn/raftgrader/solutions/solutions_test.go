package solutions

import (
	"strings"
	"testing"

	grader "github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

var mistakes = []struct {
	step int
	is   variant
	rule string
}{
	{11, "has a fixed timeout", grader.RuleElect},
	{11, "campaigns only once", grader.RuleElect},
	{11, "times out as a leader", grader.RuleKeepLeader},
	{11, "sends no heartbeats", grader.RuleHeartbeats},
	{11, "does not reset its timer", grader.RuleWait},
	{11, "keeps its timer when it votes", grader.RuleWait},
	{11, "keeps its timer when it steps down", grader.RuleWait},
	{11, "does not vote for itself", grader.RuleRecordVote},
	{11, "clears its vote at a heartbeat", grader.RuleRecordVote},
	{11, "votes twice", grader.RuleOneVote},
	{11, "keeps its vote in a new term", grader.RuleGrantVote},
	{11, "wants a later term and a longer log", grader.RuleGrantVote},
	{11, "compares only the length of logs", grader.RuleUpToDate},
	{11, "compares only the last terms", grader.RuleUpToDate},
	{11, "sends its term as the last term", grader.RuleDescribeLog},
	{11, "counts refusals", grader.RuleMajority},
	{11, "counts a vote twice", grader.RuleMajority},
	{11, "takes half for a majority", grader.RuleMajority},
	{11, "keeps the votes of its last election", grader.RuleMajority},
	{11, "counts votes of an older term", grader.RuleOlderTerm},
	{11, "follows a stale leader", grader.RuleOlderTerm},
	{11, "ignores the term of a reply", grader.RuleNewerTerm},
	{11, "stays the leader in a newer term", grader.RuleNewerTerm},
	{11, "stays a candidate", grader.RuleFollow},
	{11, "keeps the old leader", grader.RuleKnowLeader},

	{12, "truncates at every message", grader.RuleTruncate},
	{12, "does not check the previous term", grader.RuleMatching},
	{12, "appends a duplicate again", grader.RuleMatching},
	{12, "keeps conflicting entries", grader.RuleHonestAck},
	{12, "confirms its whole log", grader.RuleHonestAck},
	{12, "accepts entries of a stale leader", grader.RuleOlderTerm},
	{12, "looks past the end of its log", simulator.RuleNoPanic},
	{12, "counts copies of an old entry", grader.RuleCommitOwnTerm},
	{12, "commits without waiting", grader.RuleCommitMajority},
	{12, "commits with half of the nodes", grader.RuleCommitMajority},
	{12, "takes a reply for its whole log", grader.RuleCommitMajority},
	{12, "remembers what followers had in its last term", grader.RuleCommitMajority},
	{12, "counts a reply of an older term", grader.RuleCommitMajority},
	{12, "commits its whole log", grader.RuleFollowerCommit},
	{12, "lets its commit index go back", grader.RuleCommitGrows},
	{12, "never goes back", grader.RuleReplicate},
	{12, "sends only when it has entries", grader.RuleReplicate},
	{12, "answers every confirmation", simulator.RuleNoFlood},
	{12, "sends any number of entries", grader.RuleSendOwnLog},

	{13, "does not save its vote", grader.RuleSaveVote},
	{13, "saves a vote only with a new term", grader.RuleSaveVote},
	{13, "saves only votes and entries", grader.RuleSaveTerm},
	{13, "saves a log only when its length changes", grader.RuleSaveLog},
	{13, "remembers the log without copying it", grader.RuleSaveLog},
	{13, "saves after every step", grader.RuleSaveLess},
	{13, "reads without a quorum", grader.RuleReadQuorum},
	{13, "accepts an earlier round", grader.RuleReadQuorum},
	{13, "counts a confirmation twice", grader.RuleReadQuorum},
	{13, "counts a confirmation of an older term", grader.RuleReadQuorum},
	{13, "reads before its first commit", grader.RuleReadOwnTerm},
	{13, "waits for a client's write", grader.RuleReadAnswer},
	{13, "asks only once", grader.RuleReadAnswer},
	{13, "executes every attempt", grader.RuleOnce},
	{13, "recognizes only the last write", grader.RuleOnce},
	{13, "has one session for all clients", grader.RuleSameReply},
	{13, "forgets the reply", grader.RuleSameReply},
}

func TestGrade_NamesTheRuleThatAWrongSolutionBreaks(t *testing.T) {
	for _, mistake := range mistakes {
		t.Run(string(mistake.is), func(t *testing.T) {
			t.Parallel()
			failure := grader.Grade(mistake.is.parts(mistake.step))
			if failure == nil {
				t.Fatalf("the solution passed, want: %s", mistake.rule)
			}
			if failure.Rule != mistake.rule || failure.Story(1) == "" {
				t.Fatalf("got: %s\n%s\n%swant, with a story: %s",
					failure.Rule, failure.Detail, failure.Story(15), mistake.rule)
			}
			t.Logf("seed %d, %d events: %s", failure.Plan.Seed, len(failure.Plan.Events), failure.Detail)
		})
	}
}

func TestGrade_ShowsTheLostEntryOfFigure8(t *testing.T) {
	failure := grader.Grade(variant("counts copies of an old entry").parts(12))
	if failure == nil || !strings.Contains(failure.Detail, "will overwrite that entry") {
		t.Errorf("got %+v, want a run that continues until a leader lacks the entry", failure)
	}
}

func TestGrade_AcceptsSolutionsThatAreWrittenDifferently(t *testing.T) {
	for _, correct := range []struct {
		step int
		is   variant
	}{{11, "correct"}, {12, "correct"}, {12, "appends an empty entry when elected"}, {13, "correct"}} {
		t.Run(string(correct.is), func(t *testing.T) {
			t.Parallel()
			if failure := grader.Grade(correct.is.parts(correct.step)); failure != nil {
				t.Errorf("step %d: %s\n%s\n%s", correct.step, failure.Rule, failure.Detail, failure.Story(30))
			}
		})
	}
}
