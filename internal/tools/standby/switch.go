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

// Errors of Promote and Switch. Nothing was changed.
var (
	ErrNoStandby  = errors.New("the cluster is not a standby")
	ErrIncomplete = errors.New("the first copy is not complete")
)

// Promoted is the result of Promote.
type Promoted struct {
	// Complete is a time: the cluster has all writes that its source has acknowledged before it, and may have some
	// later ones. Zero: it had no source, or only a part of a first copy.
	Complete time.Time
	Position string   // in the source's change feed, after the last transaction that the cluster has; "": none
	Silent   []string // the nodes that take writes only when they are back
	// DifferingUsers is as in wire.StandbyStatus.
	DifferingUsers string
	opened         time.Time
}

// Promote lets a standby take writes, and ends its Follower. It does not ask the source. With force, it also
// promotes a part of a first copy. After an error it can be called again.
func Promote(ctx context.Context, db *client.Client, force bool) (p Promoted, err error) {
	t := &target{db: db}
	role, err := admin(ctx, db, wire.AdminRequest{})
	if err == nil {
		err = t.load(ctx)
	}
	switch {
	case err != nil:
		return p, err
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
	opened, err := admin(ctx, db, wire.AdminRequest{Value: off})
	if err != nil {
		return p, err
	}
	p.Silent = opened.Silent
	p.opened = time.Now()
	if err := t.load(ctx); err != nil { // the Follower can no longer change it
		return p, err
	}
	p.Position = t.state.Position
	if p.Position != "" && role.Standby != nil { // an idle source changes only the report
		t.state.CompleteMs = max(t.state.CompleteMs, role.Standby.CompleteMs)
	}
	p.Complete = timeOf(t.state.CompleteMs)
	_, err = do(ctx, db, false, "DEL", Key)
	return p, err
}

// Switch exchanges the roles of a source and its standby without the loss of a write, while a Follower runs. The
// source becomes a standby without a Follower. paused is the time in which neither cluster took writes. If that
// would exceed limit, the source takes writes again. So it does after any error that does not say otherwise.
func Switch(ctx context.Context, source, standby *client.Client, limit time.Duration) (paused time.Duration, err error) {
	history := changelog.OpenHistory(source, changelog.HistoryOptions{})
	s := switcher{source: source, history: history, target: &target{db: standby}}
	if _, err := adminAll(ctx, source, ""); err != nil {
		return 0, fmt.Errorf("the source: %w", err)
	}
	if role, err := adminAll(ctx, standby, ""); err != nil || role.Standby == nil {
		return 0, cmp.Or(err, ErrNoStandby)
	}
	if err := within(ctx, limit, s.catchUp); err != nil { // so that little is left for the pause
		return 0, err
	}
	began := time.Now()
	err = within(ctx, limit, func(ctx context.Context) error {
		if _, err := adminAll(ctx, source, on); err != nil {
			return fmt.Errorf("stop the writes of the source: %w", err)
		}
		if err := copyVersionOffset(ctx, source, standby); err != nil {
			return err
		}
		return s.catchUp(ctx)
	})
	ctx = context.WithoutCancel(ctx) // Ctrl-C must not leave both without writes
	if err != nil {
		return 0, errors.Join(err, s.reopen(ctx))
	}
	p, err := Promote(ctx, standby, false)
	if err != nil {
		return 0, fmt.Errorf("the source refuses writes now, and the standby has them all: "+
			"end the switch with vega-client promote: %w", err)
	}
	// In case the old source is promoted again without a new copy. Otherwise that copy repeats this.
	_ = within(ctx, limit, func(ctx context.Context) error { return copyVersionOffset(ctx, standby, source) })
	return p.opened.Sub(began), nil
}

func within(ctx context.Context, limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return f(ctx)
}

// switcher is the state of one call of Switch.
type switcher struct {
	source  *client.Client
	history changelog.History // of source
	target  *target
}

var errBehind = errors.New("the standby has not caught up in time: does vega-client follow run, and what does it print?")

// catchUp waits until the standby has all writes and libraries that the source has now.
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

// reached compares the standby with *ends, which it fetches first if they are nil.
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
	position, err := s.history.ParsePosition(t.state.Position) // the next call refuses another cluster
	if err == nil && *ends == nil {
		*ends, err = s.history.EndsAfter(ctx, position) // on another timeline, a higher index means nothing
	}
	if err != nil || !changelog.NewMerger(position).Reached(*ends) {
		return false, err
	}
	dump, err := missingLibraries(ctx, s.source, t.db)
	return dump == nil && err == nil, err
}

// reopen lets the source take writes again, unless somebody else has promoted the standby meanwhile.
func (s *switcher) reopen(ctx context.Context) error {
	var role wire.AdminStandbyReply
	err := within(ctx, time.Second, func(ctx context.Context) (err error) {
		role, err = admin(ctx, s.target.db, wire.AdminRequest{})
		return err
	})
	if err == nil && role.Standby == nil {
		return errors.New("the standby was promoted meanwhile, so the source goes on refusing writes")
	}
	if _, err := admin(ctx, s.source, wire.AdminRequest{Value: off}); err != nil {
		return fmt.Errorf("the source may refuse writes now: run vega-client promote there: %w", err)
	}
	return nil
}
