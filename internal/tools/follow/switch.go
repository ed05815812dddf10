package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// SwitchOptions configures Switch.
type SwitchOptions struct {
	// Pause is the maximum time for which writes on the source servers are paused.
	Pause time.Duration
	// Force completes the switch-over even if data is missing or different, or a source server
	// cannot be fenced.
	Force bool
	// Sample limits the number of keys that are compared, as in Compare. Zero means all keys.
	Sample int
	// Progress, if not nil, is called with the number of keys compared so far.
	Progress func(keys int64)
}

// Switched is the result of Switch.
type Switched struct {
	Paused  time.Duration // how long writes were paused
	Missing []Omission    // also set when Switch returns ErrMissing
	Fences  []*Fence      // one per shard
	// Different describes the other keys and the function libraries that differ. It is also set
	// when Switch returns ErrMissing or ErrDifferent.
	Different []string
	Keys      int64 // number of keys compared
	Libraries int   // number of function libraries compared
}

var (
	// ErrMissing is returned if the switch-over was aborted because VegaDB is missing data.
	// Switched.Missing lists what is missing.
	ErrMissing = errors.New("VegaDB does not have all of the data")
	// ErrDifferent is returned if the switch-over was aborted because the two sides differ.
	ErrDifferent = errors.New("VegaDB's data differs from the old server's")
	// ErrNoFence is returned if the switch-over was aborted because a source server would have kept
	// accepting writes.
	ErrNoFence = errors.New("the old server cannot be configured to reject writes")
)

// switchOver holds the state of one call to Switch.
type switchOver struct {
	SwitchOptions
	Switched
	shards     []Shard
	target     redis.Server
	vega       *redis.Conn
	comparison comparison
	uncompared string // see comparisonFailed
	// deadline is the time by which VegaDB must catch up, shortly before the pause ends.
	deadline time.Time
}

// Switch completes a migration from the source Redis servers to VegaDB. It compares the two sides,
// pauses writes on the source primaries, and waits until VegaDB has applied every write. It then
// fences the primaries, which means configuring them to reject all further writes (see Fence), and
// stops the Followers of all shards.
//
// If Switch fails, the primaries accept writes again as before, unless the error says otherwise.
func Switch(ctx context.Context, shards []Shard, target redis.Server, o SwitchOptions) (Switched, error) {
	ctx, closeConnections := context.WithCancel(ctx)
	defer closeConnections()
	s := &switchOver{SwitchOptions: o, shards: shards, target: target}
	s.comparison.progress = o.Progress
	var err error
	s.vega, err = target.Dial(ctx)
	if err != nil {
		return s.Switched, err
	}
	defer s.vega.Close()
	for i := range shards {
		if _, err := s.state(i); err != nil {
			return s.Switched, err
		}
	}
	if err := s.findSuspects(ctx); err != nil {
		if err := s.comparisonFailed(ctx, err); err != nil {
			return s.Switched, err
		}
	}
	if err := s.resetIdleTimes(); err != nil && (!o.Force || ctx.Err() != nil) {
		return s.Switched, fmt.Errorf("nothing was changed, because VegaDB's idle times could not be reset: %w", err)
	}
	for i := range shards {
		// Ignore cancellation on these connections, because Ctrl-C must not leave a server paused
		// or fenced.
		fence, err := findPrimary(context.WithoutCancel(ctx), shards[i].Server)
		if err != nil {
			return s.Switched, err
		}
		defer fence.conn.Close()
		s.Fences = append(s.Fences, fence)
	}
	began := time.Now()
	s.deadline = began.Add(o.Pause * 9 / 10)
	err = s.run(ctx)
	for _, fence := range s.Fences {
		_, _ = fence.conn.Do("CLIENT", "UNPAUSE") // best effort; the pause also times out
	}
	s.Paused = time.Since(began)
	return s.Switched, err
}

// resetIdleTimes touches every key in VegaDB. Reads are not replicated, so a frequently read key
// would otherwise appear idle since its last write, and some applications delete keys based on
// OBJECT IDLETIME. This step is too slow to run during the pause.
func (s *switchOver) resetIdleTimes() (err error) {
	touch := func(keys []string) (err error) {
		if len(keys) > 0 {
			_, err = s.vega.Do(append([]string{"TOUCH"}, keys...)...)
		}
		return err
	}
	// Visit the high databases only if they have keys.
	info, _ := s.vega.Do("INFO", "keyspace") // optional
	numbers := slices.Collect(maps.Keys(parseKeyspace(info.Bulk)))
	for db := range database.Low {
		numbers = append(numbers, db)
	}
	for _, db := range database.SetOf(numbers...).Numbers() {
		if err != nil {
			break
		}
		_, err = s.vega.Do("SELECT", strconv.Itoa(db))
		if err == nil {
			err = s.vega.Scan(touch)
		} else if _, rejected := errors.AsType[resp.ServerError](err); rejected && db > 0 {
			// If the database cannot be selected, the Follower cannot have copied keys into it
			// either.
			err = nil
		}
	}
	_, selectErr := s.vega.Do("SELECT", "0")
	return cmp.Or(err, selectErr)
}

// run performs the switch-over, and lifts the fences again if a reversible step fails. Its last
// step overwrites each Follower's saved state, which makes that Follower stop.
func (s *switchOver) run(ctx context.Context) error {
	if err := s.prepare(ctx); err != nil {
		for _, fence := range s.Fences {
			err = errors.Join(err, fence.lift())
		}
		return err
	}
	for i := range s.shards {
		if _, err := s.vega.Do("SET", StateKey(&s.shards[i].Server), switched); err != nil {
			return fmt.Errorf("the old server now rejects writes, but follow may still be running: stop it "+
				"before you use VegaDB: %w", err)
		}
	}
	return nil
}

// prepare performs the reversible steps of the switch-over: it pauses writes, waits for VegaDB to
// catch up, and raises the fences.
func (s *switchOver) prepare(ctx context.Context) error {
	for _, fence := range s.Fences {
		_, err := fence.conn.Do("CLIENT", "PAUSE", strconv.FormatInt(s.Pause.Milliseconds(), 10), "WRITE")
		if err != nil {
			return fmt.Errorf("pause writes on %s: %w", fence.Address, err)
		}
	}
	if err := s.check(ctx); err != nil {
		return err
	}
	for _, fence := range s.Fences {
		fence.Err = fence.raise()
		if fence.Err != nil && !s.Force {
			return fmt.Errorf("%w: %s: %w", ErrNoFence, fence.Address, fence.Err)
		}
	}
	// The pause may have expired before the fences were in place and let more writes through, so
	// check again.
	if time.Now().After(s.deadline) {
		s.deadline = time.Now().Add(s.Pause)
		return s.check(ctx)
	}
	return nil
}

// check waits until VegaDB has applied all writes, and then sets Missing and Different.
func (s *switchOver) check(ctx context.Context) error {
	s.Missing = nil
	for i, fence := range s.Fences {
		omitted, err := s.awaitCatchUp(i)
		if err != nil {
			return err
		}
		s.Missing = append(s.Missing, omitted...)
		if fence.writable != "" {
			s.Missing = append(s.Missing,
				omissionf("the replica %s accepts writes of its own, which it does not replicate", fence.writable))
		}
	}
	if err := checkSlotsStable(ctx, s.shards); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if len(s.Missing) == 0 {
		if err := s.countKeys(); err != nil {
			return fmt.Errorf("count the keys: %w", err)
		}
	}
	if err := s.findDifferences(ctx); err != nil {
		if err := s.comparisonFailed(ctx, err); err != nil {
			return err
		}
	}
	if s.uncompared != "" {
		s.Different = slices.Insert(s.Different, 0, s.uncompared)
	}
	switch {
	case s.Force:
	case len(s.Missing) > 0:
		return ErrMissing
	case len(s.Different) > 0:
		return ErrDifferent
	}
	return nil
}

// state returns the saved state of a shard's Follower. It returns an error unless the Follower has
// completed its full copy.
func (s *switchOver) state(shard int) (state savedState, err error) {
	server := &s.shards[shard].Server
	v, err := s.vega.Do("GET", StateKey(server))
	switch {
	case err != nil:
		return state, err
	case v.Null:
		return state, fmt.Errorf("VegaDB is not following %s: start vega-client follow with the same "+
			"address, and wait until it has copied everything", server.Address)
	case string(v.Bulk) == switched:
		return state, fmt.Errorf("VegaDB has already replaced %s", server.Address)
	}
	state, err = parseState(string(v.Bulk))
	if err == nil && !state.canResume(s.shards[shard].Slots) {
		err = fmt.Errorf("%s must be copied again, so nothing was changed: wait until vega-client follow "+
			"has finished copying it", server.Address)
	}
	return state, err
}

// awaitCatchUp waits until VegaDB has reached the current offset of a shard's primary, and returns
// the Follower's omissions.
func (s *switchOver) awaitCatchUp(shard int) ([]Omission, error) {
	primary := s.Fences[shard]
	info, err := primary.conn.Do("INFO", "replication")
	if err != nil {
		return nil, err
	}
	if infoField(info.Bulk, "role") != "master" {
		return nil, fmt.Errorf("%s is no longer a primary, so nothing was changed: try again", primary.Address)
	}
	offset, err := offsetIn(info.Bulk)
	if err != nil {
		return nil, err
	}
	for {
		state, err := s.state(shard)
		switch {
		case err != nil:
			return nil, err
		case state.id == infoField(info.Bulk, "master_replid") && state.offset >= offset:
			return state.omitted, nil
		case time.Now().After(s.deadline):
			return nil, fmt.Errorf(
				"VegaDB is still %d bytes behind %s, so nothing was changed: check that vega-client follow "+
					"is running and look at its output, then try again, with a longer --pause if necessary",
				offset-state.offset, primary.Address)
		}
		time.Sleep(5 * time.Millisecond)
	}
}
