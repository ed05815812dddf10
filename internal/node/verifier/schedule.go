package verifier

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// A comparison that has missed a replica is repeated, with a backoff between these limits. The
// first retry is early because the round after an upgrade often finds the last node still starting.
const (
	minBackoff = 30 * time.Second
	maxBackoff = 5 * time.Minute
)

// NewRound returns the command that starts a round at the time now, in unix ms.
func NewRound(view *meta.State, now int64) meta.Op {
	return &meta.StartVerification{TimeMs: now, Builds: buildsOf(view)}
}

// Builds returns a value for meta.SettingVerifiedBuilds.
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

// roundDue returns the reason to start a round now, or "".
func roundDue(view *meta.State, now int64) string {
	if buildsOf(view) != view.Setting(meta.SettingVerifiedBuilds) {
		return "upgrade"
	}
	last := view.VerifyStartedMs
	if last == 0 { // the first interval starts when the cluster gets its second node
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

// nextPartition returns the partition to compare now. The one with the oldest round goes first, so
// that frequent requests cannot starve any.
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

func comparisonDue(view *meta.State, pl *meta.Placement, now int64) bool {
	v := &pl.Verification
	switch {
	case pl.AwaitsSplit():
		return false
	case v.Round < view.VerifyRound:
		return true
	case !pl.Converged() || len(pl.Actual) < 2:
		return false
	case len(pl.Suspects()) < len(v.Suspects): // its successor may be a copy of the wrong data
		return true
	case v.Complete():
		return false
	}
	_, scheduled := intervalOf(view)
	anyDown := slices.ContainsFunc(pl.Actual, func(r meta.Replica) bool {
		m := view.Member(r.Node)
		return m == nil || !m.Up()
	})
	// Waiting for as long as the round has lasted doubles the backoff each time.
	backoff := min(max(elapsed(view.VerifyStartedMs, v.TimeMs), minBackoff), maxBackoff)
	return scheduled && !anyDown && elapsed(v.TimeMs, now) >= backoff
}

// intervalOf returns the setting verify-interval. on is false if it is "off".
func intervalOf(view *meta.State) (interval time.Duration, on bool) {
	interval, err := time.ParseDuration(metagroup.Setting(view, metagroup.SettingVerifyInterval))
	return interval, err == nil
}

// elapsed returns the distance between two times in unix ms. A time in the future comes from a
// wrong clock, and must not postpone the checks until then.
func elapsed(since, now int64) time.Duration {
	return (time.Duration(now-since) * time.Millisecond).Abs()
}
