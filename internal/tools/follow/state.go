package follow

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// The state of a Follower is a key of VegaDB, so it is always as old as the data there:
//
//	vegadb:follow:old:6379      8371b4fb1155b71f4a04d3e1bc3e18c4a990aeeb 1234567 0
//	                            0 "visitors" "the value is too large"
//
// A new Follower continues after that offset, in database 0: the old server only names the database
// when it changes. For a primary of a cluster, a checksum of its slots follows. Each further line is
// an Omission. A switch-over replaces the state, which ends the Follower.

// stateEvery is the shortest time between two writes of the state.
const stateEvery = 100 * time.Millisecond

// lookEvery is how often the state is written without a change, to see whether a switch-over has replaced it.
const lookEvery = 500 * time.Millisecond

// StateKey returns the key in VegaDB with the state of the Follower of a server.
func StateKey(source *redis.Server) string { return statePrefix + source.Address }

const statePrefix = "vegadb:follow:"

// savedState is the decoded value of the state.
type savedState struct {
	id      string
	offset  int64
	db      int
	slots   string // see slotsSum
	omitted []Omission
}

// The state has at most maxStateBytes, of which stateHeadBytes are kept for its first and last line.
const (
	maxStateBytes  = 16 << 10
	stateHeadBytes = 200
)

func (f *Follower) stateText(offset int64, db int) string {
	head := strings.TrimSpace(fmt.Sprintf("%s %d %d %s", f.id, offset, db, slotsSum(f.o.Slots)))
	return head + f.omitted.lines(min(f.target.maxValue, maxStateBytes)-stateHeadBytes)
}

func parseState(text string) (s savedState, err error) {
	lines := strings.Split(text, "\n")
	if n, _ := fmt.Sscanf(lines[0], "%s %d %d %s", &s.id, &s.offset, &s.db, &s.slots); n < 3 {
		return s, fmt.Errorf("the state is %.80q", text)
	}
	for _, line := range lines[1:] {
		o, err := parseOmission(line)
		if err != nil {
			return s, fmt.Errorf("the state has the line %.80q: %w", line, err)
		}
		s.omitted = append(s.omitted, o)
	}
	return s, nil
}

// continues reports whether the state belongs to a complete copy of these slots.
func (s *savedState) continues(slots []SlotRange) bool {
	return s.id != noReplicationID && s.slots == slotsSum(slots)
}

// noReplicationID is the id in a state whose data must be copied again.
const noReplicationID = "none"

// invalidateState prevents that a Follower continues, or a switch-over begins, before the next
// copy is complete. It returns ErrSwitched if it is too late for that.
func (f *Follower) invalidateState() error {
	f.target.drain() // an earlier state must not arrive later
	c, err := f.o.Target.Dial(f.ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		v, err := c.Do("GET", StateKey(&f.o.Source))
		if err != nil || v.Null {
			return err
		}
		if string(v.Bulk) == switched {
			return ErrSwitched
		}
		v, err = c.Do("SET", StateKey(&f.o.Source), noReplicationID+" 0 0", "IFEQ", string(v.Bulk))
		if err != nil || !v.Null {
			return err
		}
	}
}

// selected is a change of the database in the old server's stream.
type selected struct {
	offset int64 // after it
	db     int
}

// databaseAt returns the database at an offset. The offset never goes back.
func (f *Follower) databaseAt(offset int64) int {
	for len(f.selects) > 1 && f.selects[1].offset <= offset {
		f.selects = f.selects[1:]
	}
	return f.selects[0].db
}

// readState continues where an earlier Follower has ended.
func (f *Follower) readState() error {
	v, err := f.o.Target.Do(f.ctx, "GET", StateKey(&f.o.Source))
	if err != nil || v.Null {
		return err
	}
	if string(v.Bulk) == switched {
		return errReplaced(&f.o.Source)
	}
	s, err := parseState(string(v.Bulk))
	if err != nil {
		return err
	}
	f.owned = true
	if !s.continues(f.o.Slots) {
		return nil
	}
	f.id = s.id
	f.offset = s.offset
	f.database = s.db
	f.selects = []selected{{f.offset, f.database}}
	f.target.applied.Store(f.offset)
	f.state = string(v.Bulk)
	f.resumed = true
	f.saved = f.offset
	for _, o := range s.omitted {
		if o.Database == noKey {
			f.omitOther("%s", o.Reason)
		} else { // a limit of VegaDB may have been raised
			f.repairs.add(databaseKey{o.Database, o.Key}, f.offset)
		}
	}
	return nil
}

func errReplaced(source *redis.Server) error {
	return fatalError{fmt.Errorf("VegaDB has replaced %s in a switch-over: to copy the old server once "+
		"more, delete the key %s",
		source.Address, StateKey(source))}
}

// Started reports whether VegaDB has the state of a Follower of one of the shards. It returns an
// error after a switch-over.
func Started(ctx context.Context, shards []Shard, target redis.Server) (started bool, err error) {
	c, err := target.Dial(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	for i := range shards {
		v, err := c.Do("GET", StateKey(&shards[i].Server))
		if err != nil {
			return false, err
		}
		if string(v.Bulk) == switched {
			return true, errReplaced(&shards[i].Server)
		}
		started = started || !v.Null
	}
	return started, nil
}

// saveState writes the state if everything up to its offset is right.
func (f *Follower) saveState() error {
	if f.target.replaced.Swap(false) {
		if err := f.whyReplaced(); err != nil {
			return err
		}
	}
	applied := f.target.applied.Load()
	age := time.Since(f.lastSave)
	due := age >= lookEvery || (age >= stateEvery && applied != f.saved)
	if !due || f.id == "" || !f.hasNoWrongKeys() {
		return nil
	}
	old := f.state
	f.state = f.stateText(applied, f.databaseAt(applied))
	f.lastSave = time.Now()
	f.saved = applied
	f.target.send(sent{state: true, replies: 1}, 0, func(c *redis.Conn) {
		c.Send("SET", StateKey(&f.o.Source), f.state, "IFEQ", old)
	})
	f.target.flush()
	return nil
}

// hasNoWrongKeys reports whether no key needs a repair, or waits for the reply to one.
func (f *Follower) hasNoWrongKeys() bool {
	return f.repairs.idle() && !f.target.repairing() && !f.target.hasFailed()
}

// createState writes the state where there is none: after the first copy, and after a FLUSHALL.
func (f *Follower) createState() {
	f.target.send(sent{replies: 1}, 0, func(c *redis.Conn) { c.Send("SET", StateKey(&f.o.Source), f.state) })
}

// switched is the state after a switch-over. It stays, so that a Follower which is started again by
// mistake does not replace what VegaDB's clients have written since.
const switched = "switched"

// whyReplaced is called when VegaDB did not have the expected state.
func (f *Follower) whyReplaced() error {
	v, err := f.o.Target.Do(f.ctx, "GET", StateKey(&f.o.Source))
	switch {
	case err != nil:
		return err
	case v.Null:
		f.o.Tell("VegaDB has lost its data, or somebody has deleted the key %s", StateKey(&f.o.Source))
		return errFullResync
	case string(v.Bulk) == switched:
		return ErrSwitched
	}
	f.state = string(v.Bulk) // the reply to an earlier write was lost
	return nil
}

// finish saves the state before the Follower ends.
func (f *Follower) finish() {
	if f.id == "" {
		return
	}
	f.target.drain()
	f.lastSave = time.Time{}
	if err := f.saveState(); err != nil && !errors.Is(err, ErrSwitched) {
		f.o.Tell("%v", err)
	}
}

// resume prepares for the commands after the offset of an earlier Follower, which may have written
// some of them already. Their keys are fetched instead.
func (f *Follower) resume() error {
	if !f.resumed {
		return nil
	}
	f.resumed = false
	source := lazyConn{server: &f.o.Source}
	defer source.close()
	var err error
	f.gap, err = source.offset(f.ctx)
	if err != nil {
		return err
	}
	f.o.Tell("continuing at offset %d, %d bytes behind", f.offset, f.gap-f.offset)
	return f.scanExpiries()
}
