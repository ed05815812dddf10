package remote

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Read is a key as an attempt has found it.
type Read struct {
	Key       string
	Partition int
	Version   uint64 // 0 if the key was absent or had expired
	ExpireAt  int64  // in unix ms, even if the key had expired; 0 if it has no expiry
}

// Confirmation is the result of View.Confirm. It never changes.
type Confirmation struct {
	// Current is set if nothing that the attempt has read has changed.
	Current bool

	slots      *ring.Table
	partitions map[int]checkedPartition // those for which the check has succeeded
	stale      map[string]bool          // the keys that are not known to be unchanged
	reads      map[string]Read          // by key; filled only if a key is stale
}

// checkedPartition describes both steps of a read in one partition.
type checkedPartition struct {
	since uint64 // the first step read the partition at this index, or at a later one
	checkResult
}

// Confirm is the second step of a read. level is wire.Linearizable or wire.Lease. listed says that the jobs depend
// on all keys, as for Commit: then any write since the reservation counts as a change. The error is never
// ErrStalled: the keys of a partition that does not answer count as stale.
func (v *View) Confirm(reads []Read, listed bool, level wire.Consistency) (*Confirmation, error) {
	checks := v.checksOf(reads, listed)
	results := map[int]checkResult{}

	// The local barriers make progress while the leaders of the other partitions are asked.
	barriers, others := v.beginBarriers(checks, level)
	err := v.checkAtLeaders(others, level, results)
	failed := v.checkLocally(barriers, checks, results)
	if err == nil || err == ErrStalled {
		err = v.checkAtLeaders(failed, level, results)
	}
	if err == ErrStalled {
		err = nil
	}

	c := &Confirmation{slots: v.Slots, partitions: map[int]checkedPartition{}, stale: map[string]bool{}}
	for number, check := range checks {
		result, answered := results[number]
		if result.allChanged || len(result.changed) > 0 {
			v.client.replicas[number].raiseLowWatermark(result.index)
		}
		succeeded := answered && !result.allChanged
		if succeeded {
			c.partitions[number] = checkedPartition{v.stateOf(number).since, result}
		}
		for i, k := range check.keys {
			if _, changed := slices.BinarySearch(result.changed, i); changed || !succeeded {
				c.stale[string(k.Key)] = true
			}
		}
	}
	c.Current = len(c.partitions) == len(checks) && len(c.stale) == 0
	if !c.Current {
		c.reads = make(map[string]Read, len(reads))
		for _, r := range reads {
			c.reads[r.Key] = r
		}
	}
	return c, err
}

// checksOf returns the check for each partition that the attempt depends on.
func (v *View) checksOf(reads []Read, listed bool) map[int]*check {
	checks := map[int]*check{}
	for number := 0; listed && number < v.Slots.Len(); number++ {
		_, last := v.Slots.Range(number)
		checks[number] = &check{unchanged: true, index: v.stateOf(number).reservedAt, lastSlot: int(last)}
	}
	for _, r := range reads {
		c := checks[r.Partition]
		if c == nil {
			c = &check{index: v.stateOf(r.Partition).since}
			if earlier := v.stateOf(r.Partition).absentSince; earlier != nil {
				c.index = min(c.index, *earlier)
			}
			checks[r.Partition] = c
		}
		c.keys = append(c.keys, command.KeyVersion{Key: []byte(r.Key), Version: r.Version})
	}
	return checks
}

// beginBarriers requests a barrier for each check that a local replica can run, and returns the other checks.
func (v *View) beginBarriers(checks map[int]*check, level wire.Consistency) (_ []*barrier, others map[int]*check) {
	var barriers []*barrier
	others = map[int]*check{}
	data := v.client.data
	for _, number := range slices.Sorted(maps.Keys(checks)) {
		p := data.Partitions[number]
		s := v.stateOf(number)
		usable := s.local && s.delay == nil && !checks[number].unchanged
		if usable && (data.Leadership.Leads(p) || data.Set.Reader.Follows(p)) {
			barriers = append(barriers, beginBarrier(data, p, level, wire.AtFollower))
		} else {
			others[number] = checks[number]
		}
	}
	return barriers, others
}

// checkLocally runs the checks of barriers, and adds to results. It returns the checks that have failed, for
// example because this node's follower lags.
func (v *View) checkLocally(barriers []*barrier, checks map[int]*check, results map[int]checkResult) map[int]*check {
	ctx, end := v.beginWait(v.timeout)
	defer end()
	failed := map[int]*check{}
	for _, b := range barriers {
		number := b.replica.Number
		result, err := checks[number].run(ctx, b)
		if err == nil && b.data.Leadership.EndRead(b.replica, v.stateOf(number).grant) == nil {
			results[number] = result
		} else {
			failed[number] = checks[number]
		}
	}
	return failed
}

// checkAtLeaders sends checks to the leaders of their partitions, and adds to results.
func (v *View) checkAtLeaders(checks map[int]*check, level wire.Consistency, results map[int]checkResult) error {
	kind := exchange.Confirm
	if v.client.data.ClusterVersion.Current() >= clusterversion.V4 {
		kind = exchange.ConfirmRead
	}
	requests := map[int]exchange.Writer{}
	for number, c := range checks {
		var out exchange.Writer
		if kind == exchange.ConfirmRead {
			out.Bool(level == wire.Lease)
		}
		requests[number] = c.encode(out)
	}
	return v.ask(kind, requests, v.timeout, func(number int, in *exchange.Reader) {
		results[number] = decodeResult(kind, in)
	})
}

// HasOneBusyPartition reports whether exactly one partition has changed any of the keys. If so, the next attempt
// to read them can succeed although that partition keeps changing: see ShowsOneMoment.
func (c *Confirmation) HasOneBusyPartition(keys []string) bool {
	busy := map[int]bool{}
	for _, key := range keys {
		if c.stale[key] {
			busy[c.reads[key].Partition] = true
		}
	}
	return len(busy) == 1
}

// Continue makes Confirm verify that absent keys have also been absent since the attempt that led to earlier.
func (v *View) Continue(earlier *Confirmation) {
	for number, p := range earlier.partitions {
		if s := v.stateOf(number); s.absentSince == nil || p.since < *s.absentSince {
			s.absentSince = &p.since
		}
	}
}

// ShowsOneMoment reports whether the keys that a job has used all had their values at one moment after the job
// arrived. earlier is nil, or the Confirmation of the job's previous attempt, which was passed to View.Continue.
// The package comment explains the rule under "Busy keys".
func (c *Confirmation) ShowsOneMoment(keys []string, earlier *Confirmation) bool {
	if !slices.ContainsFunc(keys, func(key string) bool { return c.stale[key] }) {
		return true
	}
	if earlier == nil || earlier.slots != c.slots {
		return false
	}
	var busy []Read
	for _, key := range keys {
		read := c.reads[key]
		before, wasRead := earlier.reads[key]
		if !wasRead {
			return false
		}
		if c.stale[key] || earlier.stale[key] || read.Version != before.Version {
			busy = append(busy, read)
		}
	}

	number := busy[0].Partition
	first := earlier.partitions[number]
	second := c.partitions[number]
	// A partition has no clock if its check has failed, or if a node of an older release has run it.
	if first.clock == 0 || second.clock == 0 || second.since < first.index {
		return false
	}
	for _, read := range busy {
		// A single key is read atomically. Several keys must all be as they were at one index.
		atomic := len(busy) == 1 || (read.Version != 0 && read.Version <= second.since)
		// The job judged expiry by this node's clock, but only the leader's clock counts.
		mayHaveExpired := read.ExpireAt != 0 && (read.Version == 0 || command.Expired(read.ExpireAt, second.clock))
		if read.Partition != number || !atomic || mayHaveExpired {
			return false
		}
	}
	return true
}
