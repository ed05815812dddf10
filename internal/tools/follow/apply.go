package follow

import (
	"errors"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// apply sends a unit to VegaDB.
func (f *Follower) apply(u *unit) error {
	u.requests = apart(u.requests)
	s := sent{unit: *u}
	var all []place
	send, known, flushed := false, true, false
	for i := range u.requests {
		r := &u.requests[i]
		switch {
		case r.is("ping"), r.is("replconf"), r.is("select") && len(u.requests) == 1, r.is("cluster"):
			continue // for replicas
		case r.flushes():
			if f.o.Slots != nil {
				return f.clearSlots(s)
			}
			flushed = true
			f.expiries.times = map[uint64]int64{}
			clear(f.repairs.hopeless)
		}
		send = true
		keys, ok := f.keysOf(r)
		known = known && ok
		if before := f.expiries.note(r, keys); before != 0 && (s.before == 0 || before < s.before) {
			s.before = before
		}
		for _, key := range keys {
			p := place{r.db, string(key)}
			all = append(all, p)
			if len(f.repairs.hopeless) > 0 && (r.is("del") || r.is("unlink") || r.is("set")) {
				delete(f.repairs.hopeless, p)
			}
		}
	}
	f.repairs.spread(u, all)
	if !send || !known || u.end <= f.gap && len(all) > 0 {
		for _, p := range all {
			f.repairs.add(p, u.end)
		}
		f.target.skip(u.end)
		return nil
	}
	s.replies = len(u.requests)
	f.target.send(s, u.requests[0].db, func(c *redis.Conn) {
		for i := range u.requests {
			c.SendRaw(u.requests[i].raw)
		}
	})
	f.target.database = u.after
	if flushed {
		f.createState()
	}
	return nil
}

// apart removes MULTI and EXEC around commands that VegaDB does not execute in a transaction.
func apart(requests []request) []request {
	for i := range requests {
		if len(requests) > 1 && requests[i].standsAlone() {
			return requests[1 : len(requests)-1]
		}
	}
	return requests
}

// keysOf returns the keys of a command. known is false if VegaDB does not have the command; then the old server says which keys it has.
func (f *Follower) keysOf(r *request) (keys [][]byte, known bool) {
	spec, err := command.Resolve(r.args)
	if err == nil {
		list := spec.KeysOf(r.args)
		for i := range list.Len() {
			keys = append(keys, list.At(i))
		}
		return keys, true
	}
	f.tellOnce(r, "VegaDB does not know %s: its keys are copied instead")
	return f.askKeys(r.args), false
}

func (f *Follower) tellOnce(r *request, format string) {
	name := strings.ToUpper(string(r.args[0][:min(len(r.args[0]), 40)]))
	if !f.told[name] {
		f.told[name] = true
		f.o.Tell(format, name)
	}
}

// askKeys asks the old server for the keys of a command.
func (f *Follower) askKeys(args [][]byte) (keys [][]byte) {
	c, err := f.dialSource()
	if err != nil {
		return nil
	}
	defer c.Close()
	c.SendBytes(append([][]byte{[]byte("COMMAND"), []byte("GETKEYS")}, args...)...)
	answer, err := c.Answer()
	if err != nil {
		return nil // the command has no keys
	}
	for _, key := range answer.Elements {
		keys = append(keys, key.Bulk)
	}
	return keys
}

// restoreDue sends the fetched values that belong to the present offset.
func (f *Follower) restoreDue() {
	for {
		v, ok := f.repairs.due(f.offset)
		if !ok {
			return
		}
		f.expiries.set(f.expiries.place(v.db, []byte(v.key)), v.soonest())
		f.status.repair.Add(1)
		f.target.send(sent{restored: &v, replies: 1}, v.db, v.write)
		f.target.repaired = f.target.pushed
	}
}

// handleFailures marks the keys of what has failed as wrong.
func (f *Follower) handleFailures() error {
	for _, x := range f.target.takeFailed() {
		if x.state {
			f.saved = -1
			continue
		}
		if x.restored != nil {
			f.restoreFailed(&x)
			continue
		}
		n := 0
		for i := range x.requests {
			r := &x.requests[i]
			if r.flushes() && errors.Is(x.err, errLost) {
				// Again, and at once: the commands after it have failed, too, so their keys are fetched.
				f.target.send(sent{unit: unit{requests: []request{*r}}, replies: 1}, r.db, func(c *redis.Conn) { c.SendRaw(r.raw) })
				f.target.repaired = f.target.pushed
				f.createState()
				n++
				continue
			}
			keys, _ := f.keysOf(r)
			for _, key := range keys {
				f.repairs.add(place{r.db, string(key)}, x.end)
				n++
			}
		}
		if n > 0 || len(x.requests) == 0 {
			continue
		}
		switch r := &x.requests[0]; {
		case r.is("swapdb"), r.flushes():
			f.o.Tell("%s failed: %v", r.args[0], x.err)
			return errAnew
		default:
			f.tellOnce(r, "%s is not repeated in VegaDB: "+strings.ReplaceAll(x.err.Error(), "%", "%%"))
		}
	}
	return nil
}

// restoreFailed handles a fetched value that VegaDB has not stored.
func (f *Follower) restoreFailed(x *failure) {
	p := x.restored.place
	var refused resp.ServerError
	if errors.As(x.err, &refused) && refused.Class() == "ERR" {
		f.repairs.hopeless[p] = refused
		f.o.Tell("key %.100q is not copied: %v", p.key, refused)
		return
	}
	f.repairs.add(p, unfetched-1)
	f.pause = time.Now().Add(100 * time.Millisecond)
}
