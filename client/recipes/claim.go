package recipes

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/backoff"
)

// A claim is one caller's effort to obtain one of a set of permits. A lock is a single permit. Its
// methods must not be called concurrently.
type claim struct {
	db      *client.Client
	prefix  string   // prefix of the queue's keys
	permits []string // keys of the permits
	id      string   // identifies the caller in the queue
	holder  string   // identifies the caller in a permit's value
	owner   string
	ttl     time.Duration
	ticket  int64  // place in the queue, or 0 before the caller has waited
	rank    int64  // number of waiters that were ahead at the last check
	key     string // the permit that the caller holds or may hold, if known
	// unqueued is set if the user is not allowed to use the queue, and has to poll.
	unqueued bool
}

func newClaim(db *client.Client, prefix string, permits []string, o Options) *claim {
	return &claim{
		db: db, prefix: prefix, permits: permits,
		id: rand.Text(), holder: rand.Text(), owner: o.Owner, ttl: o.ttl(),
	}
}

// keyPrefix returns the prefix of the additional keys that a recipe of the given kind needs. It
// starts with name, so that it matches the same ACL patterns. Its hash tag puts the keys in the
// same partition as name, and has no effect if name already has a tag.
func keyPrefix(name, kind string) string { return name + ":{" + name + "}:" + kind + ":" }

// value returns the value of a permit that the caller holds. The plus sign tells waiters that the
// holder will wake them.
func (c *claim) value() string {
	if c.unqueued {
		return c.holder + " " + c.owner
	}
	return "+" + c.holder + " " + c.owner
}

const (
	// requestTimeout limits an attempt to take or release a permit, whatever Options.Timeout is.
	requestTimeout = 10 * time.Second
	// abandonTimeout is how long a call that has failed or was canceled tries to clean up.
	abandonTimeout = time.Second
)

// retryBackoff bounds the delay after a failed attempt. It must not be modified.
var retryBackoff = backoff.Bounds{First: 20 * time.Millisecond, Last: time.Second}

// isTemporary reports whether the same request may succeed later without a change to the program
// or its permissions.
func isTemporary(err error) bool {
	if isClientDead(err) { // an interrupted write also has an unknown outcome
		return false
	}
	for _, temporary := range []error{
		client.ErrUnavailable, client.ErrTimeout, client.ErrUnknownOutcome, client.ErrBusy,
		client.ErrNoReplicas, client.ErrNoSpace, client.ErrMemoryLimit, client.ErrInternal,
	} {
		if errors.Is(err, temporary) {
			return true
		}
	}
	return false
}

// isClientDead reports whether err means that the client will never send another request.
func isClientDead(err error) bool {
	return errors.Is(err, client.ErrClosed) || errors.Is(err, client.ErrClusterReplaced)
}

// An action tells queueScript what the caller wants.
type action string

const (
	takeOrWait action = "wait"  // take a permit, or else join the queue or stay in it
	takeOnly   action = "try"   // take a permit if no waiter is entitled to it
	leave      action = "leave" // give up the permit or the place in the queue
)

//go:embed queue.lua
var queueScript string

// checkInterval returns the usual time between a waiter's checks. Its lease lasts for two
// intervals, and the next waiter notices its end within a third.
func (c *claim) checkInterval() time.Duration {
	return (min(max(c.ttl, time.Second), 10*time.Second) / 3).Truncate(time.Millisecond)
}

// runScript runs queueScript. It reports whether the caller now holds the permit c.key, and
// otherwise how long a waiter may sleep before its next check.
func (c *claim) runScript(ctx context.Context, a action) (taken bool, delay time.Duration, err error) {
	args := []any{queueScript, 1 + len(c.permits), c.prefix + "queue"}
	for _, key := range c.permits {
		args = append(args, key)
	}
	interval := c.checkInterval()
	args = append(args, a, c.prefix, c.id, c.value(), c.ttl.Milliseconds(), interval.Milliseconds(), c.ticket)
	reply, err := integers(eval(ctx, c.db, args...))
	if err != nil {
		return false, 0, err
	}
	if permit := reply[0]; permit > 0 {
		c.key = c.permits[permit-1]
		return true, 0, nil
	}
	c.ticket = reply[1]
	c.rank = reply[3]
	return false, time.Duration(reply[2]) * time.Millisecond, nil
}

// integers converts the reply of queueScript.
func integers(reply any, err error) (numbers [4]int64, _ error) {
	elements, _ := reply.([]any)
	if err == nil && len(elements) != len(numbers) {
		err = fmt.Errorf("recipes: the queue script returned %v: %w", reply, client.ErrProtocol)
	}
	if err != nil {
		return numbers, err
	}
	for i, element := range elements {
		numbers[i], _ = element.(int64)
	}
	return numbers, nil
}

// take tries once to take a permit, without the queue if necessary. Its results are the same as
// runScript's.
func (c *claim) take(ctx context.Context, a action) (taken bool, delay time.Duration, err error) {
	if !c.unqueued {
		taken, delay, err = c.runScript(ctx, a)
		if !errors.Is(err, client.ErrPermission) {
			return taken, delay, err
		}
		c.unqueued = true
	}
	if err := c.deletePermit(ctx); err != nil { // an attempt that failed may have taken one
		return false, 0, err
	}
	for _, key := range c.permits {
		c.key = key
		_, err := c.db.Put(ctx, key, []byte(c.value()), client.IfAbsent(), client.WithTTL(c.ttl))
		if !errors.Is(err, client.ErrAlreadyExists) {
			return err == nil, 0, err
		}
	}
	c.key = ""
	return false, 0, nil
}

// attempt tries once to obtain a Lock. If no permit is available, it returns nil and the time until
// a waiter's next check.
func (c *claim) attempt(ctx context.Context, a action) (*Lock, time.Duration, error) {
	attemptCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	began := time.Now()
	taken, delay, err := c.take(attemptCtx, a)
	if !taken {
		return nil, delay, err
	}
	// Every write to a key has a higher version than the one before, so any version of this
	// holder's entry can serve as its fencing token.
	token, err := c.readVersion(attemptCtx)
	switch {
	case errors.Is(err, ErrLost), err == nil && time.Since(began) > c.ttl/2:
		c.release(ctx, abandonTimeout) // a caller that is always too slow must not block the others
		// The network may deliver that release much later, when it must not match the next permit.
		c.holder = rand.Text()
		return nil, 0, fmt.Errorf("recipes: acquiring %q used up too much of its TTL of %v: %w",
			c.key, c.ttl, client.ErrTimeout)
	case err != nil:
		return nil, 0, err
	}
	return newLock(ctx, c, token, began), 0, nil
}

// acquire waits in the queue until it has obtained a Lock, ctx is done or an error is permanent.
func (c *claim) acquire(ctx context.Context) (*Lock, error) {
	waitCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var pause backoff.Pause
	var woken chan error // receives the result of the pop that is in progress, if there is one
	for {
		l, delay, err := c.attempt(ctx, takeOrWait)
		switch {
		case l != nil:
			return l, nil
		case err != nil && !isTemporary(err):
			return nil, c.abandon(ctx, err)
		case err != nil || c.unqueued:
			pause.Sleep(ctx, retryBackoff)
		default:
			if woken == nil {
				woken = c.awaitWakeUp(waitCtx)
			}
			popEnded, popErr := c.awaitTurn(ctx, woken, delay)
			if popEnded {
				woken = nil
			}
			if popErr != nil { // the next attempt shows whether the error matters
				pause.Sleep(ctx, retryBackoff)
			}
		}
		if ctx.Err() != nil {
			return nil, c.abandon(ctx, err)
		}
	}
}

const (
	// frontWaiters is the number of waiters that run queueScript for every check. A cluster commits
	// the scripts of one queue one after another, so thousands of them would delay each handover.
	frontWaiters = 32
	// maxPlainChecks is the number of checks that the other waiters make between two scripts. They
	// still need the script occasionally, because it removes crashed waiters behind them.
	maxPlainChecks = 30
)

// awaitTurn waits until the caller should run queueScript again, or ctx is done. delay is the time
// between checks. If it has received the result of the pop from woken, it returns that result.
func (c *claim) awaitTurn(ctx context.Context, woken <-chan error, delay time.Duration) (popEnded bool, popErr error) {
	for checks := 0; ; checks++ {
		select {
		case err := <-woken:
			return true, err
		case <-time.After(delay):
		case <-ctx.Done():
			return false, nil
		}
		isPolling := delay < c.checkInterval() // a permit is about to expire
		if isPolling || checks == maxPlainChecks || !c.staysFarBack(ctx, 2*delay) {
			return false, nil
		}
	}
}

// staysFarBack reports whether the caller is still behind the front of the queue, and has renewed
// its lease without a script.
func (c *claim) staysFarBack(ctx context.Context, lease time.Duration) bool {
	if c.rank < frontWaiters {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := c.db.Expire(ctx, c.prefix+"waiter:"+c.id, lease); err != nil {
		return false
	}
	rank, err := c.db.SortedSet(c.prefix+"queue").Rank(ctx, c.id)
	return err == nil && rank >= frontWaiters
}

// abandon cleans up after a call that ends without a Lock, and returns the call's error. err is the
// error of the last attempt, if any.
func (c *claim) abandon(ctx context.Context, err error) error {
	c.release(ctx, abandonTimeout)
	if err == nil {
		return ctx.Err()
	}
	return errors.Join(ctx.Err(), err)
}

// awaitWakeUp starts a goroutine that waits for queueScript to wake the caller, or until ctx is
// done. It uses a list rather than a watch, because a server has to retain a watch after its
// client has left.
func (c *claim) awaitWakeUp(ctx context.Context) chan error {
	woken := make(chan error, 1)
	list := c.db.List(c.prefix + "wake:" + c.id)
	go func() {
		_, err := list.PopLeft(ctx, client.WithWait())
		woken <- err
	}()
	return woken
}

// readVersion returns the current version of the permit c.key, or ErrLost if the caller does not
// hold it. It does not modify c.
func (c *claim) readVersion(ctx context.Context) (uint64, error) {
	// The server's default consistency level may allow stale reads.
	entry, err := c.db.GetEntry(ctx, c.key, client.WithConsistency(client.Linearizable))
	return entry.Version, c.checkValue(entry.Value, err)
}

// checkValue takes the results of reading the permit, and returns ErrLost if they show that the
// caller does not hold it.
func (c *claim) checkValue(value []byte, err error) error {
	isGone := errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrWrongType)
	if isGone || (err == nil && string(value) != c.value()) {
		return ErrLost
	}
	return err
}

// release gives up the caller's permit or its place in the queue, even if ctx is done. It stops
// trying after timeout, because both expire anyway.
func (c *claim) release(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if !c.unqueued {
		if _, _, err := c.runScript(ctx, leave); err == nil {
			return
		}
	}
	// A node that has no resources left for a script may still accept a delete.
	_ = c.deletePermit(ctx)
}

// deletePermit deletes the permit c.key if the caller holds it. It does not wake any waiter.
func (c *claim) deletePermit(ctx context.Context) error {
	for c.key != "" {
		version, err := c.readVersion(ctx)
		if errors.Is(err, ErrLost) {
			return nil
		}
		if err == nil {
			_, err = c.db.Delete(ctx, c.key, client.IfVersion(version))
		}
		if !errors.Is(err, client.ErrVersionMismatch) { // otherwise, a delayed renewal has arrived
			return err
		}
	}
	return nil
}
