package verifier

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// This file decides when to compare the replicas of each partition (a shard with its own Raft
// group). In a comparison, every replica hashes its data at the same log index. A replica is
// skipped if it provides no hash, and divergent (a "suspect" in the code) if its hash is in the
// minority.
//
// A round compares every partition once, and starts after an upgrade or when the time set by
// verify-interval has elapsed. Between rounds, a partition is compared again if a replica was
// skipped or a divergent replica was removed.
//
// The decisions depend only on the time and on view, the cluster-wide state that the meta group
// replicates with Raft, so another node can take over and continue the same schedule.
// view.VerifyRound is the number of the current round. view.Placements holds each partition's
// replicas (Actual) and the result of its last comparison (Verification).

// A comparison that skipped a replica is retried with a backoff between these limits. The first
// retry comes early, because the round that follows an upgrade often finds the last node still
// starting up.
const (
	minBackoff = 30 * time.Second
	maxBackoff = 5 * time.Minute
)

// NewRound returns the meta group command that starts a round at the time now, in Unix
// milliseconds.
func NewRound(view *meta.State, now int64) meta.Op {
	return &meta.StartVerification{TimeMs: now, Builds: buildsOf(view)}
}

// Builds encodes a cluster version and the members' builds (their software versions) as a value for
// meta.SettingVerifiedBuilds. A change in this value indicates an upgrade. Builds modifies the
// builds slice.
func Builds(version clusterversion.Version, builds ...string) string {
	slices.Sort(builds)
	return fmt.Sprintf("%d %.1000s", version, fmt.Sprint(slices.Compact(builds)))
}

func buildsOf(view *meta.State) string {
	var builds []string
	for _, m := range view.Members {
		builds = append(builds, m.Version)
	}
	return Builds(metagroup.AgreedVersion(view), builds...)
}

// roundDue returns the reason why a new round should start now, or "" if none is due.
func roundDue(view *meta.State, now int64) string {
	if buildsOf(view) != view.Setting(meta.SettingVerifiedBuilds) {
		return "upgrade"
	}
	last := view.VerifyStartedMs
	// There has been no round yet, so measure the interval from the time when the second node
	// joined.
	if last == 0 {
		last = now
		for _, m := range view.Members {
			if m.JoinedMs != 0 {
				last = min(last, m.JoinedMs)
			}
		}
	}
	if interval, on := intervalOf(view); on && elapsed(last, now) >= interval {
		return "schedule"
	}
	return ""
}

// nextPartition returns the next partition to compare, if any is due. The partition that was last
// compared in the oldest round goes first, so that frequently requested rounds cannot starve any
// partition.
func nextPartition(view *meta.State, now int64) (next int, ok bool) {
	for number := range view.Placements {
		pl := &view.Placements[number]
		older := !ok || pl.Verification.Round < view.Placements[next].Verification.Round
		if older && comparisonDue(view, pl, now) {
			next = number
			ok = true
		}
	}
	return next, ok
}

// comparisonDue reports whether a partition should be compared now, either as part of the current
// round or as a follow-up to its last comparison.
func comparisonDue(view *meta.State, pl *meta.Placement, now int64) bool {
	v := &pl.Verification
	switch {
	// A partition that a split has yet to create has no replicas to compare.
	case pl.AwaitsSplit():
		return false
	case v.Round < view.VerifyRound:
		return true
	// The remaining cases are follow-ups, which wait until the replicas have stopped moving.
	case !pl.Converged() || len(pl.Actual) < 2:
		return false
	case len(pl.Suspects()) < len(v.Suspects):
		// A divergent replica has been removed, and its replacement may have been copied from the
		// wrong data.
		return true
	// No replica was skipped, so there is nothing to retry.
	case v.Complete():
		return false
	}
	_, scheduled := intervalOf(view)
	anyDown := slices.ContainsFunc(pl.Actual, func(r meta.Replica) bool {
		m := view.Member(r.Node)
		return m == nil || !m.Up()
	})
	// Waiting for as long as the round has lasted so far doubles the backoff with each retry,
	// without a counter. If a replica is skipped at the start of a round, the retries come after 30
	// s, 1 min, 2 min, 4 min and 8 min, and then every maxBackoff.
	backoff := min(max(elapsed(view.VerifyStartedMs, v.TimeMs), minBackoff), maxBackoff)
	return scheduled && !anyDown && elapsed(v.TimeMs, now) >= backoff
}

// intervalOf returns the value of the verify-interval setting. on is false if the setting is "off".
func intervalOf(view *meta.State) (interval time.Duration, on bool) {
	interval, err := time.ParseDuration(metagroup.Setting(view, metagroup.SettingVerifyInterval))
	return interval, err == nil
}

// elapsed returns the absolute difference between two times in Unix milliseconds. A start time in
// the future comes from a wrong clock, and must not postpone the checks until that time arrives.
func elapsed(since, now int64) time.Duration {
	return (time.Duration(now-since) * time.Millisecond).Abs()
}
