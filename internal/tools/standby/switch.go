package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Promote and Switch return these errors without having changed anything.
var (
	ErrNoStandby  = errors.New("the cluster is not a standby")
	ErrIncomplete = errors.New("the first copy is not complete")
)

// Promoted is the result of Promote.
type Promoted struct {
	// Complete is the time up to which the cluster is complete. It contains every write that its
	// source acknowledged before then, and possibly some later ones. Complete is zero if the
	// cluster had no source or its first copy was unfinished.
	Complete time.Time
	// Position is the position in the source's change feed after the last applied transaction, or
	// "" if there is none.
	Position string
	// Silent lists the nodes that did not respond. They will accept writes once they are back.
	Silent []string
	// DifferingUsers lists the users that differ from the source's; see wire.StandbyStatus.
	DifferingUsers string
	// writableAt is when the cluster began to accept writes.
	writableAt time.Time
}

// Promote makes a standby accept writes, which also stops its Follower. It does not contact the
// source. If force is true, it promotes the standby even if the first copy is unfinished. It is
// safe to call Promote again after an error.
func Promote(ctx context.Context, db *client.Client, force bool) (p Promoted, err error) {
	t := &target{db: db}
	role, err := admin(ctx, db, wire.AdminRequest{})
	if err == nil {
		err = t.load(ctx)
	}
	switch {
	case err != nil:
		return p, err
	// A cluster that has left standby mode but still has a state is in the middle of an interrupted
	// promotion, which this call finishes.
	case role.Standby == nil && t.state == state{}:
		return p, ErrNoStandby
	case t.state != state{} && t.state.Position == "" && !force:
		return p, ErrIncomplete
	case role.Standby != nil:
		p.DifferingUsers = role.Standby.DifferingUsers
		if err := t.raiseVersions(ctx); err != nil {
			return p, err
		}
	}
	reply, err := admin(ctx, db, wire.AdminRequest{Value: off})
	if err != nil {
		return p, err
	}
	p.Silent = reply.Silent
	p.writableAt = time.Now()
	if err := t.load(ctx); err != nil { // the state is now final
		return p, err
	}
	p.Position = t.state.Position
	// If the source was idle, the Follower's last progress report is newer than the stored state.
	if p.Position != "" && role.Standby != nil {
		t.state.CompleteMs = max(t.state.CompleteMs, role.Standby.CompleteMs)
	}
	p.Complete = timeOf(t.state.CompleteMs)
	_, err = do(ctx, db, false, "DEL", Key)
	return p, err
}

// Switch swaps the roles of a source and its standby without losing any write. It stops writes on
// the source, waits for the standby to catch up, and then promotes the standby. A Follower must be
// running. Afterward, the old source is a standby that has no Follower.
//
// paused is the time during which neither cluster accepted writes. If the pause would exceed limit,
// Switch gives up and the source accepts writes again. The same is true after any other error,
// unless its message says otherwise.
func Switch(ctx context.Context, source, standby *client.Client, limit time.Duration) (paused time.Duration, err error) {
	history := changelog.OpenHistory(source, changelog.HistoryOptions{})
	s := switcher{source: source, history: history, target: &target{db: standby}}
	// The empty value changes nothing. These two requests check that every node of both clusters
	// responds.
	if _, err := adminAll(ctx, source, ""); err != nil {
		return 0, fmt.Errorf("the source: %w", err)
	}
	if role, err := adminAll(ctx, standby, ""); err != nil || role.Standby == nil {
		return 0, cmp.Or(err, ErrNoStandby)
	}
	// Catch up once before stopping writes, to keep the pause short.
	if err := withTimeout(ctx, limit, s.catchUp); err != nil {
		return 0, err
	}
	began := time.Now()
	err = withTimeout(ctx, limit, func(ctx context.Context) error {
		if _, err := adminAll(ctx, source, on); err != nil {
			return fmt.Errorf("stop writes on the source: %w", err)
		}
		if err := copyVersionOffset(ctx, source, standby); err != nil {
			return err
		}
		return s.catchUp(ctx)
	})
	ctx = context.WithoutCancel(ctx) // Ctrl-C must not leave both clusters read-only
	if err != nil {
		return 0, errors.Join(err, s.resumeSource(ctx))
	}
	p, err := Promote(ctx, standby, false)
	if err != nil {
		return 0, fmt.Errorf("the source now rejects writes, and the standby has caught up: complete the "+
			"switch with vega-client promote: %w", err)
	}
	// Copy the new offset back in case the old source is later promoted without a new copy. Errors
	// can be ignored because a new copy would also transfer the offset.
	_ = withTimeout(ctx, limit, func(ctx context.Context) error { return copyVersionOffset(ctx, standby, source) })
	return p.writableAt.Sub(began), nil
}

func withTimeout(ctx context.Context, limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return f(ctx)
}

// switcher holds the state of one call to Switch.
type switcher struct {
	source  *client.Client
	history changelog.History // the source's change log
	target  *target
}

var errBehind = errors.New("the standby has not caught up in time: check that vega-client follow is " +
	"running, and look at its output")

// catchUp waits until the standby has all the writes and libraries that the source has now.
func (s *switcher) catchUp(ctx context.Context) error {
	var ends changelog.Position
	for {
		done, err := s.reached(ctx, &ends)
		if done || (err != nil && ctx.Err() == nil) {
			return err
		}
		if !timeutil.Sleep(ctx, 2*time.Millisecond) {
			return errBehind
		}
	}
}

// reached reports whether the standby has reached the position *ends and has the source's
// libraries. If *ends is nil, it first sets it to the current end of the source's change log.
func (s *switcher) reached(ctx context.Context, ends *changelog.Position) (bool, error) {
	t := s.target
	switch err := t.load(ctx); {
	case err != nil:
		return false, err
	case t.state == state{}:
		return false, ErrNoStandby
	case t.state.Position == "":
		return false, ErrIncomplete
	}
	position, err := s.history.ParsePosition(t.state.Position) // EndsAfter checks the cluster
	if err == nil && *ends == nil {
		// EndsAfter also checks the timeline, since indexes from different timelines cannot be
		// compared.
		*ends, err = s.history.EndsAfter(ctx, position)
	}
	if err != nil || !changelog.NewMerger(position).Reached(*ends) {
		return false, err
	}
	dump, err := missingLibraries(ctx, s.source, t.db)
	return dump == nil && err == nil, err
}

// resumeSource makes the source accept writes again, unless someone else has promoted the standby
// in the meantime.
func (s *switcher) resumeSource(ctx context.Context) error {
	var role wire.AdminStandbyReply
	err := withTimeout(ctx, time.Second, func(ctx context.Context) (err error) {
		role, err = admin(ctx, s.target.db, wire.AdminRequest{})
		return err
	})
	if err == nil && role.Standby == nil {
		return errors.New("the standby was promoted during the switch, so the source continues to reject writes")
	}
	if _, err := admin(ctx, s.source, wire.AdminRequest{Value: off}); err != nil {
		return fmt.Errorf("the source may still be rejecting writes: run vega-client promote on it: %w", err)
	}
	return nil
}
