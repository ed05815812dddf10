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

// SHORTCUT. In a job queue, scripts push to a key from which blocked workers pop. As a direct write, each pop would
// make the lane's next batches fail their checks. So while scripts use a key, a blocking command on it runs in their
// lane, as a guest. So do the commands with which a worker then acknowledges its element, such as XACK or LREM.
// All other queues keep their direct writes, which never conflict with each other.
//
// The leader chooses for each attempt. That is safe because both strategies store the same result for a command
// with Spec.Do: its reply in RESP. See docs/decisions/0130.

// recentMs is how long an event in a keyHistory counts.
const recentMs = 1000

// errRunsDirectly makes the sender repeat a command, which then becomes a direct write.
const errRunsDirectly = request.Busy("scripts are using the key; try again in a moment")

// guests decides which direct writes of a cluster run in a lane instead. It is safe for concurrent use.
type guests struct {
	// keys is indexed by the hash of a key. A collision or a race only leads to the slower strategy.
	keys [4096]keyHistory

	mu   sync.Mutex
	pops map[uint64]int // counts the blocking commands in lanes by the hashes of their keys; guarded by mu
}

// keyHistory has the times of the latest events on a key, in unix ms.
type keyHistory struct {
	hash      atomic.Uint64
	scripted  atomic.Int64 // a script has used the key; 0 after a direct write
	popped    atomic.Int64 // a blocking command has used it as a guest
	refused   atomic.Int64 // a guest had to leave the lane
	contended atomic.Int64 // see reserveContendedKeys
}

// guest is the state of a job that could have been a direct write.
type guest struct {
	hashes []uint64 // of its keys
	blocks bool
	queues *keyqueue.Queues
	waiter *keyqueue.Waiter // has reserved an element for the command; it may be nil
}

func isRecent(event, now int64) bool { return max(now-event, event-now) < recentMs }

func (all *guests) history(hash uint64) *keyHistory { return &all.keys[hash%uint64(len(all.keys))] }

func (all *guests) noteScripted(hash uint64, at int64) {
	h := all.history(hash)
	h.hash.Store(hash)
	h.scripted.Store(at)
}

// use implements source. It records the keys of scripts that may write.
func (s *partitionSource) use(key []byte, write bool) error {
	j := s.ws.job
	if j.hasScript && j.partition != nil && !s.ws.readOnly && s.ws.userMayWrite() {
		s.runner.guests.noteScripted(j.partition.Table.Hash(key), s.ws.now)
		s.runner.lanes.of(j).scripted.Store(s.ws.now)
	}
	return s.localSource.use(key, write)
}

// RunsScripts reports whether the lane of a partition has recently run scripts that may write, or still has
// guests. Each direct write to it must then be offered to Conn.TryInLane. p may be nil.
func (e *Runner) RunsScripts(p *partition.Partition, now int64) bool {
	if p == nil {
		return false
	}
	l := &e.lanes.all[p.Number%laneCount]
	return isRecent(l.scripted.Load(), now) || l.guests.Load() > 0
}

// TryInLane starts a write of the direct strategy as a job, if that avoids conflicts with scripts. It then defers
// the reply. If it returns false and no error, the caller must execute the write.
func (c *Conn) TryInLane(r *request.Request, at Target, queues *keyqueue.Queues) (started bool, err error) {
	e := c.runner
	all := &e.guests
	g := newGuest(r, at.Partition)
	// Writes must not share a version while the partition has watches, and a full node is stricter with jobs.
	suitsLane := g != nil && !at.Partition.HasWatches() && !e.Set.Writer.OverMemoryLimitIn(at.Partition)
	if suitsLane && all.admit(g, r.Now) {
		j, _ := c.deferJob(r, at)
		j.guest = g
		j.run = (*batch).runGuest
		j.countGuest(1)
		e.lanes.add(j)
		g.queues = queues
		g.waiter = dataset.NoteAttempt(queues, r) // only now, so that the next waiter follows this one in the lane
		return true, nil
	}
	if g != nil && all.wouldOvertake(g) {
		return false, errRunsDirectly
	}
	// Later guests would conflict with this write, so there are none until the next script.
	for key := range r.Keys() {
		hash := at.Partition.Table.Hash(key)
		if h := all.history(hash); h.hash.Load() == hash {
			h.scripted.Store(0)
		}
	}
	return false, nil
}

// newGuest returns nil if a request cannot be a guest.
func newGuest(r *request.Request, p *partition.Partition) *guest {
	// Only a direct write reports its log index, and keeps its place among the direct writes of a stream.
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
	// After a deferred errRunsDirectly, the RESP front end repeats only a blocking command.
	if !blocks && !r.Repeatable {
		return nil
	}
	g := &guest{blocks: blocks}
	for key := range cmd.Keys {
		g.hashes = append(g.hashes, p.Table.Hash(key))
	}
	return g
}

// admit reports whether a command should run in the lane, and records it if so.
func (all *guests) admit(g *guest, now int64) bool {
	var scripted int64
	for _, hash := range g.hashes {
		h := all.history(hash)
		if isRecent(h.refused.Load(), now) {
			return false
		}
		if h.hash.Load() == hash && (g.blocks || isRecent(h.popped.Load(), now)) {
			scripted = max(scripted, h.scripted.Load())
		}
	}
	if !isRecent(scripted, now) {
		return false
	}
	if g.blocks {
		for _, hash := range g.hashes { // from now on, a direct write to the destination of a BLMOVE conflicts, too
			all.noteScripted(hash, scripted)
			all.history(hash).popped.Store(now)
		}
	}
	return true
}

// countGuest is called with 1 when a guest enters its lane, and with -1 when it has its reply.
func (j *job) countGuest(change int) {
	g := j.guest
	all := &j.conn.runner.guests
	j.conn.runner.lanes.of(j).guests.Add(int32(change))
	if !g.blocks {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, hash := range g.hashes {
		all.pops[hash] += change
		if all.pops[hash] == 0 {
			delete(all.pops, hash)
		}
	}
}

// wouldOvertake reports whether a blocking command, as a direct write, could take the element of an earlier one
// that is still in a lane.
func (all *guests) wouldOvertake(g *guest) bool {
	if !g.blocks {
		return false
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.ContainsFunc(g.hashes, func(hash uint64) bool { return all.pops[hash] > 0 })
}

// runGuest is job.run for a guest. A job has tighter limits than a direct write, and its reply goes into the log.
// So a guest that fails or is large leaves the lane, without any effect.
func (b *batch) runGuest() error {
	ws := b.ws
	j := ws.job
	before := ws.memory.bytes
	err := cmp.Or(ws.runRequest(), ws.abortErr)
	if endsAttempt(err) {
		return err
	}
	isSmall := ws.memory.bytes-before+len(j.w.Buf) <= batchBytes
	if err == nil && isSmall && request.CountError(j.w.Buf) == 0 && ws.chargeReply(j) == nil {
		return nil
	}
	for _, hash := range j.guest.hashes {
		b.runner.guests.history(hash).refused.Store(b.runner.Node.Now())
	}
	return errRunsDirectly
}
