package follow

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// A Follower replays the replication stream of a Redis server, the source, in VegaDB. It saves its
// progress in a key in VegaDB itself, so that the saved state is always consistent with the data
// stored there. For example:
//
//	vegadb:follow:old:6379      8371b4fb1155b71f4a04d3e1bc3e18c4a990aeeb 1234567 0
//	                            0 "visitors" "the value is too large"
//
// The first line holds the source's replication ID, the offset after which a new Follower should
// resume, and the database selected at that offset. The database must be saved because the stream
// mentions it only when it changes. For a cluster primary, the line also has a checksum of its
// slots. Each remaining line is an Omission, which describes data that could not be copied.
//
// The switch-over, which ends the migration and runs separately from the Follower, overwrites the
// state with "switched". The Follower updates the key with SET IFEQ, a compare-and-swap, so its
// next update fails and it stops.

// stateEvery is the minimum interval between writes of the state.
const stateEvery = 100 * time.Millisecond

// pollEvery is how often the state is rewritten even if it is unchanged. The write is conditional,
// so it detects whether a switch-over has replaced the state.
const pollEvery = 500 * time.Millisecond

// StateKey returns the VegaDB key that holds the state of the Follower for source.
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

// The state is limited to maxStateBytes, of which stateHeadBytes are reserved for its first and
// last lines.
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
		return s, fmt.Errorf("invalid follower state %.80q", text)
	}
	for _, line := range lines[1:] {
		o, err := parseOmission(line)
		if err != nil {
			return s, fmt.Errorf("invalid line %.80q in the follower state: %w", line, err)
		}
		s.omitted = append(s.omitted, o)
	}
	return s, nil
}

// canResume reports whether the state describes a complete copy of exactly these slots, from which
// a Follower can resume.
func (s *savedState) canResume(slots []SlotRange) bool {
	return s.id != noReplicationID && s.slots == slotsSum(slots)
}

// noReplicationID is stored as the replication ID to indicate that the data must be copied again.
const noReplicationID = "none"

// invalidateState marks the saved state as invalid, so that no Follower can resume from it and no
// switch-over can start until the next full copy is complete. It returns ErrSwitched if a
// switch-over has already happened.
func (f *Follower) invalidateState() error {
	f.target.drain() // an in-flight state write must not undo this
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
		// The write is conditional, so that it cannot overwrite a concurrent switch-over. A null
		// reply means that the value changed, and the loop reads it again.
		v, err = c.Do("SET", StateKey(&f.o.Source), noReplicationID+" 0 0", "IFEQ", string(v.Bulk))
		if err != nil || !v.Null {
			return err
		}
	}
}

// selectRecord records a SELECT in the source's stream.
type selectRecord struct {
	offset int64 // stream offset after the SELECT
	db     int
}

// databaseAt returns the database that is selected at the given offset. It discards older records,
// so the offset must never decrease between calls.
func (f *Follower) databaseAt(offset int64) int {
	for len(f.selects) > 1 && f.selects[1].offset <= offset {
		f.selects = f.selects[1:]
	}
	return f.selects[0].db
}

// readState loads the state saved by a previous Follower, if any, so that this one can resume from
// it.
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
	if !s.canResume(f.o.Slots) {
		return nil
	}
	f.id = s.id
	f.offset = s.offset
	f.database = s.db
	f.selects = []selectRecord{{f.offset, f.database}}
	f.target.applied.Store(f.offset)
	f.state = string(v.Bulk)
	f.resumed = true
	f.saved = f.offset
	for _, o := range s.omitted {
		if o.Database == noKey {
			f.omitOther("%s", o.Reason)
		} else {
			// Try the key again, since one of VegaDB's limits may have been raised.
			f.repairs.add(databaseKey{o.Database, o.Key}, f.offset)
		}
	}
	return nil
}

func errReplaced(source *redis.Server) error {
	return fatalError{fmt.Errorf("VegaDB has replaced %s in a switch-over: to copy the old server again, "+
		"delete the key %s",
		source.Address, StateKey(source))}
}

// Started reports whether VegaDB holds a Follower's state for any of the shards. It returns an
// error if a switch-over has already happened.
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

// saveState writes the state if a write is due and all data up to the applied offset is known to be
// correct.
func (f *Follower) saveState() error {
	if f.target.replaced.Swap(false) {
		if err := f.handleStateMismatch(); err != nil {
			return err
		}
	}
	applied := f.target.applied.Load()
	age := time.Since(f.lastSave)
	due := age >= pollEvery || (age >= stateEvery && applied != f.saved)
	if !due || f.id == "" || !f.allKeysRepaired() {
		return nil
	}
	old := f.state
	f.state = f.stateText(applied, f.databaseAt(applied))
	f.lastSave = time.Now()
	f.saved = applied
	f.target.send(sentRequest{state: true, replies: 1}, 0, func(c *redis.Conn) {
		c.Send("SET", StateKey(&f.o.Source), f.state, "IFEQ", old)
	})
	f.target.flush()
	return nil
}

// allKeysRepaired reports whether no key or library needs a repair or is waiting for one. A
// repair copies a key from the source again after one of its commands failed. Pending repairs are
// not saved, so saving a later offset would leave their keys wrong after a restart.
func (f *Follower) allKeysRepaired() bool {
	return f.repairs.idle() && !f.staleLibraries && !f.target.repairing() && !f.target.hasFailed()
}

// createState writes the state unconditionally. It is used when the key does not exist, which is
// after a full copy or a FLUSHALL.
func (f *Follower) createState() {
	f.target.send(sentRequest{replies: 1}, 0, func(c *redis.Conn) { c.Send("SET", StateKey(&f.o.Source), f.state) })
}

// switched is the value of the state after a switch-over. It is kept permanently, so that a
// Follower that is restarted by mistake cannot overwrite what VegaDB's clients have written since.
const switched = "switched"

// handleStateMismatch finds out why a conditional write of the state failed. It returns ErrSwitched
// after a switch-over, and errFullResync if the state has disappeared.
func (f *Follower) handleStateMismatch() error {
	v, err := f.o.Target.Do(f.ctx, "GET", StateKey(&f.o.Source))
	switch {
	case err != nil:
		return err
	case v.Null:
		f.o.Logf("VegaDB has lost its data, or someone has deleted the key %s", StateKey(&f.o.Source))
		return errFullResync
	case string(v.Bulk) == switched:
		return ErrSwitched
	}
	f.state = string(v.Bulk) // the reply to an earlier write was lost
	return nil
}

// finish saves the state one last time before Run returns.
func (f *Follower) finish() {
	if f.id == "" || f.target.closed {
		return
	}
	f.target.drain()
	f.lastSave = time.Time{}
	if err := f.saveState(); err != nil && !errors.Is(err, ErrSwitched) {
		f.o.Logf("%v", err)
	}
}

// resume prepares to continue from a previous Follower's saved offset. That Follower may already
// have executed some of the later commands, so all commands up to the source's current offset are
// handled by repairing their keys instead of replaying them.
func (f *Follower) resume() error {
	if !f.resumed {
		return nil
	}
	f.staleLibraries = true
	source := lazyConn{server: &f.o.Source}
	defer source.close()
	var err error
	f.uncertainUntil, err = source.offset(f.ctx)
	if err != nil {
		return err
	}
	f.o.Logf("continuing at offset %d, %d bytes behind", f.offset, f.uncertainUntil-f.offset)
	err = f.scanExpiries()
	f.resumed = err != nil
	return err
}
