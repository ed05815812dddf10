package archive

import (
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// The survey is a periodic job in which the leader of partition 0 reads the progress reports that
// all nodes upload to the archive. It catches two problems that no node can see from its own
// uploads: a fork, in which two different histories are uploaded to one archive, and nodes that see
// different directories under the same path.

// surveyor holds the state of the survey job. It is used by a single goroutine.
type surveyor struct {
	*session
	// healthyAt is the time of the last survey that found no problem, or of the first survey if
	// none has succeeded yet.
	healthyAt time.Time
	// sums holds one number for each partition, as of that survey. Every report states the time up
	// to which it has archived the partition (head.Complete), and the number is the sum of those
	// times, so it changes whenever any node makes progress. sums is nil until a survey succeeds.
	sums  map[int]int64
	times map[changelog.Timeline]int64 // report times seen in that survey
}

// ownTimeline reads all reports and sorts them into groups of processes that ran together as one
// cluster. own is this process's group. all is that group plus the earlier groups whose logs it
// continues, and all.others lists the remaining groups, so it is non-nil only if there is a fork.
// Both are empty until the process has uploaded its first report.
func (s *session) ownTimeline() (own, all *timeline, reports []*report, err error) {
	reports, _, err = s.readReports(s.ctx)
	groups := currentGroups(reports)
	own = groupOf(s.process.String(), groups)
	if own == nil {
		return &timeline{}, &timeline{}, reports, err
	}
	return own, timelineEndingAt(own, groups), reports, err
}

// runOnce runs one survey if one is due. It checks that the archive has not forked and that every
// partition has made progress since the last successful survey.
func (s *surveyor) runOnce() (done bool, err error) {
	if !s.leads(0) || s.isStopping() {
		s.sums = nil
		s.times = nil
		s.healthyAt = time.Now()
		s.update(jobSurvey, func(j *job) { j.complete, j.problem = false, "" })
		return false, nil
	}
	if s.sums != nil && time.Since(s.healthyAt) < checkEvery {
		return false, nil
	}
	own, all, reports, err := s.ownTimeline()
	if err != nil {
		return false, err
	}
	if all.others != nil {
		return false, s.reportFork(all)
	}
	// Node clocks may disagree, so do not compare the reported times with the local clock. Only
	// check that each partition's times have changed.
	sums := map[int]int64{}
	stalled := -1
	for _, r := range own.reports {
		for partition, h := range r.Heads {
			sums[partition] += h.Complete
		}
	}
	for partition := range s.node.PartitionCount() {
		// A sum of zero means that no node has reported on the partition. An unchanged sum means
		// that no report has advanced since the last successful survey.
		if sums[partition] == 0 || sums[partition] == s.sums[partition] {
			stalled = partition
		}
	}
	s.update(jobSurvey, func(j *job) {
		j.complete = stalled < 0
		j.problem = ""
		if stalled >= 0 && time.Since(s.healthyAt) > maxLag {
			j.problem = fmt.Sprintf("no uploads are arriving for partition %d: each partition needs a "+
				"leader, and all nodes must have access to the same location", stalled)
		}
	})
	if stalled >= 0 {
		return false, nil
	}
	s.sums = sums
	s.healthyAt = time.Now()
	return false, s.removeOutdated(reports)
}

// reportFork publishes a fork in the archive status. It also names the other timelines as rivals in
// this node's next report, so that readers do not mistake them for a continuation of this cluster's
// history.
func (s *surveyor) reportFork(own *timeline) error {
	// An isolated node is missing writes from its own cluster, which it could mistake for a fork.
	// Continue only if its replica of partition 0 is confirmed to be up to date.
	if _, confirmed, err := s.changeLogEnd(0); !confirmed {
		return err
	}
	var rivals []changelog.Timeline
	for _, g := range own.others {
		rivals = append(rivals, g.named.Timeline)
	}
	other := own.others[0].named
	s.rivals.Store(&rivals)
	problem := fmt.Sprintf("it has forked: this cluster is on timeline %v, but node %s has uploaded "+
		"timeline %v. If a copy of the cluster is running, stop it. To keep this cluster's timeline, run: "+
		"vega-client backup choose %s %[1]v",
		own.named.Timeline, other.Addr, other.Timeline, backup.ShellWord(s.root.String()))
	s.update(jobSurvey, func(j *job) { j.complete, j.problem = false, problem })
	return errors.New(problem)
}

// removeOutdated deletes the reports that have not changed since the previous survey. Their
// processes have exited, and the reports are no longer needed because running processes have since
// reported on every partition.
func (s *surveyor) removeOutdated(reports []*report) error {
	before := s.times
	s.times = map[changelog.Timeline]int64{}
	for _, r := range reports {
		s.times[r.Timeline] = r.Time
		if !r.Abandoned && r.Time == before[r.Timeline] {
			if err := s.remove(r.path()); err != nil {
				return err
			}
		}
	}
	return nil
}
