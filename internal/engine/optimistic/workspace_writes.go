package optimistic

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/inplace"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// write executes a write on the copies, and keeps its ops for the commit.
func (ws *workspace) write(w *resp.Writer, cmd request.Command) error {
	e, spec := ws.runner, cmd.Spec
	if spec.Merge != command.MergeNone {
		return ws.writeEachKey(w, cmd)
	}
	if len(spec.PatternsOf(cmd.Args)) > 0 {
		return ws.writeWithPatterns(w, cmd)
	}
	keys := spec.KeysOf(cmd.Args)
	// If the keys are in several partitions, none of them can execute the command alone. Then the log
	// gets the command's steps, or the new value of each key.
	several := false
	for i := 1; i < keys.Len() && !several; i++ {
		several = e.Partition(keys.At(i)) != e.Partition(keys.At(0))
	}
	ws.movesValue = several && ws.view != nil
	entry, err := ws.encode(spec, cmd.Args, w.Proto)
	if err == nil {
		err = ws.copyKeys(cmd)
	}
	if err != nil {
		return err
	}
	ws.results = writeResults{spec: spec, w: w}
	if spec.Mode != nil {
		ws.results.mode = spec.Mode(cmd.Args)
	}
	applied, err := ws.apply(w, cmd, keys.At(0), entry, several)
	switch {
	case !applied:
		return err
	case !several && ws.direct != nil: // Apply has logged its effect
		return nil
	case !several:
		ws.log(keys.At(0), entry)
		return nil
	case !ws.results.changed:
		return nil
	case ws.steps.Len() == 0:
		return ws.logValues(&keys)
	}
	for key, entry := range ws.steps.All() {
		if err := ws.charge(2 * len(entry)); err != nil {
			return err
		}
		ws.log(key, entry)
	}
	return nil
}

// writeResults takes the results of a write's ops. It implements command.Sink.
type writeResults struct {
	spec    *command.Spec
	w       *resp.Writer
	mode    uint8
	merged  dataset.Merged // of a command with an op for each key
	changed bool           // valid for a command of Spec.Do
}

func (s *writeResults) Result(_ int, r *command.Result) {
	s.changed = r.Version != 0
	if s.spec.Merge != command.MergeNone {
		s.merged.Add(r)
		return
	}
	s.spec.Reply(s.w, r, s.mode)
}

// writeEachKey executes a command that has an op for each key, such as MSET.
func (ws *workspace) writeEachKey(w *resp.Writer, cmd request.Command) error {
	spec := cmd.Spec
	if err := ws.copyKeys(cmd); err != nil {
		return err
	}
	ws.results = writeResults{spec: spec}
	for at := spec.FirstKey; at < len(cmd.Args); at += spec.KeyStep {
		entry, err := ws.encode(spec, cmd.Args[at:at+spec.KeyStep], w.Proto)
		if err != nil {
			return err
		}
		if _, err := ws.apply(w, cmd, cmd.Args[at], entry, false); err != nil {
			return err
		}
		if ws.direct == nil {
			ws.log(cmd.Args[at], entry)
		}
	}
	ws.results.merged.Write(w, spec)
	return nil
}

// writeWithPatterns executes a write that finds keys by patterns. If they may be in several
// partitions, none of these could find them all, so the log gets the result instead of the command.
func (ws *workspace) writeWithPatterns(w *resp.Writer, cmd request.Command) error {
	if err := ws.copyKeys(cmd); err != nil {
		return err
	}
	ws.writes++
	ws.finder = finder{ws: ws, cmd: cmd}
	ws.call.SetCheckpoint(ws)
	ws.call.Limits = ws.writeLimits(w)
	maxValue := ws.runner.Live.Current().MaxValueBytes
	start := len(w.Buf)
	ws.call.Write(cmd.Spec, cmd.Args, w, &ws.finder, ws.now, maxValue, ws.version())
	ws.spend(ws.call.Used())
	if err := ws.finder.err; err != nil {
		ws.abortErr = err
		return err
	}
	keys := cmd.Spec.KeysOf(cmd.Args)
	onePartition := ws.partition != nil || ws.runner.Slots.Load().Len() == 1
	if !onePartition || ws.direct != nil || w.Buf[start] == '-' {
		return cmp.Or(ws.chargeGrowth(), ws.logValues(&keys))
	}
	entry, err := ws.encode(cmd.Spec, cmd.Args, w.Proto)
	if err != nil {
		ws.abortErr = err // the copy has changed
		return err
	}
	ws.log(keys.At(0), entry)
	return cmp.Or(ws.chargeGrowth(), ws.charge(2*len(entry)))
}

// encode returns the entry of a write. It is valid until the next call.
func (ws *workspace) encode(spec *command.Spec, args [][]byte, proto int) ([]byte, error) {
	const keepBytes = 4 << 10
	if cap(ws.encoded) > keepBytes {
		ws.encoded = nil
	}
	entry := command.Begin(ws.encoded[:0])
	command.SetValueLimit(entry, ws.runner.Live.Current().MaxValueBytes)
	command.SetProto(entry, proto)
	command.SetTimestamp(entry, ws.now)
	entry, err := spec.Encode(entry, args, ws.now)
	ws.encoded = entry
	return entry, err
}

// apply executes the entry of a write, and passes its result to ws.results. key is its first one, and
// several says that others are in other partitions. applied is false if it has exceeded its limits or
// has failed.
func (ws *workspace) apply(
	w *resp.Writer, cmd request.Command, key, entry []byte, several bool,
) (applied bool, err error) {
	if err := ws.charge(2 * len(entry)); err != nil {
		return false, err
	}
	ws.writes++
	if ws.view.travels() {
		if outcome, err := ws.view.apply(cmd, key, entry, ws.writeLimits(w)); outcome != nil || err != nil {
			return err == nil && !outcome.Refused, err
		}
	}
	ws.applier.RecordSteps(nil)
	if several {
		ws.applier.RecordSteps(&ws.steps)
	}
	var used command.Usage
	var refused bool
	if limits := ws.writeLimits(w); ws.direct != nil {
		ws.direct.limit(&limits)
		used, refused, err = ws.direct.tables.Apply(ws.applier, limits, key, entry, several, &ws.results)
	} else {
		used, refused, err = ws.applier.ApplyWithin(limits, ws.copies, ws.version(), entry, &ws.results)
	}
	ws.spend(used)
	if refused || err != nil {
		return false, err
	}
	err = ws.chargeGrowth()
	return err == nil, err
}

// writeLimits returns what the present job has left of the limits of a write. The job's entry has no
// limits: the replicas execute only the commands that have stayed within them here.
func (ws *workspace) writeLimits(w *resp.Writer) command.Limits {
	l := ws.runner.WriteLimits()
	l.Reply = min(ws.maxReplyBytes(w), max(ws.runner.Buffers.Available()/2, budget.Small))
	l.Growth = max(l.Growth-ws.spent.Growth, 1)
	l.Work = max(l.Work-ws.spent.Work, 1)
	return l
}

func (ws *workspace) spend(used command.Usage) {
	ws.spent.Growth += used.Growth
	ws.spent.Work += used.Work
	ws.work += used.Work
}

// log adds the op of an entry to the writes of a key's partition.
func (ws *workspace) log(key, entry []byte) {
	if ws.direct != nil {
		ws.direct.tables.Log(key, entry)
		return
	}
	now := int64(0)
	if ws.replays {
		now = ws.now
	}
	ws.logs.AddAt(ws.runner.Partition(key), entry[command.HeaderBytes:], now)
}

// logValues adds the new values of keys to the writes of their partitions.
func (ws *workspace) logValues(keys *command.KeyList) error {
	for i := range keys.Len() {
		key, e := keys.At(i), &ws.entry
		s, h, found := ws.Find(key, e)
		version := ws.version()
		if ws.direct != nil {
			version = ws.direct.tables.VersionOf(key)
		}
		if found && e.Version != version {
			continue // the command has not changed it
		}
		if ws.direct != nil && found && (e.Large() || len(e.Value) > inPlaceBytes) {
			return inplace.ErrUnsuitable
		}
		entry := command.Begin(nil)
		if !found {
			entry = command.AppendDelete(entry, key, command.DeleteOp{})
		} else if load := ws.sideload(key, e); load != nil {
			entry = command.AppendTake(entry, key, e.Kind, load.Number, e.ExpireAt)
		} else {
			var err error
			entry, err = ws.view.move(e, func() []byte {
				return command.AppendStore(entry, key, e.Kind, s.AppendValue(nil, h, e), e.ExpireAt)
			})
			if err != nil {
				return ws.endAttempt(err)
			}
			if err := ws.rebuild(e, entry); err != nil {
				return err
			}
		}
		ws.log(key, entry)
		if err := ws.charge(2 * len(entry)); err != nil {
			return err
		}
	}
	return nil
}

// rebuild gives a copy the form that the log's entry will give to the key. A tree with few elements becomes
// a packed value, which has another order. So a later SPOP of the batch would take another member.
func (ws *workspace) rebuild(e *store.Entry, entry []byte) error {
	const fewElements, fewBytes = 256, 1 << 20
	if !e.Large() || e.Exceeds(fewElements, fewBytes) {
		return nil
	}
	command.SetTimestamp(entry, ws.now)
	return ws.applier.Apply(ws.copies, ws.version(), entry, nil)
}

// The largest collections that go into the log whole. Other clients wait while the partition builds
// them, for about 0.2 µs for each element. The limits are higher for a new collection than for a copy,
// because its client would have to wait for a file.
const (
	copyElements, copyBytes     = 2048, 256 << 10
	resultElements, resultBytes = 32 << 10, 1 << 20
)

// sideload keeps the new value of a key out of the log, if it is a large collection on a single node.
// Otherwise it returns nil.
func (ws *workspace) sideload(key []byte, e *store.Entry) *node.Sideload {
	if ws.inCluster() || !e.Exceeds(copyElements, copyBytes) {
		return nil
	}
	source := ws.sourceOf(e)
	if source == nil && !e.Exceeds(resultElements, resultBytes) {
		return nil
	}
	load := ws.runner.Node.NewSideload(ws.runner.Partition(key), e)
	if source != nil {
		load.CopyOf(source.Partition, []byte(source.key))
	}
	ws.sideloads = append(ws.sideloads, load)
	return load
}

// sourceOf returns the key of which a large collection is an unchanged copy, or nil. It also returns
// a key that another client has changed: then the commit fails anyway, and must not write a file first.
func (ws *workspace) sourceOf(e *store.Entry) *usedKey {
	var original store.Entry
	for i := range ws.used {
		k := &ws.used[i]
		if !k.large {
			continue
		}
		stripe := k.Stripe()
		stripe.Lock()
		found := dataset.LiveVersion(k.KeyLocation, []byte(k.key), &original, ws.now) != k.version ||
			e.Shares(&original)
		stripe.Unlock()
		if found {
			return k
		}
	}
	return nil
}
