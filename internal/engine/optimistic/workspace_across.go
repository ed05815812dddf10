package optimistic

import (
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// clusterView is the part of a workspace for jobs across partitions. It implements remote.Workspace.
type clusterView struct {
	*remote.View
	ws           *workspace
	waitedBefore time.Duration // View.Waited at the start of the present job
}

// endsAttempt reports whether an error is never part of a reply, whatever a script does with it.
func endsAttempt(err error) bool {
	return errors.Is(err, errPostponed) || errors.Is(err, request.ErrNeedsCoordinator) ||
		errors.Is(err, node.ErrLocked) || errors.Is(err, dataset.ErrShuttingDown) ||
		errors.Is(err, remote.ErrValueTooLarge)
}

// endAttempt ends the present job without a write, and returns its error. It does nothing for nil.
func (ws *workspace) endAttempt(err error) error {
	j := ws.job
	switch {
	case err == nil:
		return nil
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
	ws.abort(err)
	ws.abortErr = err
	return err
}

// beginJob and endJob surround the run of a job.
func (v *clusterView) beginJob(j *job) {
	j.used = j.used[:0]
	j.sessionPartition = nil
	if j.slot != request.NoSlot { // a split may have moved it
		j.sessionPartition = v.ws.runner.Partitions[v.Slots.OfSlot(j.slot)]
	}
	v.waitedBefore = v.Waited
}

func (v *clusterView) endJob(j *job) {
	if j.sessionPartition == nil {
		j.sessionPartition = v.ws.runner.Partitions[0]
	}
}

// ownTime is a clock that stands still while the attempt waits for other nodes. v may be nil.
func (v *clusterView) ownTime() time.Time {
	if v == nil {
		return time.Now()
	}
	return time.Now().Add(-v.Waited)
}

// excused returns the time that does not count when the present job is judged to be slow. A short wait for
// another node would delay any job. v may be nil.
func (v *clusterView) excused() time.Duration {
	if v == nil {
		return 0
	}
	return min(v.Waited-v.waitedBefore, longBatchTime)
}

// noteUse records that a job across partitions uses a key. The first one decides where a job without
// declared keys stores its reply.
func (j *job) noteUse(k *usedKey) {
	if k.lastUser != j {
		k.lastUser = j
		j.used = append(j.used, k.key)
	}
	if j.sessionPartition == nil || mutant.On(mutant.SessionWithWrites) {
		j.sessionPartition = k.Partition // bug of the mutant: the last key, which the job has probably written
	}
}

// copyValue is workspace.copyValue for a key of any partition.
func (v *clusterView) copyValue(k *usedKey, key []byte) error {
	ws := v.ws
	ws.job.noteUse(k)
	local, err := v.Open(k.Partition)
	switch {
	case err != nil:
	case !local:
		k.version, err = v.Copy(k.Partition.Number, k.key, ws.now)
	default:
		err = v.AwaitUnlocked(k.Partition, key)
		if err == nil {
			return ws.copyValue(k, key)
		}
	}
	return ws.endAttempt(err)
}

// Table implements remote.Workspace.
func (v *clusterView) Table() *store.Table { return v.ws.copies }

// BeginSlowStep implements remote.Workspace.
func (v *clusterView) BeginSlowStep() error { return v.ws.batch.noteSlow() }

// Replace implements remote.Workspace.
func (v *clusterView) Replace(key string, bytes int, load func() error) error {
	ws := v.ws
	ws.memory.noteValue(bytes)
	if err := ws.charge(bytes); err != nil {
		return err
	}
	before := ws.copiesSize.Used()
	ws.dropCopy(key)
	err := load()
	if err != nil {
		ws.dropCopy(key)
	}
	ws.copied += int64(bytes)
	ws.memory.copies += int(ws.copiesSize.Used() - before)
	return err
}

// travels reports whether a command may have to be executed by the leader of a large value. v may be nil.
func (v *clusterView) travels() bool { return v != nil && v.HasPlaceholders() }

// move is remote.View.Move. v may be nil: then there is no limit.
func (v *clusterView) move(value *store.Entry, encode func() []byte) ([]byte, error) {
	if v == nil {
		return encode(), nil
	}
	return v.Move(value, encode)
}

func declaredKeys(cmd request.Command) (all [][]byte) {
	keys := cmd.Spec.KeysOf(cmd.Args)
	for i := range keys.Len() {
		all = append(all, keys.At(i))
	}
	return all
}

// read lets a leader execute a read. If done is false, the read must run here.
func (v *clusterView) read(w *resp.Writer, cmd request.Command, limits command.Limits) (done bool, err error) {
	ws := v.ws
	if len(cmd.Spec.PatternsOf(cmd.Args)) > 0 {
		return false, nil // its finder brings the keys here
	}
	c := &remote.Command{Args: cmd.Args, Proto: w.Proto, InScript: ws.inScript, Now: ws.now, Limits: limits}
	outcome, err := v.Execute(c, declaredKeys(cmd), 0)
	if outcome == nil || err != nil {
		return false, ws.endAttempt(err)
	}
	w.Buf = append(w.Buf, outcome.Result.Bytes...)
	ws.job.statistics.hits += outcome.Hits
	ws.job.statistics.misses += outcome.Misses
	return true, nil
}

// apply lets a leader execute the entry of a write, whose first key is key. If the outcome is nil, the write
// must run here.
func (v *clusterView) apply(cmd request.Command, key, entry []byte, limits command.Limits) (*remote.Outcome, error) {
	ws := v.ws
	keys := [][]byte{key}
	if cmd.Spec.Merge == command.MergeNone {
		keys = declaredKeys(cmd)
	}
	outcome, err := v.Execute(&remote.Command{Entry: entry, Now: ws.now, Limits: limits}, keys, ws.version())
	if outcome == nil || err != nil {
		return nil, ws.endAttempt(err)
	}
	ws.steps = outcome.Steps
	ws.results.Result(0, &outcome.Result)
	ws.spend(outcome.Used)
	return outcome, ws.charge(len(entry)) // later requests repeat it
}

// reserveAll is called before a job lists keys. The first time, it postpones the job: the next attempt begins
// with a reservation of all partitions.
func (v *clusterView) reserveAll() error {
	ws, j := v.ws, v.ws.job
	switch {
	case j.scope == TwoStep:
		return ws.endAttempt(request.ErrNeedsCoordinator)
	case !j.listsKeys:
		j.listsKeys = true
		j.slow = true
		return ws.endAttempt(errPostponed)
	}
	v.endJob(j) // partition 0 counts as its first
	ws.listed = true
	return nil
}
