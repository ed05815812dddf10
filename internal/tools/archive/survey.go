package archive

import (
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// The leader of partition 0 reads the reports of all nodes. Only these show a fork, or nodes that see different
// folders under the same path.

// surveyor is the state of that job. One goroutine uses it.
type surveyor struct {
	*session
	healthyAt time.Time                    // of the last survey that has found nothing wrong, or else of the first one
	sums      map[int]int64                // of each partition's head.Complete in that survey; nil: there was none
	times     map[changelog.Timeline]int64 // of its reports
}

// ownTimeline returns the group of this process, and its timeline. Both are empty until its first report.
func (s *session) ownTimeline() (own, all *timeline, reports []*report, err error) {
	reports, _, err = s.readReports(s.ctx)
	groups := currentGroups(reports)
	own = groupOf(s.process.String(), groups)
	if own == nil {
		return &timeline{}, &timeline{}, reports, err
	}
	return own, follow(own, groups), reports, err
}

func (s *surveyor) round() (done bool, err error) {
	if !s.leads(0) || s.stops() {
		s.sums = nil
		s.times = nil
		s.healthyAt = time.Now()
		s.update(jobSurvey, func(j *job) { j.whole, j.problem = false, "" })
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
	// The clocks of the nodes may differ, so it only counts whether the times of a partition change.
	sums := map[int]int64{}
	silent := -1
	for _, r := range own.reports {
		for partition, h := range r.Heads {
			sums[partition] += h.Complete
		}
	}
	for partition := range s.node.PartitionCount() {
		if sums[partition] == 0 || sums[partition] == s.sums[partition] {
			silent = partition
		}
	}
	s.update(jobSurvey, func(j *job) {
		j.whole = silent < 0
		j.problem = ""
		if silent >= 0 && time.Since(s.healthyAt) > maxLag {
			j.problem = fmt.Sprintf("nothing of partition %d arrives in it: "+
				"each partition needs a leader, and all nodes must see the same place", silent)
		}
	})
	if silent >= 0 {
		return false, nil
	}
	s.sums = sums
	s.healthyAt = time.Now()
	return false, s.removeOutdated(reports)
}

// reportFork names the processes of other timelines in the status, and in this node's next report.
func (s *surveyor) reportFork(own *timeline) error {
	if _, confirmed, err := s.changeLogEnd(0); !confirmed { // a node that is cut off lacks the writes of its own cluster
		return err
	}
	var rivals []changelog.Timeline
	for _, g := range own.others {
		rivals = append(rivals, g.named.Timeline)
	}
	other := own.others[0].named
	s.rivals.Store(&rivals)
	problem := fmt.Sprintf("it has forked: this cluster is on timeline %v, but node %s has uploaded timeline %v. "+
		"Stop the copy, if one runs. To keep this cluster's timeline: vega-client backup choose %s %[1]v",
		own.named.Timeline, other.Addr, other.Timeline, s.root)
	s.update(jobSurvey, func(j *job) { j.whole, j.problem = false, problem })
	return errors.New(problem)
}

// removeOutdated deletes the reports that have not changed since the last survey. Their processes have ended, and
// running ones have reported all partitions since.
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
