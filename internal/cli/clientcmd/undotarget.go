package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// This file translates the flags of the undo command into an undo.Target, the point in the change
// log whose state is to be restored. The change log, opened as an undo.Past, is the stored record
// of all recent writes. An event is a flush or a swap of databases.
//
//	--to TIME       the state at that time
//	--before ID     the state just before that event
//	--before last   the state just before the latest event
//	--before TIME   the state just before the change or event at that time
//	--key alone     the state just before the last change to that key
//
// Where a request is ambiguous or probably a mistake, it is rejected with a hint, because a wrong
// guess would overwrite live data.

// errAlreadyReverted indicates that the last change that a client made to the key, stored in
// undoJob.reverted, was already reverted by an earlier run.
var errAlreadyReverted = errors.New("the change has already been reverted")

// maxChangesExamined is the maximum number of a key's recent changes that undo examines and lists.
const maxChangesExamined = 1000

// undoTarget resolves the job's flags to the state that should be restored. If the target is an
// event (a flush or a swap), it may also restrict the job to the databases that the event affected.
func (a *app) undoTarget(ctx context.Context, job *undoJob, past *undo.Past) (undo.Target, error) {
	// The value of --before is "last", an event ID if it parses as a number, or otherwise a time.
	_, idErr := strconv.ParseUint(job.before, 10, 64)
	switch {
	case job.revertsLast():
		return a.beforeLastChange(ctx, job, past)
	case job.to != "":
		return a.atTime(ctx, job, past)
	case job.before != "last" && idErr != nil:
		return a.beforeTime(ctx, job, past)
	}
	events, err := past.Events(ctx)
	if err != nil {
		return undo.Target{}, err
	}
	for _, e := range slices.Backward(events) {
		switch {
		case job.before == "last" && e.GapFollows:
			hint := "the gap may hide a later one: specify an event ID from vega-client history"
			return undo.Target{}, rejected("the change log has a gap after the last known flush or swap", hint)
		case job.before == "last", job.before == strconv.FormatUint(e.ID, 10):
			return job.beforeEvent(&e)
		}
	}
	missing := "flush or swap"
	if job.before != "last" {
		missing = "event " + job.before
	}
	hint := "see vega-client history; to undo any other kind of mistake, specify a time, such as --to 5m"
	return undo.Target{}, rejected("the change log has no "+missing, hint)
}

// beforeEvent returns the target just before event e. Unless the user chose the databases
// explicitly, it restricts the job to the databases that e affected. A backup (--into) always
// includes all databases, because it may later be used to replace them all.
func (j *undoJob) beforeEvent(e *undo.Event) (undo.Target, error) {
	j.event = e
	key := j.selection.Key
	switch {
	case len(j.selection.Databases) > 0, j.allDatabases, j.into != "", e.AllDatabases:
	case key == nil:
		j.selection.Databases = e.Databases
		j.limitedToEvent = true
	case !slices.Contains(e.Databases, key.Database):
		text := fmt.Sprintf("event %d (%s) did not change database %d", e.ID, e.Command, key.Database)
		return undo.Target{}, rejected(text, "specify the key's database with --database")
	}
	return e.Before(), nil
}

// eventsAt returns the events that occurred in the same millisecond as at, oldest first.
func eventsAt(ctx context.Context, past *undo.Past, at time.Time) ([]undo.Event, error) {
	events, err := past.Events(ctx)
	return slices.DeleteFunc(events, func(e undo.Event) bool { return e.Time.UnixMilli() != at.UnixMilli() }), err
}

// atTime returns the target for --to. It rejects the exact time of an event, because the user
// almost certainly means to undo that event. Restoring the state after the event would bring back
// none of its keys, but would still roll back the other databases.
func (a *app) atTime(ctx context.Context, job *undoJob, past *undo.Past) (undo.Target, error) {
	at, err := pastTime("--to", job.to, a.Now())
	_, ageErr := time.ParseDuration(job.to)
	// Skip the check for a relative time such as 5m, which was not copied from an event, and for
	// --key, --exact and --into.
	if err != nil || ageErr == nil || job.selection.Key != nil || job.exact || job.into != "" {
		return undo.At(at), err
	}
	events, err := eventsAt(ctx, past, at)
	if len(events) > 0 {
		text := fmt.Sprintf("--to %s selects the state after %s", job.to, events[0].Command)
		err = rejected(text, "to undo that event, use --before instead; for the state after it, add a millisecond")
	}
	return undo.At(at), err
}

// beforeTime returns the target for --before with a time. This is the state before the change to
// the key, or before the event, that occurred at that time. If there is neither, it is the state at
// the end of the previous millisecond.
func (a *app) beforeTime(ctx context.Context, job *undoJob, past *undo.Past) (undo.Target, error) {
	at, err := pastTime("--before", job.before, a.Now())
	if err != nil {
		return undo.Target{}, usagef("--before %s: expected last, an event ID, or a time in the past such "+
			"as 2030-01-31T04:00:02.117Z", job.before)
	}
	key := job.selection.Key
	if key != nil && job.archive == "" {
		o := undo.HistoryOptions{Since: at, Until: at, MaxChanges: maxChangesExamined, MaxArgBytes: changeBytesInText}
		history, err := past.History(ctx, *key, o)
		if err != nil {
			return undo.Target{}, err
		}
		if writes := history.Writes(); len(writes) > 0 {
			job.reverted = writes[0]
			return job.reverted.Before(*key), nil
		}
	}
	events, err := eventsAt(ctx, past, at)
	switch {
	case err != nil || len(events) == 0:
		return undo.At(at.Add(-time.Millisecond)), err
	case len(events) > 1:
		text := fmt.Sprintf("%d events occurred at %s", len(events), job.before)
		return undo.Target{}, rejected(text, "specify an event ID from vega-client history")
	}
	return job.beforeEvent(&events[0])
}

// beforeLastChange returns the target just before the last change to the job's key. It returns
// errAlreadyReverted if an earlier run has reverted that change.
func (a *app) beforeLastChange(ctx context.Context, job *undoJob, past *undo.Past) (undo.Target, error) {
	key := *job.selection.Key
	o := undo.HistoryOptions{MaxChanges: maxChangesExamined, MaxArgBytes: changeBytesInText}
	history, err := past.History(ctx, key, o)
	if err != nil {
		return undo.Target{}, err
	}
	a.guardMemory(past)
	// A write is a group of changes that were committed together. Skip recent flushes and swaps
	// that did not affect the key, so that writes[0] is the last write that really changed it.
	writes, err := past.FromLastChange(ctx, key, history.Writes())
	if err != nil {
		return undo.Target{}, explainMemory(err)
	}
	if len(writes) == 0 && history.Omitted > 0 {
		text := fmt.Sprintf("none of the latest %d entries in the key's history changed it", maxChangesExamined)
		return undo.Target{}, rejected(text, "use --before with a time from vega-client history KEY --limit 0")
	}
	if len(writes) == 0 {
		text := fmt.Sprintf("the change log has no change to %.100q in database %d", key.Name, key.Database)
		return undo.Target{}, rejected(text, history.Notes()[0])
	}
	if history.HasGapAfter(writes[0]) {
		hint := "the gap may hide a later one: use --before with a time from vega-client history KEY"
		return undo.Target{}, rejected("the change log has a gap after the last known change to the key", hint)
	}
	// An undo is itself a write. If the last write came from an earlier undo, reverting it would
	// bring back the original mistake.
	job.reverted, err = past.Reverted(ctx, key, writes)
	if err != nil {
		return undo.Target{}, explainMemory(err)
	}
	if job.reverted != nil {
		return undo.Target{}, errAlreadyReverted
	}
	job.reverted = writes[0]
	return job.reverted.Before(key), nil
}
