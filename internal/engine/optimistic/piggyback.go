package optimistic

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// SHORTCUT: This file keeps ordinary write commands from conflicting with scripts that use the same
// keys.
//
// Scripts run as jobs: they wait their turn in a queue called a lane, run on private copies of
// their keys, and commit only if no other write has changed those keys. An ordinary command is
// normally a direct write (package direct), which bypasses the lanes and goes straight to the log.
//
// In a typical work queue, scripts push to a key while blocked workers pop from it. Every direct
// pop would change the key's version and force the scripts to run again. To avoid that, a blocking
// command on a key that scripts have recently used piggybacks on their lane, which means that it
// runs there as a job too. The same applies to the commands with which a worker then acknowledges
// its element, such as XACK or LREM. Work queues that do not use scripts keep using direct writes,
// which never conflict with each other.
//
// The leader makes this choice separately for each attempt of a request, so a retry may use the
// other strategy. That is safe because both strategies store the same result for a command that has
// Spec.Do: its RESP reply. See docs/design/scripts.md.

// recentMs is how long an event in a keyHistory is considered recent, in milliseconds.
const recentMs = 1000

// errRetryDirect makes the sender retry a command, which is then executed as a direct write.
const errRetryDirect = request.Busy("scripts are using the key; try again in a moment")

// A piggybackTracker records how keys have recently been used, in order to decide which direct
// writes should run in a lane instead. It is used only in a cluster, and is safe for concurrent
// use.
type piggybackTracker struct {
	// keys is indexed by key hash. A collision or a race is harmless, because it only selects the
	// slower strategy.
	keys [4096]keyHistory

	mu   sync.Mutex
	pops map[uint64]int // number of blocking commands in lanes, by key hash; guarded by mu
}

// A keyHistory records when certain events last happened to a key, in Unix milliseconds.
type keyHistory struct {
	hash      atomic.Uint64
	scripted  atomic.Int64 // a script used the key; reset to 0 by a direct write
	popped    atomic.Int64 // a piggybacked blocking command used the key
	rejected  atomic.Int64 // a piggybacked command had to leave the lane
	contended atomic.Int64 // see reserveContendedKeys
}

// A piggyback holds the extra state of a piggybacked command: a job that would otherwise have been
// a direct write.
type piggyback struct {
	hashes []uint64 // hashes of the command's keys
	blocks bool
	queues *keyqueue.Queues
	waiter *keyqueue.Waiter // the waiter that claimed an element for the command, or nil
}

// isRecent reports whether event is within recentMs of now, in either direction.
func isRecent(event, now int64) bool { return max(now-event, event-now) < recentMs }

// history returns the table entry for a key hash. Keys share entries, so the entry may describe
// another key; compare its hash field to find out.
func (t *piggybackTracker) history(hash uint64) *keyHistory {
	return &t.keys[hash%uint64(len(t.keys))]
}

func (t *piggybackTracker) recordScriptUse(hash uint64, at int64) {
	h := t.history(hash)
	h.hash.Store(hash)
	h.scripted.Store(at)
}

// use implements source. It also records the keys that are used by scripts that may write.
func (s *partitionSource) use(key []byte, write bool) error {
	j := s.ws.job
	if j.hasScript && j.partition != nil && !s.ws.readOnly && s.ws.userMayWrite() {
		s.runner.piggybacks.recordScriptUse(j.partition.Table.Hash(key), s.ws.now)
		s.runner.lanes.of(j).lastScriptMs.Store(s.ws.now)
	}
	return s.localSource.use(key, write)
}

// RunsScripts reports whether p's lane has recently run scripts that may write, or still contains
// piggybacked commands. If so, every direct write to p must first be offered to Conn.TryInLane.
// RunsScripts returns false if p is nil.
func (e *Runner) RunsScripts(p *partition.Partition, now int64) bool {
	if p == nil {
		return false
	}
	l := &e.lanes.all[p.Number%laneCount]
	return isRecent(l.lastScriptMs.Load(), now) || l.piggybacked.Load() > 0
}

// TryInLane starts a direct write as a piggybacked job, if that avoids conflicts with scripts, and
// defers its reply. If it returns false and a nil error, the caller must execute the write itself.
func (c *Conn) TryInLane(r *request.Request, at Target, queues *keyqueue.Queues) (started bool, err error) {
	e := c.runner
	tracker := &e.piggybacks
	pb := newPiggyback(r, at.Partition)
	// The jobs of a batch share a version, which is not allowed while the partition has watches.
	// Jobs are also subject to stricter rules than direct writes when the node is full.
	eligible := pb != nil && !at.Partition.HasWatches() && !e.Set.Writer.OverMemoryLimitIn(at.Partition)
	if eligible && tracker.admit(pb, r.Now) {
		j, _ := c.deferJob(r, at)
		j.piggyback = pb
		j.run = (*jobBatch).runPiggybacked
		j.countPiggyback(1)
		e.lanes.add(j)
		pb.queues = queues
		// Wake the next waiter only now, so that it is queued behind this job in the lane.
		pb.waiter = dataset.RecordAttempt(queues, r)
		return true, nil
	}
	if pb != nil && tracker.wouldOvertake(pb) {
		return false, errRetryDirect
	}
	// Later piggybacked commands would conflict with this direct write, so stop piggybacking on its
	// keys until a script uses them again.
	for key := range r.Keys() {
		hash := at.Partition.Table.Hash(key)
		if h := tracker.history(hash); h.hash.Load() == hash {
			h.scripted.Store(0)
		}
	}
	return false, nil
}

// newPiggyback returns the piggyback state for r, or nil if r is not eligible to run in a lane.
func newPiggyback(r *request.Request, p *partition.Partition) *piggyback {
	// Only a direct write can report its log index, or stay in order with the other direct writes
	// of a proxy stream.
	needsIndex := r.WantsIndex || r.WantsUsedKeys || r.Tracker != nil
	if r.Form != request.Single || r.InStream || needsIndex || r.WantsTiming || r.LeaderAcks {
		return nil
	}
	cmd := &r.Commands[0]
	spec := cmd.Spec
	if spec.Do == nil || spec.Flags&command.FlagNoMulti != 0 || len(cmd.Args) > command.KeysPerLock {
		return nil
	}
	blocks := false
	if spec.Wait != nil {
		_, blocks, _ = spec.Wait.Limit(cmd.Args)
	}
	// The sender must be able to retry after a deferred errRetryDirect. The RESP front end does
	// that only for blocking commands.
	if !blocks && !r.Retryable {
		return nil
	}
	pb := &piggyback{blocks: blocks}
	for key := range cmd.Keys {
		pb.hashes = append(pb.hashes, p.Table.Hash(key))
	}
	return pb
}

// admit reports whether a command should run in the lane. A blocking command should if a script has
// recently used one of its keys. Other commands also require a recent piggybacked pop on that key.
// If admit accepts a blocking command, it records the pop in the history of the command's keys.
func (t *piggybackTracker) admit(pb *piggyback, now int64) bool {
	var scripted int64
	for _, hash := range pb.hashes {
		h := t.history(hash)
		if isRecent(h.rejected.Load(), now) {
			return false
		}
		if h.hash.Load() == hash && (pb.blocks || isRecent(h.popped.Load(), now)) {
			scripted = max(scripted, h.scripted.Load())
		}
	}
	if !isRecent(scripted, now) {
		return false
	}
	if pb.blocks {
		// Mark all keys, because from now on a direct write to the destination of a BLMOVE would
		// conflict too.
		for _, hash := range pb.hashes {
			t.recordScriptUse(hash, scripted)
			t.history(hash).popped.Store(now)
		}
	}
	return true
}

// countPiggyback updates the counts of piggybacked commands. It is called with 1 when such a
// command enters its lane, and with -1 when its reply is ready.
func (j *job) countPiggyback(delta int) {
	pb := j.piggyback
	tracker := &j.conn.runner.piggybacks
	j.conn.runner.lanes.of(j).piggybacked.Add(int32(delta))
	if !pb.blocks {
		return
	}
	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	for _, hash := range pb.hashes {
		tracker.pops[hash] += delta
		if tracker.pops[hash] == 0 {
			delete(tracker.pops, hash)
		}
	}
}

// wouldOvertake reports whether executing a blocking command as a direct write could steal the
// element of an earlier blocking command that is still in a lane.
func (t *piggybackTracker) wouldOvertake(pb *piggyback) bool {
	if !pb.blocks {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(pb.hashes, func(hash uint64) bool { return t.pops[hash] > 0 })
}

// runPiggybacked is the job.run function of a piggybacked command. A job has tighter limits than a
// direct write, and its reply is written to the log. A command that fails or produces a lot of data
// therefore leaves the lane without any effect, and is retried as a direct write.
func (b *jobBatch) runPiggybacked() error {
	ws := b.ws
	j := ws.job
	before := ws.memory.held()
	err := cmp.Or(ws.runRequest(), ws.abortErr)
	if endsAttempt(err) {
		return err
	}
	isSmall := ws.memory.held()-before+len(j.w.Buf) <= batchBytes
	if err == nil && isSmall && request.CountError(j.w.Buf) == 0 && ws.countReply(j) == nil {
		return nil
	}
	for _, hash := range j.piggyback.hashes {
		b.runner.piggybacks.history(hash).rejected.Store(b.runner.Node.Now())
	}
	return errRetryDirect
}
