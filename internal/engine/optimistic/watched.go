package optimistic

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file checks the keys that a transaction watches. A key that existed must still have its
// version, which the commit verifies like that of any other key that the job has used. A key that was
// absent must not even have existed in the meantime, which only its leader can tell (see
// dataset.Absences). Every attempt therefore checks the absence tokens anew, and then keeps other
// writes from coming between that check and the commit:
//
//   - Within one partition, and on a standalone node, the entry carries a guard.
//   - A job that spans partitions reserves its keys before it asks the leaders.

// checkWatchedKeys reports whether none of the keys in checks has changed since it was watched.
func (ws *workspace) checkWatchedKeys(j *job, checks []request.Check) (unchanged bool, err error) {
	if j.scope == OnePartition {
		j.absencesHold = false
	}
	hasTokens := false
	for i, check := range checks {
		if err := ws.checkpointKey(i); err != nil {
			return false, err
		}
		expected := check
		if check.HasAbsenceToken() {
			hasTokens = true
			expected.Version = 0
		}
		if unchanged, err := ws.source.unchanged(expected); !unchanged {
			return false, err
		}
		// The token is checked second, because a job that runs in place has now locked the key.
		if j.scope == OnePartition && ws.runner.Absences.Expected(check) != expected.Version {
			return false, nil
		}
	}
	if j.scope == OnePartition {
		j.absencesHold = hasTokens
	}
	return j.absencesHold || !hasTokens, nil
}

// guardAbsences makes part depend on the absence tokens that its jobs have relied on.
func (b *jobBatch) guardAbsences(part *partition.Part) {
	for _, j := range b.jobs {
		if j.scope != OnePartition || !j.absencesHold {
			continue
		}
		for _, check := range j.request.Checks {
			if b.runner.Partition(check.Key) == part.Partition {
				b.runner.Absences.Guard(part, check)
			}
		}
	}
}

// watchesAbsentKey reports whether j has an absence token.
func (j *job) watchesAbsentKey() bool {
	return slices.ContainsFunc(j.request.Checks, request.Check.HasAbsenceToken)
}

// resolveAbsenceTokens asks the leaders whether the absence tokens of the jobs still hold.
func (c *clusterCommitter) resolveAbsenceTokens(jobs []*job) {
	var tokens []*request.Check
	resolved := make([][]request.Check, len(jobs))
	for n, j := range jobs {
		// The request keeps its tokens for the next attempt.
		resolved[n] = slices.Clone(j.request.Checks)
		for i := range resolved[n] {
			if check := &resolved[n][i]; check.HasAbsenceToken() {
				tokens = append(tokens, check)
			}
		}
	}
	// The error can be ignored, because an unresolved token aborts its EXEC.
	_ = c.ResolveAbsenceTokens(tokens)
	for n, j := range jobs {
		j.absencesHold = !slices.ContainsFunc(resolved[n], request.Check.HasAbsenceToken)
	}
}
