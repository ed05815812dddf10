package optimistic

import "github.com/prakashpandey/vegadb/internal/engine/remote"

// All writes across partitions share one lane. So a job must not keep its batch waiting if one of its
// partitions does not answer, or if a slow job has reserved its keys. It gets a remote.Delay instead, and waits
// in the lane while the other jobs run.

// stall returns the delay of a partition that the job will probably need, and that does not answer. It returns
// nil if there is no such partition.
func (j *job) stall(view *remote.View) *remote.Delay {
	if !view.HasStalls() {
		return nil
	}
	var needed []int
	for key := range j.expectedKeys {
		needed = append(needed, view.Slots.Of(key))
	}
	for partition := 0; j.listsKeys && partition < view.Slots.Len(); partition++ {
		needed = append(needed, partition)
	}
	if j.key.After != 0 {
		needed = append(needed, int(j.request.Frame.AfterPartition))
	}
	if j.scope == Coordinated { // no batch can begin before partition 0 has the coordinator's FENCE
		needed = append(needed, 0)
	}
	for _, partition := range needed {
		if delay := view.DelayOf(partition); delay != nil {
			return delay
		}
	}
	return nil
}
