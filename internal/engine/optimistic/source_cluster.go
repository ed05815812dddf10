package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/node"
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

// sessionPartition implements source.
func (s *clusterSource) sessionPartition() *node.Partition { return s.ws.job.sessionPartition }

// use implements source.
func (s *clusterSource) use(key []byte, write bool) error {
	if err := s.checkReservation(key, write); err != nil {
		return err
	}
	k, err := s.copy(key, write, s.fetch)
	if err == nil {
		s.ws.job.noteUse(k) // an earlier job of the batch may have fetched the key
	}
	return err
}

// fetch gets the value of a key at its first use.
func (s *clusterSource) fetch(k *usedKey, key []byte) error {
	s.ws.job.noteUse(k) // if the partition does not answer, the job must know which one to wait for
	local, err := s.Open(k.Partition)
	switch {
	case err != nil:
	case !local:
		k.version, err = s.Copy(k.Partition.Number, k.key, s.ws.now)
	default:
		err = s.AwaitUnlocked(k.Partition, key)
		if err == nil {
			return s.copyValue(k, key)
		}
	}
	return s.endAttempt(err)
}

// read implements source. It sends the command to the leader of a large value, if there is one. A command with
// patterns always runs here, and Find fetches its values.
func (s *clusterSource) read(w *resp.Writer, cmd request.Command) error {
	ws := s.ws
	if !s.HasPlaceholders() || len(cmd.Spec.PatternsOf(cmd.Args)) > 0 {
		return ws.runRead(w, cmd)
	}
	c := &remote.Command{Args: cmd.Args, Proto: w.Proto, InScript: ws.inScript, Now: ws.now, Limits: ws.call.Limits}
	outcome, err := s.Execute(c, declaredKeys(cmd), 0)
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
		return s.copySet.apply(op)
	}
	keys := [][]byte{op.key}
	if op.cmd.Spec.Merge == command.MergeNone {
		keys = declaredKeys(op.cmd)
	}
	outcome, err := s.Execute(&remote.Command{Entry: op.entry, Now: ws.now, Limits: op.limits}, keys, s.version())
	switch {
	case err != nil:
		return false, s.endAttempt(err)
	case outcome == nil:
		return s.copySet.apply(op)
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

// valueEntry implements source.
func (s *clusterSource) valueEntry(key []byte) ([]byte, error) {
	return s.encodeCopy(key, func(e *store.Entry, encode func() []byte) ([]byte, error) {
		entry, err := s.Move(e, encode)
		if err != nil {
			return nil, s.endAttempt(err)
		}
		return entry, s.rebuild(e, entry)
	})
}

// executeUndeclared implements source.
func (s *clusterSource) executeUndeclared(w *resp.Writer, cmd request.Command) error {
	if cmd.Spec.Kind == command.KindWrite {
		return s.writeWithPatterns(w, cmd, false)
	}
	return listing{&s.copySet, s}.execute(w, cmd)
}

// scan implements keyScanner.
func (s *clusterSource) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	next, err := s.Scan(only, cursor, limit, visit)
	_ = s.endAttempt(err) // listing.Failure returns it
	return next
}

// count implements keyScanner.
func (s *clusterSource) count() int64 {
	n, err := s.CountKeys(s.ws.Database)
	_ = s.endAttempt(err) // the job ends with it
	return n
}
