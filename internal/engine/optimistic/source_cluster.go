package optimistic

import (
	"cmp"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// clusterSource copies keys from any partition of a cluster: from this node's replica if it has a recent one,
// and otherwise from the partition's leader. A large value stays at its leader, which then executes the
// commands on it. Package remote has the requests. clusterSource implements remote.Workspace.
type clusterSource struct {
	*batch
	*remote.View
}

// overMemoryLimit implements source. It cannot know the memory of a partition without a replica on this node.
// The leader of that partition refuses the PREPARE instead.
func (s *clusterSource) overMemoryLimit(keys command.KeyList) bool {
	runner := s.runner
	j := s.ws.job
	if keys.Len() == 0 {
		return runner.Set.Writer.OverMemoryLimitIn(nil)
	}
	p := runner.Partition(keys.At(0))
	j.sessionPartition = cmp.Or(j.sessionPartition, p) // even a refused key counts as the first one
	return (runner.Leadership.Leads(p) && runner.Set.Writer.OverMemoryLimitIn(p)) ||
		(runner.Leadership.HasReplica(p) && runner.Limiter.Refuses())
}

// endAttempt is workspace.endAttempt for an error of the View.
func (s *clusterSource) endAttempt(err error) error {
	switch j := s.ws.job; {
	case errors.Is(err, remote.ErrStalled):
		err = errPostponed
	case errors.Is(err, remote.ErrChanged):
		j.conflicts++
		err = errPostponed
		if j.scope == TwoStep && j.conflicts >= maxReadAttempts {
			err = request.ErrNeedsCoordinator
		} else if j.conflicts >= maxConflicts {
			err = errTooManyConflicts
		}
	}
	return s.ws.endAttempt(err)
}

// use implements source.
func (s *clusterSource) use(key []byte, write bool) error {
	k, err := s.copy(key, write)
	if err == nil {
		s.ws.job.noteUse(k) // an earlier job of the batch may have fetched the key
	}
	return err
}

// noteUse records that a job across partitions uses a key. If the job has no declared keys, the first used key
// determines the partition that stores its reply.
func (j *job) noteUse(k *usedKey) {
	if k.lastUser != j {
		k.lastUser = j
		j.used = append(j.used, k.key)
	}
	if j.sessionPartition == nil {
		j.sessionPartition = k.Partition
	}
}

// fetch implements copySource.
func (s *clusterSource) fetch(k *usedKey, key []byte) error {
	s.ws.job.noteUse(k) // if the partition does not answer, the job must know which one to wait for
	local, err := s.Open(k.Partition)
	switch {
	case err != nil:
	case !local:
		k.version, k.expireAt, err = s.Copy(k.Partition.Number, k.key, s.ws.now)
	default:
		err = s.AwaitUnlocked(k.Partition, key)
		if err == nil {
			return s.copyValue(k, key)
		}
	}
	return s.endAttempt(err)
}

// Find implements source. A command that runs on this node needs the real value of each key.
func (s *clusterSource) Find(key []byte, e *store.Entry) (*store.Stripe, uint64, bool) {
	f := &s.ws.finder
	if f.err == nil {
		f.err = s.use(key, false)
	}
	if f.err == nil && s.HasPlaceholders() && f.cmd.Spec.Tag != command.TagIdleTime {
		f.err = s.endAttempt(s.FetchValues(key))
	}
	return s.copySet.Find(key, e)
}

// Table implements remote.Workspace.
func (s *clusterSource) Table() *store.Table { return s.table }

// BeginSlowStep implements remote.Workspace.
func (s *clusterSource) BeginSlowStep() error { return s.noteSlow() }

// Replace implements remote.Workspace.
func (s *clusterSource) Replace(key string, bytes int, load func() error) error {
	ws := s.ws
	ws.memory.noteValue(bytes)
	if err := ws.charge(bytes); err != nil {
		return err
	}
	s.dropCopy(key)
	err := load()
	if err != nil {
		s.dropCopy(key)
	}
	s.copied += int64(bytes)
	ws.memory.bytes -= bytes // the table knows the real size now
	_, refusal := s.chargeTable()
	if refusal != nil {
		ws.writes++ // no other job may use these copies
		s.dropCopy(key)
	}
	return cmp.Or(err, refusal)
}

func keysOf(cmd request.Command) [][]byte { return slices.Collect(cmd.Keys) }

// read implements source. It sends the command to the leader of a large value, if there is one. A command with
// patterns always runs here, and Find fetches its values.
func (s *clusterSource) read(w *resp.Writer, cmd request.Command) error {
	ws := s.ws
	if !s.HasPlaceholders() || cmd.HasPatterns() || cmd.Spec.Tag == command.TagIdleTime {
		return ws.runRead(w, cmd)
	}
	c := &remote.Command{Args: cmd.Args, Proto: w.Proto, InScript: ws.inScript, Now: ws.now, Limits: ws.call.Limits}
	if cmd.Spec.Has(command.ReturnsPages) {
		c.Limits = ws.call.PageLimits
	}
	c.Limits.Reply = min(c.Limits.Reply, s.runner.ReadLimits().Reply) // the leader does not charge the reply
	outcome, err := s.Execute(c, keysOf(cmd), 0)
	switch {
	case err != nil:
		return s.endAttempt(err)
	case outcome == nil:
		return ws.runRead(w, cmd)
	}
	w.Buf = append(w.Buf, outcome.Result.Bytes...)
	ws.job.statistics.hits += outcome.Hits
	ws.job.statistics.misses += outcome.Misses
	return nil
}

// apply implements source. It sends the write to the leader of a large value, if there is one.
func (s *clusterSource) apply(op writeOp) (applied bool, err error) {
	ws := s.ws
	if !s.HasPlaceholders() {
		return s.applyHere(op)
	}
	keys := [][]byte{op.key}
	if op.cmd.Spec.Merge == command.MergeNone {
		keys = keysOf(op.cmd)
	}
	c := &remote.Command{Entry: op.entry, Now: ws.now, Limits: op.limits}
	if op.probes {
		c.Args = op.cmd.Args
		c.Proto = ws.results.w.Proto
	}
	outcome, err := s.Execute(c, keys, s.version())
	switch {
	case err != nil:
		return false, s.endAttempt(err)
	case outcome == nil:
		return s.applyHere(op)
	}
	ws.steps = outcome.Steps
	ws.results.Result(0, &outcome.Result)
	ws.spend(outcome.Used)
	if !outcome.Refused && !op.spans {
		s.Log(op.key, op.entry)
	}
	err = ws.charge(len(op.entry)) // the View keeps the entry, and repeats it in later requests
	return err == nil && !outcome.Refused, err
}

// applyHere is apply for a write whose values are all among the copies.
func (s *clusterSource) applyHere(op writeOp) (applied bool, err error) {
	if ws := s.ws; op.probes {
		ws.prepareCall(ws.results.w, op.cmd)
		if ws.call.Probe(op.cmd.Spec, op.cmd.Args, ws.results.w, &ws.finder, ws.now) {
			return false, ws.finder.err
		}
	}
	return s.copySet.apply(op)
}

// newValueEntry implements copySource. It refuses a value that is too large to change its partition.
func (s *clusterSource) newValueEntry(key []byte, e *store.Entry) ([]byte, error) {
	entry, err := s.Move(e, func() []byte { return storeEntry(key, e) })
	if err != nil {
		return nil, s.endAttempt(err)
	}
	return entry, s.rebuild(e, entry)
}

// reserveAll implements keyScanner. Partitions can be reserved only at the start of an attempt. So the first
// call postpones the job, and its next attempt begins with a reservation of all partitions.
func (s *clusterSource) reserveAll(request.Command) error {
	j := s.ws.job
	switch {
	case j.scope == TwoStep:
		return s.endAttempt(request.ErrNeedsCoordinator)
	case !j.listsKeys:
		j.listsKeys = true
		j.slow = true
		return s.endAttempt(errPostponed)
	}
	j.sessionPartition = cmp.Or(j.sessionPartition, s.runner.Partitions[0])
	s.listed = true
	return nil
}

// listingExpired implements keyScanner.
func (s *clusterSource) listingExpired() bool { return s.Overdue(false) }

// scan implements keyScanner.
func (s *clusterSource) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	next, err := s.Scan(only, cursor, limit, visit)
	_ = s.endAttempt(err) // listing.Failure returns it
	return next
}

// mayDelayWrites implements keyScanner. Only the other leaders know whether their writes are waiting.
func (s *clusterSource) mayDelayWrites() bool { return true }

// count implements keyScanner.
func (s *clusterSource) count() (total int64) {
	counts, err := s.CountKeys(s.ws.Database)
	_ = s.endAttempt(err) // the job ends with it
	for _, n := range counts {
		total += n
	}
	return total
}

// KeyCounts implements keyScanner.
func (s *clusterSource) KeyCounts(db int) []int64 {
	counts, _ := s.CountKeys(db) // the numbers are only weights, and the scan reports a lasting failure
	return counts
}
