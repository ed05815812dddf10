package optimistic

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A clusterSource supplies the keys for a job that spans the partitions of a cluster. It copies
// each key from this node's replica if that is recent enough, and from the partition's leader
// otherwise. A large value is not transferred. It is represented by a placeholder, and commands
// that use it are executed by its leader. The embedded remote.View sends the requests to other
// nodes.
//
// If a partition stalls or a key changes while the job is running, the job is postponed: its
// attempt is discarded, and it is queued to run again.
//
// clusterSource implements copySource and remote.Workspace.
type clusterSource struct {
	*jobBatch
	*remote.View
}

// overMemoryLimit implements source. It cannot tell whether a partition without a local replica is
// full. In that case, the partition's leader rejects the write later, in the prepare phase of
// two-phase commit.
func (s *clusterSource) overMemoryLimit(keys command.KeyList) bool {
	runner := s.runner
	j := s.ws.job
	if keys.Len() == 0 {
		return runner.Set.Writer.OverMemoryLimitIn(nil)
	}
	p := runner.Partition(keys.At(0))
	// A job's first key determines which partition stores its reply, even if the command is
	// rejected.
	j.sessionPartition = cmp.Or(j.sessionPartition, p)
	return (runner.Leadership.Leads(p) && runner.Set.Writer.OverMemoryLimitIn(p)) ||
		(runner.Leadership.HasReplica(p) && runner.Limiter.Full())
}

// endAttempt is like workspace.endAttempt, but first translates errors from the remote.View. A
// stalled partition or a changed key postpones the job. After too many conflicts, a read-only
// TwoStep job moves to the coordinator, and any other job fails.
func (s *clusterSource) endAttempt(err error) error {
	switch j := s.ws.job; {
	case errors.Is(err, remote.ErrStalled):
		err = errPostponed
	case errors.Is(err, remote.ErrChanged) && s.windowClosed() && s.schedule(j, time.Since(s.jobStart)):
		err = errPostponed
	case errors.Is(err, remote.ErrChanged):
		j.conflicts++
		err = errPostponed
		if j.scope == TwoStep && j.conflicts >= maxReadAttempts {
			err = request.ErrNeedsCoordinator
		} else if j.conflicts >= maxConflicts {
			err = s.runner.conflictsError()
		}
	}
	return s.ws.endAttempt(err)
}

// use implements source.
func (s *clusterSource) use(key []byte, write bool) error {
	k, err := s.copy(key, write)
	if err == nil {
		// Record the use here as well as in fetch, because an earlier job in the batch may have
		// fetched the key.
		s.ws.job.recordUse(k)
	}
	return err
}

// recordUse records that a cross-partition job has used a key. If the job has no declared keys, the
// first key that it uses determines which partition stores its reply.
func (j *job) recordUse(k *usedKey) {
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
	// Record the key first, so that the job knows which partition to wait for if the fetch stalls.
	s.ws.job.recordUse(k)
	local, err := s.Open(k.Partition)
	switch {
	case err != nil:
	case !local:
		err = s.fetchRemote(k)
	default:
		err = s.AwaitUnlocked(k.Partition, key)
		if err == nil {
			return s.copyValue(k, key)
		}
	}
	return s.endAttempt(err)
}

// fetchRemote copies a key for which there is no usable local replica.
func (s *clusterSource) fetchRemote(k *usedKey) (err error) {
	if s.ws.deletes {
		if listed, err := s.CopyListed(k.key); listed {
			k.blind = true
			k.version = 1 // only shows that the key exists
			return err
		}
	}
	k.version, k.expireAt, err = s.Copy(k.Partition.Number, k.key, s.ws.now)
	return err
}

// Find implements source. It replaces a placeholder with the real value, because a command that
// runs on this node needs the value itself.
func (s *clusterSource) Find(key []byte, e *store.Entry) (*store.Stripe, uint64, bool) {
	f := &s.ws.finder
	if f.err == nil {
		f.err = s.use(key, false)
	}
	if f.err == nil && s.HasPlaceholders() && f.spec.Tag != command.TagIdleTime {
		f.err = s.endAttempt(s.FetchValues(key))
	}
	return s.copySet.Find(key, e)
}

// Table implements remote.Workspace.
func (s *clusterSource) Table() *store.Table { return s.table }

// BeginSlowStep implements remote.Workspace.
func (s *clusterSource) BeginSlowStep() error { return s.handleSlowJob() }

// Replace implements remote.Workspace. It discards the copy of key and calls load to store a new
// value of about the given size. On failure, the key is left without a copy.
func (s *clusterSource) Replace(key string, bytes int, load func() error) error {
	ws := s.ws
	ws.allowForValue(bytes)
	if err := ws.charge(bytes); err != nil {
		return err
	}
	s.dropCopy(key)
	err := load()
	if err != nil {
		s.dropCopy(key)
	}
	s.copied += int64(bytes)
	ws.memory.kept -= bytes // chargeTable charges the actual size instead
	_, chargeErr := s.chargeTable()
	if chargeErr != nil {
		ws.writes++ // prevents other jobs from using these copies
		s.dropCopy(key)
	}
	return cmp.Or(err, chargeErr)
}

func keysOf(cmd *request.Command) [][]byte { return slices.Collect(cmd.Keys) }

// read implements source. If the command uses a large remote value, read sends the command to that
// value's leader. A command with key patterns always runs locally, and Find fetches the values that
// it needs.
func (s *clusterSource) read(w *resp.Writer, cmd *request.Command) error {
	ws := s.ws
	ws.limitRead(w)
	if !s.HasPlaceholders() || cmd.HasPatterns() || cmd.Spec.Tag == command.TagIdleTime {
		return ws.runRead(w, cmd)
	}
	c := &remote.Command{Args: cmd.Args, Proto: w.Proto, InScript: ws.inScript, Now: ws.now, Limits: ws.call.Limits}
	if cmd.Spec.Has(command.ReturnsPages) {
		c.Limits = ws.call.PageLimits
	}
	// Cap the reply here, because the leader does not charge its memory to any account.
	c.Limits.Reply = min(c.Limits.Reply, s.runner.ReadLimits().Reply)
	outcome, err := s.Execute(c, keysOf(cmd), 0)
	switch {
	case err != nil:
		return s.endAttempt(err)
	case outcome == nil:
		return ws.runRead(w, cmd)
	}
	w.Raw(outcome.Result.Bytes)
	ws.job.statistics.hits += outcome.Hits
	ws.job.statistics.misses += outcome.Misses
	return nil
}

// apply implements source. If the write uses a large remote value, apply sends the write to that
// value's leader.
func (s *clusterSource) apply(op writeOp) (applied bool, err error) {
	ws := s.ws
	if !s.HasPlaceholders() {
		return s.applyHere(op)
	}
	if err := s.logDeferredInputs(&op); err != nil {
		return false, err
	}
	keys := [][]byte{op.key}
	if op.cmd.Spec.Merge == command.MergeNone {
		keys = keysOf(op.cmd)
	}
	c := &remote.Command{Entry: op.entry, Now: ws.now, Limits: ws.writeLimits(ws.results.w)}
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
	if !outcome.Rejected && !op.spans {
		s.Log(op.key, op.entry)
	}
	// The View retains the entry and resends it with later requests.
	err = ws.charge(len(op.entry))
	return err == nil && !outcome.Rejected, err
}

// applyHere is like apply, for a write whose values have all been copied to this node.
func (s *clusterSource) applyHere(op writeOp) (applied bool, err error) {
	if ws := s.ws; op.probes {
		ws.prepareCall(op.cmd.Spec)
		ws.limitRead(ws.results.w)
		// Try the blocking command as a read first. If that produces the reply, there is nothing to
		// write.
		if ws.call.Probe(op.cmd.Spec, op.cmd.Args, ws.results.w, &ws.finder, ws.now) {
			return false, ws.finder.err
		}
	}
	return s.copySet.apply(op)
}

// newValueEntry implements copySource. It rejects a value that is too large to move to another
// partition.
func (s *clusterSource) newValueEntry(key []byte, e *store.Entry) ([]byte, error) {
	if !s.MayContinue(command.StepsOf(int(e.Bytes()))) {
		return nil, s.ws.abortErr
	}
	entry, err := s.Move(e, func() []byte { return storeEntry(key, e) })
	if err != nil {
		return nil, s.endAttempt(err)
	}
	return entry, s.rebuild(e, entry)
}

// reserveAll implements keyScanner. Partitions can be reserved only at the start of an attempt, so
// the first call postpones the job, and its next attempt starts by reserving all partitions.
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

// renewListing implements keyScanner.
func (s *clusterSource) renewListing(d time.Duration) { s.Renew(d) }

// recordListed implements keyScanner.
func (s *clusterSource) recordListed(key []byte) {
	ws := s.ws
	if !ws.readOnly && !ws.readOnlyUser {
		_ = ws.charge(s.RecordListed(database.AppendKey(nil, ws.Database, key))) // an error aborts the job
	}
}

// scan implements keyScanner.
func (s *clusterSource) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	next, err := s.Scan(only, cursor, limit, visit)
	_ = s.endAttempt(err) // reported by listing.Failure
	return next
}

// mayDelayWrites implements keyScanner. It always returns true, because only the other leaders know
// whether any of their writes are waiting.
func (s *clusterSource) mayDelayWrites() bool { return true }

// count implements keyScanner.
func (s *clusterSource) count() (total int64) {
	counts, err := s.CountKeys(s.ws.Database)
	_ = s.endAttempt(err) // the error aborts the job
	for _, n := range counts {
		total += n
	}
	return total
}

// KeyCounts implements keyScanner.
func (s *clusterSource) KeyCounts(db int) []int64 {
	// The error can be ignored, because the counts serve only as weights, and the scan reports any
	// persistent failure.
	counts, _ := s.CountKeys(db)
	return counts
}
