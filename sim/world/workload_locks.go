//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
)

// locks is a workload in which contenders compete for a lock, a leadership and the permits of a
// semaphore, using package recipes. Their contexts are often canceled, both while they wait and
// while they work. It checks these rules:
//
//   - Nobody obtains a lock before its previous holder has released it or has been told that it is
//     lost, and every holder has a higher token. Only clocks that disagree excuse a violation.
//   - Holders append their tokens to a list, in transactions that require the lock. The tokens in
//     that list never decrease, whatever the clocks do.
//   - A wait ends only with the lock or with its context, however long an outage lasts.
//   - After the faults have ended, every contender obtains its lock and commits a transaction,
//     unless a clock has jumped by seconds.
type locks struct {
	w          *World
	options    recipes.Options
	contenders []*contender
	latest     map[string]*recipes.Lock // by key, the most recent holder
	exclusive  map[*recipes.Lock]bool   // the holders that are working and rely on their lock
}

type contender struct {
	*user
	recipe string
	served bool
}

const semaphorePermits = 2

func newLocks(w *World) *locks {
	l := &locks{w: w, latest: map[string]*recipes.Lock{}, exclusive: map[*recipes.Lock]bool{}}
	l.options.TTL = pick(w.cfg.random(featureLocks), []time.Duration{time.Second, 3 * time.Second, 10 * time.Second})
	for i, recipe := range []string{"lock", "lock", "lock", "leader", "leader", "permit", "permit", "permit"} {
		l.contenders = append(l.contenders, &contender{user: w.newUser(featureLocks, i), recipe: recipe})
	}
	return l
}

func (l *locks) run(ctx context.Context) {
	for _, u := range l.contenders {
		go l.contend(ctx, u)
	}
}

// contend obtains u's lock repeatedly, until u has been served after the faults.
func (l *locks) contend(faulty context.Context, u *contender) {
	for !u.served {
		time.Sleep(u.upTo(beat))
		ctx, cancel := context.WithCancel(context.Background())
		if faulty.Err() == nil && u.rng.IntN(2) == 0 {
			// Some cancellations interrupt the first request.
			time.AfterFunc(u.upTo(pick(u.rng, []time.Duration{5 * time.Millisecond, time.Second})), cancel)
		}
		err := l.obtain(ctx, u, func(lock *recipes.Lock) { l.hold(faulty, u, lock) })
		canceled := ctx.Err() != nil
		cancel()
		if err != nil && !canceled && !u.served {
			l.w.fail("a contender for the %s gave up: %v", u.recipe, err)
			return
		}
		if err != nil {
			l.w.countEvent("locks: wait canceled")
		}
	}
}

// obtain waits for u's lock, and calls work while holding it.
func (l *locks) obtain(ctx context.Context, u *contender, work func(*recipes.Lock)) (err error) {
	var lock *recipes.Lock
	switch u.recipe {
	case "leader":
		return recipes.Lead(ctx, u.client, "leader", l.options, func(ctx context.Context, _ uint64) error {
			work(recipes.FromContext(ctx))
			return nil
		})
	case "permit":
		lock, err = recipes.AcquireOneOf(ctx, u.client, "{semaphore}", semaphorePermits, l.options)
	default:
		lock, err = recipes.Acquire(ctx, u.client, "lock", l.options)
	}
	if err == nil {
		work(lock)
		lock.Release()
	}
	return err
}

// hold checks that u is the only holder of lock, and then works for a while, even if the lock's
// context is canceled.
func (l *locks) hold(faulty context.Context, u *contender, lock *recipes.Lock) {
	key := lock.Key()
	// A holder gives up with a tenth of the TTL left, which allows for a small error of the clocks.
	if previous := l.latest[key]; previous != nil && l.w.skew.total() < l.options.TTL/20 {
		if l.exclusive[previous] && !errors.Is(previous.Err(), recipes.ErrLost) {
			l.w.fail("%s has two holders, with the tokens %d and %d", key, previous.Token(), lock.Token())
		}
		if lock.Token() <= previous.Token() {
			l.w.fail("%s passed from token %d to token %d", key, previous.Token(), lock.Token())
		}
	}
	l.latest[key] = lock
	l.exclusive[lock] = true
	defer delete(l.exclusive, lock)

	l.w.throttle(faulty) // in a long outage, the holder keeps its lock and the others keep waiting
	ctx, cancel := timeLimit(requestTimeout)
	defer cancel()
	if faulty.Err() == nil && u.rng.IntN(8) == 0 {
		// Lose the lock without its knowledge, so that only the server can reject the transaction.
		delete(l.exclusive, lock)
		_, _ = u.client.Delete(ctx, key, client.IfVersion(lock.Token())) // may fail during faults
	}
	time.Sleep(u.upTo(3 * beat))
	if lock.Context().Err() != nil && lock.Err() == nil {
		l.w.countEvent("locks: held after cancellation")
	}
	err := u.client.Transact(ctx, func(tx *client.Txn) error {
		lock.Require(tx)
		tx.List(tokensOf(key)).PushRight(fmt.Sprint(lock.Token()))
		return nil
	})
	switch {
	case err == nil:
		l.w.countEvent("locks: fenced write")
		u.served = u.served || l.w.faultsEnded
	case errors.Is(err, recipes.ErrLost):
		l.w.countEvent("locks: write rejected")
	}
}

// tokensOf returns the key of the list that a lock protects. Only a permit shares its partition.
func tokensOf(key string) string { return "tokens of " + key }

func (l *locks) check(ctx context.Context) {
	l.w.correctClocks()
	// A lock that was written while a clock was far ahead may outlive the run.
	mayBeStuck := l.w.skew.total() > 2*time.Second
	l.w.eventually(ctx, "serving all contenders", func() error {
		for _, u := range l.contenders {
			u.served = u.served || mayBeStuck
			if !u.served {
				return fmt.Errorf("a contender for the %s has not been served", u.recipe)
			}
		}
		return nil
	})
	for key := range l.latest {
		var tokens []string
		l.w.eventually(ctx, "reading the "+tokensOf(key), func() (err error) {
			tokens, err = l.contenders[0].client.List(tokensOf(key)).Range(ctx, 0, -1)
			return err
		})
		if !slices.IsSortedFunc(tokens, func(a, b string) int { return integer(a) - integer(b) }) {
			l.w.fail("a former holder of %s committed a transaction: the tokens are %v", key, tokens)
		}
	}
}
