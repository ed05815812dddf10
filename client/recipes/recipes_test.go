//go:build integration || long

package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests run the lock, semaphore, election and rate limiter against a real node in the test
// process. bubble.Test runs a test with a fake clock and a simulated network, so waiting takes no
// real time. A lock's fencing token is a number that must increase each time the lock is acquired.

// open starts a node and returns a client that is connected to it.
func open(t testing.TB) *client.Client { return connect(t, vegadbtest.Start(t).Addr()) }

func connect(t testing.TB, addr string) *client.Client {
	t.Helper()
	return inprocess.Open(t, client.Options{Addresses: []string{addr}})
}

// longTTL configures a lock that does not expire during a test.
var longTTL = recipes.Options{TTL: time.Minute}

// Eight workers compete for one lock. Only one may hold it at a time, and each holder's fencing
// token must be greater than the previous one.
func TestLock_HasOneHolderAtATime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		var holders, lastToken atomic.Int64
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				for range 5 {
					l, err := recipes.Acquire(t.Context(), db, "lock", longTTL)
					if err != nil {
						t.Errorf("Acquire() in worker %d returned %v, want the lock", i, err)
						return
					}
					if n := holders.Add(1); n != 1 {
						t.Errorf("the lock has %d holders, want 1", n)
					}
					if token := int64(l.Token()); lastToken.Swap(token) >= token {
						t.Errorf("Token() = %d, want it to be greater than the previous holder's token", token)
					}
					holders.Add(-1)
					l.Release()
				}
			})
		}
		wg.Wait()
	})
}

func TestLock_IsRenewedWhileItsHolderWorks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		l, err := recipes.Acquire(t.Context(), db, "lock", recipes.Options{TTL: 6 * time.Second, Owner: "ann"})
		if err != nil {
			t.Fatal(err)
		}
		for version := l.Token(); version == l.Token(); { // wait for the first renewal
			entry, err := db.GetEntry(t.Context(), "lock")
			if err != nil {
				t.Fatal(err)
			}
			version = entry.Version
		}
		// The renewed lock must still exclude others and identify its owner.
		if other, err := recipes.TryAcquire(t.Context(), db, "lock", longTTL); other != nil || err != nil {
			t.Errorf("TryAcquire() on a held lock = %v, %v; want nil, nil", other, err)
		}
		if owner, ok, err := recipes.Leader(t.Context(), db, "lock"); owner != "ann" || !ok || err != nil {
			t.Errorf(`Leader() = %q, %v, %v; want "ann", true, nil`, owner, ok, err)
		}
		l.Release()
		l.Release()
		// Release has removed the entry, and calling it twice was harmless.
		if _, ok, err := recipes.Leader(t.Context(), db, "lock"); ok || err != nil {
			t.Errorf("Leader() after Release returned ok = %v, err = %v; want false, nil", ok, err)
		}
	})
}

// Another client overwrites the lock's entry. The holder's context must be canceled with ErrLost,
// and Release must leave the new entry alone.
func TestLock_HolderLearnsThatItsLockIsLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		l, err := recipes.Acquire(t.Context(), db, "lock", recipes.Options{TTL: 300 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := db.Put(t.Context(), "lock", []byte("somebody else")); err != nil {
			t.Fatal(err)
		}
		<-l.Context().Done()
		if err := context.Cause(l.Context()); !errors.Is(err, recipes.ErrLost) {
			t.Errorf("context.Cause() = %v, want ErrLost", err)
		}
		l.Release()
		if value, err := db.Get(t.Context(), "lock"); string(value) != "somebody else" {
			t.Errorf("Get() after Release = %q, %v; want the next holder's entry unchanged", value, err)
		}
	})
}

func TestSemaphore_LimitsTheNumberOfHolders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		const permits = 3
		var holders atomic.Int64
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() {
				for range 3 {
					l, err := recipes.AcquireOneOf(t.Context(), db, "places", permits, longTTL)
					if err != nil {
						t.Error(err)
						return
					}
					if n := holders.Add(1); n > permits {
						t.Errorf("the semaphore has %d holders, want at most %d", n, permits)
					}
					holders.Add(-1)
					l.Release()
				}
			})
		}
		wg.Wait()
	})
}

// When the first leader's context is canceled, the second candidate must be elected with a higher
// term.
func TestElection_NextCandidateTakesOver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		ctx, cancel := context.WithCancel(t.Context())
		first := make(chan uint64)
		done := make(chan error)
		go func() {
			done <- recipes.Lead(ctx, db, "leader", longTTL, func(ctx context.Context, term uint64) error {
				first <- term
				<-ctx.Done()
				return nil
			})
		}()
		term := <-first
		second := make(chan uint64, 1)
		go func() {
			done <- recipes.Lead(t.Context(), db, "leader", longTTL, func(_ context.Context, term uint64) error {
				second <- term
				return errors.New("enough")
			})
		}()
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("first Lead() = %v, want context.Canceled", err)
		}
		if next := <-second; next <= term {
			t.Errorf("second leader's term = %d, want more than %d", next, term)
		}
		if err := <-done; err == nil || err.Error() != "enough" {
			t.Errorf("second Lead() = %v, want the error returned by its work function", err)
		}
	})
}

// A holder that has been killed, or paused for longer than its TTL, stops renewing its locks. The
// test simulates this by closing the holder's client. Its semaphore permit and its leadership must
// pass to another client, but only after the old holder's contexts have been canceled.
func TestLeases_DeadHolderLosesPermitAndLeadership(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t).Addr()
		dying := connect(t, addr)
		db := connect(t, addr)
		shortTTL := recipes.Options{TTL: 500 * time.Millisecond}
		permit, err := recipes.AcquireOneOf(t.Context(), dying, "places", 1, shortTTL)
		if err != nil {
			t.Fatal(err)
		}
		elected := make(chan context.Context, 1)
		go recipes.Lead(t.Context(), dying, "leader", shortTTL, func(ctx context.Context, _ uint64) error {
			elected <- ctx
			<-ctx.Done()
			return nil
		})
		oldLeaderCtx := <-elected
		dying.Close()

		// This call blocks until the dead holder's permit, the only one, has expired.
		next, err := recipes.AcquireOneOf(t.Context(), db, "places", 1, longTTL)
		if err != nil {
			t.Fatal(err)
		}
		if permit.Context().Err() == nil || next.Token() <= permit.Token() {
			t.Errorf("the permit passed from token %d to token %d, want a greater token and the old "+
				"holder's context canceled", permit.Token(), next.Token())
		}
		errDone := errors.New("enough")
		if err := recipes.Lead(t.Context(), db, "leader", longTTL, func(context.Context, uint64) error {
			if oldLeaderCtx.Err() == nil {
				t.Error("a new leader was elected before the old leader's context was canceled")
			}
			return errDone
		}); !errors.Is(err, errDone) {
			t.Error(err)
		}
	})
}

func TestLimiter_AllowsABurstAndThenTheRate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		// The first five permits are granted immediately, and the sixth only after an hour.
		l := recipes.Limiter{DB: db, Rate: 1, Per: time.Hour, Burst: 5}
		for i := range 5 {
			if wait, err := l.Allow(t.Context(), "k", 1); wait != 0 || err != nil {
				t.Fatalf("Allow() for permit %d of the burst = %v, %v; want 0, nil", i, wait, err)
			}
		}
		if wait, err := l.Allow(t.Context(), "k", 1); wait < 59*time.Minute || wait > time.Hour || err != nil {
			t.Errorf("Allow() after the burst = %v, %v; want a wait of about an hour", wait, err)
		}
		// Each key has its own burst.
		if wait, err := l.Allow(t.Context(), "other", 5); wait != 0 || err != nil {
			t.Errorf("Allow() for a different key = %v, %v; want 0, nil", wait, err)
		}
		if _, err := l.Allow(t.Context(), "k", 6); err == nil {
			t.Error("Allow() with n greater than Burst succeeded, want an error")
		}
		began := time.Now()
		// With a burst of 1, the 100 permits are separated by 99 intervals of 1 ms. The check below
		// leaves 1 ms of slack.
		fast := recipes.Limiter{DB: db, Rate: 1000, Per: time.Second, Burst: 1}
		for range 100 {
			if err := fast.Wait(t.Context(), "fast", 1); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took < 98*time.Millisecond {
			t.Errorf("100 permits at 1000 per second took %v, want at least 98ms", took)
		}
	})
}

func ExampleLimiter() {
	var db *client.Client // see client.Open
	login := func(ctx context.Context, user string) error {
		limiter := recipes.Limiter{DB: db, Rate: 5, Per: time.Minute}
		if wait, err := limiter.Allow(ctx, "login:"+user, 1); err != nil {
			return err
		} else if wait > 0 {
			return fmt.Errorf("too many attempts: try again in %v", wait)
		}
		return nil // check the password
	}
	_ = login
}

func TestAcquireOneOf_RejectsFewerThanOnePermit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, n := range []int{0, -1} {
			_, err := recipes.AcquireOneOf(ctx, db, "permits", n, longTTL)
			if !errors.Is(err, client.ErrInvalidArgument) {
				t.Errorf("AcquireOneOf() with n = %d returned %v, want ErrInvalidArgument", n, err)
			}
		}
	})
}
