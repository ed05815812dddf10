package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
)

// All keys share a prefix, so the service can run as a user who is limited to ~billing:*.
const (
	priceKey    = "billing:price"    // the price per period; nothing is charged while it is not set
	accountsKey = "billing:accounts" // a set of account names
	balancesKey = "billing:balances" // a hash with the amount that each account owes
	periodKey   = "billing:period"   // the number of the last period that was scheduled
	jobsKey     = "billing:jobs"     // a stream of charges, which is also their record
	leaderKey   = "billing:leader"
	lockPrefix  = "billing:lock:"

	workers = "workers" // the consumer group of the jobs
	// ttl is how long the others wait before they take over the work of an instance that has died.
	ttl = 5 * time.Second
)

// A service is one instance of the billing service.
type service struct {
	db     *client.Client
	name   string // unique among the instances
	period time.Duration
	logf   func(format string, args ...any)
	price  atomic.Int64
}

// run runs the instance until ctx is done or the cluster is replaced, and returns the reason.
func (s *service) run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var loops sync.WaitGroup
	for _, loop := range []func(context.Context) error{s.followPrice, s.campaign, s.work} {
		loops.Go(func() { stop(s.retry(ctx, loop)) })
	}
	loops.Wait()
	return context.Cause(ctx)
}

// retry restarts loop whenever it fails, until ctx is done or the client has become useless.
func (s *service) retry(ctx context.Context, loop func(context.Context) error) error {
	for {
		err := loop(ctx)
		if ctx.Err() != nil || errors.Is(err, client.ErrClusterReplaced) || errors.Is(err, client.ErrClosed) {
			return err
		}
		s.logf("retrying after an error: %v", err)
		sleep(ctx, time.Second)
	}
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// followPrice keeps s.price up to date. It starts the watch before it first reads the price, so
// that it cannot miss a change.
func (s *service) followPrice(ctx context.Context) error {
	watcher, err := s.db.Watch(ctx, priceKey)
	if err != nil {
		return err
	}
	if err := s.loadPrice(ctx); err != nil {
		return err
	}
	for _, err := range watcher.Changes(ctx) {
		if err != nil {
			return err
		}
		if err := s.loadPrice(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *service) loadPrice(ctx context.Context) error {
	price, err := number(s.db.Get(ctx, priceKey))
	if err == nil {
		s.price.Store(price)
	}
	return err
}

// number converts the result of a Get to an integer. A missing key counts as 0.
func number(value []byte, err error) (int64, error) {
	switch {
	case errors.Is(err, client.ErrNotFound):
		return 0, nil
	case err != nil:
		return 0, err
	}
	return strconv.ParseInt(string(value), 10, 64)
}

// campaign runs the scheduler whenever this instance is the leader.
func (s *service) campaign(ctx context.Context) error {
	options := recipes.Options{TTL: ttl, Owner: s.name}
	return recipes.Lead(ctx, s.db, leaderKey, options, func(ctx context.Context, term uint64) error {
		s.logf("%s is the scheduler in term %d", s.name, term)
		return s.retry(ctx, s.schedule)
	})
}

// schedule starts one period after another, until ctx is done or a request fails.
func (s *service) schedule(ctx context.Context) error {
	for sleep(ctx, s.period); ctx.Err() == nil; sleep(ctx, s.period) {
		price := s.price.Load()
		if price == 0 {
			continue
		}
		err := s.db.Transact(ctx, func(tx *client.Txn) error {
			recipes.FromContext(ctx).Require(tx) // a leader that was replaced cannot add jobs
			accounts, err := tx.Set(accountsKey).Members(ctx)
			if err != nil {
				return err
			}
			tx.Increment(periodKey, 1)
			for _, account := range accounts {
				tx.Stream(jobsKey).Add(map[string]string{"account": account, "price": fmt.Sprint(price)})
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// work processes jobs until ctx is done or a request fails. A job remains pending until its
// charge is committed, so another worker can claim it if this one fails.
func (s *service) work(ctx context.Context) error {
	queue := s.db.Stream(jobsKey).Group(workers)
	if err := queue.Create(ctx, "0"); err != nil && !errors.Is(err, client.ErrAlreadyExists) {
		return err
	}
	for {
		jobs, err := queue.Claim(ctx, s.name, ttl, 1)
		if err == nil && len(jobs) == 0 {
			waitCtx, cancel := context.WithTimeout(ctx, ttl) // then look for abandoned jobs again
			jobs, err = queue.Read(waitCtx, s.name, 1, client.WithWait())
			cancel()
			if errors.Is(err, client.ErrTimeout) && ctx.Err() == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		if err := s.charge(ctx, jobs[0]); err != nil {
			return err
		}
	}
}

// charge applies a job while it holds the account's lock. A real service would also do slow work
// here that must not run twice at once, such as calling a payment provider with lock.Token().
func (s *service) charge(ctx context.Context, job client.StreamMessage) error {
	account := job.Fields["account"]
	price, err := strconv.ParseInt(job.Fields["price"], 10, 64)
	if err != nil {
		return err
	}
	lock, err := recipes.Acquire(ctx, s.db, lockPrefix+account, recipes.Options{TTL: ttl, Owner: s.name})
	if err != nil {
		return err
	}
	defer lock.Release()
	// Finish the job even during a shutdown. The lock is held until Release.
	ctx = context.WithoutCancel(ctx)
	doneKey := "billing:done:" + account + ":" + job.ID
	return s.db.Transact(ctx, func(tx *client.Txn) error {
		lock.Require(tx)
		// A slow worker's job may have been claimed and completed by another worker.
		done, err := number(tx.Get(ctx, doneKey))
		if err != nil || done == 1 {
			return err
		}
		tx.Hash(balancesKey).Increment(account, price)
		tx.Put(doneKey, []byte("1"), client.WithTTL(24*time.Hour))
		tx.Stream(jobsKey).Ack(workers, job.ID)
		return nil
	})
}
