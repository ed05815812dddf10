//go:build integration || long

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This test uses only VegaDB's public packages, so you can copy it into your own module.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually calls check until it returns nil, and fails the test after two minutes.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for err := check(); err != nil; err = check() {
		if ctx.Err() != nil {
			t.Fatal(err)
		}
		sleep(ctx, 50*time.Millisecond)
	}
}

// Three instances run while each node crashes in turn, then all nodes crash together, and then the
// scheduler's instance dies. Each account must be charged exactly once for every period.
func TestService_ChargesOncePerPeriodWhileNodesCrash(t *testing.T) {
	ctx := t.Context()
	cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 3 })
	open := func() *client.Client {
		db, err := client.Open(ctx, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		must(t, err)
		t.Cleanup(func() { db.Close() })
		return db
	}
	db := open()
	accounts := []string{"ann", "bob", "eve"}
	_, err := db.Set(accountsKey).Add(ctx, accounts...)
	must(t, err)
	instances := map[string]*service{}
	for _, name := range []string{"a", "b", "c"} {
		s := &service{db: open(), name: name, period: 200 * time.Millisecond, logf: t.Logf}
		instances[name] = s
		stopped := make(chan error, 1)
		go func() { stopped <- s.run(ctx) }()
		t.Cleanup(func() { <-stopped })
	}
	setPrice := func(price int64) {
		_, err := db.Put(ctx, priceKey, []byte(fmt.Sprint(price)))
		must(t, err)
		for _, s := range instances {
			eventually(t, func() error {
				if got := s.price.Load(); got != price {
					return fmt.Errorf("instance %s uses the price %d, want %d", s.name, got, price)
				}
				return nil
			})
		}
	}
	awaitPeriods := func() {
		before, err := number(db.Get(ctx, periodKey))
		must(t, err)
		eventually(t, func() error {
			if now, err := number(db.Get(ctx, periodKey)); err != nil || now < before+2 {
				return errors.Join(errors.New("no periods are being scheduled"), err)
			}
			return nil
		})
	}

	const price = 5
	setPrice(price)
	awaitPeriods()
	for _, victims := range [][]int{{0}, {1}, {2}, {0, 1, 2}} {
		for _, i := range victims {
			must(t, cluster.Crash(i))
		}
		if len(victims) == 1 {
			awaitPeriods()
		}
		for _, i := range victims {
			_, err := cluster.Restart(i)
			must(t, err)
		}
		must(t, cluster.WaitSettled(ctx))
		awaitPeriods()
	}
	// Without its client, an instance can neither release a lock nor finish a job.
	eventually(t, func() error {
		leader, ok, err := recipes.Leader(ctx, db, leaderKey)
		if !ok {
			return errors.Join(errors.New("there is no scheduler"), err)
		}
		instances[leader].db.Close()
		delete(instances, leader)
		return nil
	})
	awaitPeriods()

	setPrice(0) // stops the scheduler, so that the workers can catch up
	eventually(t, func() error {
		return db.Transact(ctx, func(tx *client.Txn) error {
			periods, err := number(tx.Get(ctx, periodKey))
			for _, account := range accounts {
				balance, getErr := tx.Hash(balancesKey).Get(ctx, account)
				if getErr != nil || balance != strconv.FormatInt(periods*price, 10) {
					return fmt.Errorf("%s owes %q, %v; want %d times %d", account, balance, getErr, periods, price)
				}
			}
			return err
		})
	})
}
