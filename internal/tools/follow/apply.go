package follow

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file replays the replication stream of the source (the Redis server being migrated) in
// VegaDB, one unit at a time. A unit is a single command or a transaction. Most units are forwarded
// unchanged. If a unit fails or cannot be replayed safely, its keys are repaired instead: their
// values are fetched from the source and written to VegaDB (see repair.go). Data that cannot be
// copied at all is recorded as an omission (see omitted.go).

// apply sends a unit to VegaDB. If the unit is a transaction that contains a command that VegaDB
// cannot run inside one, its commands are sent individually.
func (f *Follower) apply(u *unit) error {
	if len(u.requests) == 1 || !slices.ContainsFunc(u.requests, func(r request) bool { return r.standsAlone() }) {
		return f.applyWhole(u)
	}
	// Strip the enclosing MULTI and EXEC.
	inner := u.requests[1 : len(u.requests)-1]
	for i := range inner {
		part := unit{requests: inner[i : i+1], end: u.end, dbAfter: inner[i].db, partial: i < len(inner)-1}
		if err := f.applyWhole(&part); err != nil {
			return err
		}
	}
	return nil
}

// applyWhole sends u to VegaDB as a whole. If u cannot be replayed safely, applyWhole skips it and
// schedules its keys for repair instead.
func (f *Follower) applyWhole(u *unit) error {
	first := &u.requests[0]
	switch {
	case first.is("ping", "replconf", "select"):
		f.target.skip(u)
		return nil
	case first.indexChange() != "":
		f.trackIndex(first)
		f.target.skip(u)
		return nil
	case first.flushes():
		return f.flush(u)
	case first.is("swapdb"):
		return f.swap(u)
	case first.is("function") && f.o.Slots != nil:
		f.staleLibraries = true
		f.target.skip(u)
		return nil
	}
	s := sentRequest{unit: *u, replies: len(u.requests)}
	var allKeys []databaseKey
	allReplayable := true
	for i := range u.requests {
		r := &u.requests[i]
		if f.o.Slots != nil && r.movesSlots() {
			return errMoved
		}
		keys, replayable, err := f.examine(r)
		if err != nil {
			return err
		}
		allKeys = append(allKeys, keys...)
		allReplayable = allReplayable && replayable
		s.deadline = earliest(s.deadline, f.expiries.observe(r, keys))
	}
	f.repairs.spread(u, allKeys)
	s.keys = allKeys
	// A previous Follower may already have executed the commands up to uncertainUntil. Replaying
	// one, such as INCR, could apply it twice.
	if !allReplayable || (u.end <= f.uncertainUntil && len(allKeys) > 0) {
		f.scheduleRepair(allKeys, u.end)
		f.target.skip(u)
		return nil
	}
	f.send(s)
	return nil
}

func (f *Follower) send(s sentRequest) {
	f.target.send(s, s.requests[0].db, func(c *redis.Conn) {
		for i := range s.requests {
			c.SendRaw(s.requests[i].raw)
		}
	})
	// A SELECT inside a transaction has no effect if VegaDB aborts the transaction.
	if slices.ContainsFunc(s.requests, func(r request) bool { return r.is("select") }) {
		f.target.database = unknownDatabase
	}
}

// scheduleRepair schedules a repair for keys that are stale as of the command that ends at offset
// end. Keys that have been omitted are not repaired.
func (f *Follower) scheduleRepair(keys []databaseKey, end int64) {
	for _, p := range keys {
		if !f.omitted.has(p) {
			f.repairs.add(p, end)
		}
	}
}

// examine returns the keys of a command that this Follower is responsible for. It also reports
// whether the command is replayable, meaning that it would have the same effect in VegaDB as on the
// source.
func (f *Follower) examine(r *request) (keys []databaseKey, replayable bool, err error) {
	keys, known := keysOf(r)
	if !known {
		if keys, err = f.queryKeys(r); err != nil {
			return nil, false, err
		}
	}
	if r.changesNoData() {
		return nil, known, nil
	}
	// MOVE and COPY may name a database that VegaDB lacks. They then fail, and the switch reports the
	// missing keys.
	keys = slices.DeleteFunc(keys, func(p databaseKey) bool { return p.db >= f.databases })
	// SORT with BY or GET reads keys that are not among its arguments, and those keys may be stale
	// or expired.
	replayable = known && !r.inexact && !r.is("sort")
	if f.o.Slots != nil && slices.ContainsFunc(keys, f.foreign) {
		f.logOnce(r, "%s wrote keys in another node's slots; they are ignored, because no client can read them")
		keys = slices.DeleteFunc(keys, f.foreign)
		replayable = false
	}
	for _, p := range keys {
		if !f.omitted.has(p) {
			continue
		}
		replayable = false
		if _, replaces := expiryOf(r); replaces || r.is("set", "rename", "renamenx", "move") {
			// The key was deleted or overwritten, so try copying it again.
			f.omitted.remove(p)
		}
	}
	return keys, replayable, nil
}

// keysOf returns the keys that a command uses. It also reports whether VegaDB knows the command.
func keysOf(r *request) (keys []databaseKey, known bool) {
	spec, err := types.Table().Resolve(r.args)
	if err != nil {
		return nil, false
	}
	list := spec.KeysOf(r.args)
	for i := range list.Len() {
		keys = append(keys, databaseKey{r.db, string(list.At(i))})
	}
	if db := r.otherDatabase(); db >= 0 && len(keys) > 0 {
		// For MOVE and COPY, the destination key is in another database.
		keys = append(keys[:1], databaseKey{db, keys[len(keys)-1].key})
	}
	return keys, true
}

// queryKeys asks the source for the keys of a command that VegaDB does not support. If there are
// none, the command is recorded as an omission, because its effect is unknown: it could be a
// renamed FLUSHALL.
func (f *Follower) queryKeys(r *request) (keys []databaseKey, err error) {
	c, err := f.repairs.source.connect(f.ctx)
	if err != nil {
		return nil, err
	}
	c.SendBytes("COMMAND", append([][]byte{[]byte("GETKEYS")}, r.args...)...)
	reply, err := c.AwaitReply()
	if err != nil && !isErrorReply(err) {
		f.repairs.source.close()
		return nil, err
	}
	for _, key := range reply.Elements {
		keys = append(keys, databaseKey{r.db, string(key.Bulk)})
	}
	switch {
	case len(keys) > 0:
		f.logOnce(r, "VegaDB does not support %s, so its keys are copied instead")
	case !r.changesNoData():
		f.omitOther("the command %s: VegaDB does not support it, and the old server reports no keys for it", r.name())
	}
	return keys, nil
}

// name returns the command's name for use in messages.
func (r *request) name() string {
	return strings.ToUpper(string(r.args[0][:min(len(r.args[0]), 40)]))
}

func (f *Follower) logOnce(r *request, format string) {
	if text := fmt.Sprintf(format, r.name()); !f.logged[text] {
		f.logged[text] = true
		f.o.Logf("%s", text)
	}
}

// flush replays FLUSHALL or FLUSHDB. If the source is part of a cluster, these commands affect only
// that primary, so flush deletes only the keys in its slots.
func (f *Follower) flush(u *unit) error {
	db := database.All
	if u.requests[0].is("flushdb") {
		db = u.requests[0].db
	}
	f.expiries.flush(db)
	f.omitted.flush(db)
	if f.o.Slots != nil {
		f.target.drain()
		if err := f.deleteSlots(db); err != nil {
			return err
		}
		f.target.skip(u)
		return nil
	}
	f.send(sentRequest{unit: *u, replies: 1})
	// The flush may have deleted the state key too, so write it again.
	f.createState()
	return nil
}

// swap replays a SWAPDB, and updates the tracked expiration times and omissions to match. It
// returns errFullResync if repairs are pending, or if a previous Follower may already have executed
// the command.
func (f *Follower) swap(u *unit) error {
	f.target.drain()
	if err := f.handleFailures(); err != nil {
		return err
	}
	args := u.requests[0].args
	if len(args) != 3 || u.end <= f.uncertainUntil || !f.repairs.idle() {
		return errFullResync
	}
	a := databaseNumber(args[1])
	b := databaseNumber(args[2])
	if min(a, b) < 0 || max(a, b) >= f.databases {
		return errFullResync
	}
	f.expiries.swap(a, b)
	f.omitted.swap(a, b)
	f.send(sentRequest{unit: *u, replies: 1})
	if other := max(a, b); min(a, b) == 0 && other != 0 {
		// The state key has left database 0 along with the data.
		f.target.send(sentRequest{replies: 1}, other, func(c *redis.Conn) { c.Send("DEL", StateKey(&f.o.Source)) })
		f.createState()
	}
	return nil
}

// restoreDue writes to VegaDB the fetched values whose offsets the replay has now reached.
func (f *Follower) restoreDue() {
	for {
		v, ok := f.repairs.due(f.offset)
		if !ok {
			return
		}
		f.expiries.store(v.databaseKey, v.earliestExpiry(), rdb.FieldsExpire(v.payload))
		if f.repairs.rejected[v.databaseKey] && v.payload != nil {
			f.loadValue(&v)
			continue
		}
		delete(f.repairs.rejected, v.databaseKey)
		f.target.send(sentRequest{restored: &v, keys: []databaseKey{v.databaseKey}, replies: 1}, v.db, v.write)
		f.target.repaired = f.target.pushed
	}
}

// loadValue stores a value that RESTORE failed to write. It uses the same loader as the initial
// copy, which sends large collections in pieces and can distinguish a rejected value from a
// temporary error.
func (f *Follower) loadValue(v *fetchedValue) {
	f.target.drain()
	record := loader.Record{Key: database.AppendKey(nil, v.db, []byte(v.key)), ExpireAt: v.expireAt}
	value, rejection := rdb.Restore(v.payload)
	var err error
	if rejection == nil {
		record.Value = value.Text
		if value.Type != rdb.String {
			record.Value = v.payload
			record.Typed = true
		}
		err = f.o.Load.Store(f.ctx, []loader.Record{record}, func(_ int, err error) { rejection = err })
	}
	if err != nil {
		f.o.Logf("key %.100q could not be stored yet: %v", v.key, err)
		f.retryRepair(v.databaseKey)
		return
	}
	delete(f.repairs.rejected, v.databaseKey)
	if rejection != nil {
		f.omitKey(v.databaseKey, rejection)
		// Delete the key, because an outdated value would be mistaken for the current one.
		outdated := &fetchedValue{databaseKey: v.databaseKey}
		f.target.send(sentRequest{restored: outdated, replies: 1}, v.db, outdated.write)
		f.target.repaired = f.target.pushed
	}
}

// retryRepair schedules another repair of a key after a short delay.
func (f *Follower) retryRepair(p databaseKey) {
	f.repairs.rejected[p] = true
	// This offset is later than any fetched value, which forces a new fetch. It is below unfetched,
	// so a key that is already queued is not queued twice.
	f.repairs.add(p, unfetched-1)
	f.fetchAfter = time.Now().Add(100 * time.Millisecond)
}

// handleFailures schedules repairs for the keys of all requests that have failed.
func (f *Follower) handleFailures() error {
	if !f.target.hasFailed() {
		return nil
	}
	// In-flight commands may also use the stale keys, so wait for their results (see
	// target.suspects).
	f.target.drain()
	for _, x := range f.target.takeFailed() {
		switch {
		case errors.Is(x.err, errWrongDatabase):
			// Later commands have changed keys in another database, so only a new copy helps.
			f.id = ""
			if isRejection(x.err) {
				return fatalError{errors.Join(x.err, f.invalidateState())}
			}
			return errors.Join(x.err, f.invalidateState(), errFullResync)
		case x.state:
			// No offset equals -1, so saveState will write the state again.
			f.saved = -1
		case x.restored == nil:
			if err := f.unitFailed(&x); err != nil {
				return err
			}
		case !f.omitted.has(x.restored.databaseKey):
			f.retryRepair(x.restored.databaseKey)
		}
	}
	return nil
}

// unitFailed handles a unit that failed in VegaDB. It schedules repairs for the unit's keys, and
// records commands without keys as omissions. A failed flush or SWAPDB cannot be repaired, so it
// returns errFullResync.
func (f *Follower) unitFailed(x *failure) error {
	for i := range x.requests {
		r := &x.requests[i]
		keys, _ := keysOf(r)
		switch {
		case r.changesNoData():
		case r.is("swapdb"), r.flushes():
			f.o.Logf("%s failed: %v", r.name(), x.err)
			return errFullResync
		case len(keys) > 0:
			f.scheduleRepair(keys, x.end)
		case r.is("function"):
			f.staleLibraries = true
		default:
			f.omitOther("the command %s: %v", r.name(), x.err)
		}
	}
	return nil
}

// isErrorReply reports whether err is an error reply from a server, as opposed to a connection
// failure.
func isErrorReply(err error) bool { return errors.As(err, new(resp.ServerError)) }
