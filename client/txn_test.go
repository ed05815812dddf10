//go:build integration || long

package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests Client.Transact against real nodes. A transaction's reads execute immediately,
// while its writes are buffered until it commits and return their results through a Later.

// eachTopology runs f twice: against a single node and against a three-node cluster.
func eachTopology(t *testing.T, f func(t *testing.T, c *Client)) {
	bubble.Run(t, "one node", func(t *testing.T) { f(t, openReal(t)) })
	bubble.Run(t, "three nodes", func(t *testing.T) {
		c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: startCluster(t, 3).Addrs()})
		must(t, err)
		t.Cleanup(func() { c.Close() })
		f(t, c)
	})
}

// One transaction writes to every data type. The results of its writes become available only after
// it commits, and it cannot read a key that it has already written. Each s.record call logs one
// result as text, and s.want compares the whole log at the end.
func TestTransaction_ReadsAndWritesAllTypes(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		// The hash tag {a} keeps all the keys in one partition.
		s := new(transcript)
		s.record(c.Hash("{a}h").Set(ctx, "tea", "2"))
		_, err := c.List("{a}l").PushRight(ctx, "first")
		must(t, err)
		var popped, poppedEmpty *Later[string]
		var remaining *Later[int64]
		must(t, c.Transact(ctx, func(tx *Txn) error {
			s.record(tx.Hash("{a}h").Get(ctx, "tea"))
			s.record(tx.Get(ctx, "{a}s"))
			remaining = tx.Hash("{a}h").Increment("tea", -1)
			// Asking for a write's result before the commit is an error.
			_, err := remaining.Result()
			s.record(err != nil)
			popped = tx.List("{a}l").PopLeft()
			poppedEmpty = tx.List("{a}l").PopLeft()
			tx.Put("{a}s", []byte("text"), WithTTL(time.Hour))
			tx.Set("{a}set").Add("x")
			tx.SortedSet("{a}z").Add(Scored{"x", 1}, Scored{"y", 2})
			tx.SortedSet("{a}z").Increment("x", 5)
			tx.Stream("{a}st").Add(map[string]string{"f": "v"})
			_, err = tx.Hash("{a}h").Get(ctx, "tea")
			// The read is rejected because it would return the value from before the write.
			s.record(err)
			return nil
		}))
		// After the commit, the results are available and the writes are visible.
		s.record(remaining.Result())
		s.record(popped.Result())
		s.record(poppedEmpty.Result())
		s.record(c.Hash("{a}h").All(ctx))
		s.record(c.SortedSet("{a}z").Range(ctx, 0, -1))
		s.record(c.Stream("{a}st").Len(ctx))
		ttl, err := c.TTL(ctx, "{a}s")
		s.record(ttl > time.Minute, err)
		// There is one entry for each s.record call above, in order. "2<nil>" is the string "2"
		// with a nil error, and "1 <nil>" is the number 1 with a nil error.
		s.want(t, "<nil>", "2<nil>", "vegadb: not found", "true", "vegadb: invalid argument", "1 <nil>", "first<nil>", "vegadb: not found", "map[tea:1] <nil>", "[{y 2} {x 6}] <nil>", "1 <nil>", "true <nil>")
	})
}

// Each transaction writes one key and then fails in a different way. None of the failed
// transactions may leave that key behind.
func TestTransaction_IsAllOrNothing(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		version, err := c.Put(ctx, "{a}text", []byte("x"))
		must(t, err)
		errAborted := errors.New("changed my mind")
		for want, fn := range map[error]func(tx *Txn) error{
			errAborted:    func(tx *Txn) error { return errAborted },
			ErrWrongType:  func(tx *Txn) error { tx.Hash("{a}text").Set("f", "v"); return nil },
			ErrNotInteger: func(tx *Txn) error { tx.Increment("{a}text", 1); return nil },
			ErrVersionMismatch: func(tx *Txn) error {
				tx.Require("{a}text", version+1)
				return nil
			},
			// IfAbsent is not accepted in a transaction, which states its conditions with Require.
			ErrInvalidArgument: func(tx *Txn) error { tx.Put("{a}text", nil, IfAbsent()); return nil },
		} {
			err := c.Transact(ctx, func(tx *Txn) error {
				tx.Put("{a}new", []byte("1"))
				return fn(tx)
			})
			if !errors.Is(err, want) {
				t.Errorf("Transact() = %v, want %v", err, want)
			}
			if e := new(Error); want == ErrVersionMismatch && (!errors.As(err, &e) || e.Version != version) {
				t.Errorf("Error.Version = %d, want %d", e.Version, version)
			}
		}
		_, err = c.Get(ctx, "{a}new")
		wantErr(t, err, ErrNotFound)
		must(t, c.Transact(ctx, func(tx *Txn) error {
			tx.Require("{a}text", version)
			// Version 0 requires that the key does not exist. Both conditions hold, so this
			// transaction commits.
			tx.Require("{a}new", 0)
			tx.Put("{a}new", []byte("1"))
			return nil
		}))
		// An empty transaction succeeds.
		must(t, c.Transact(ctx, func(tx *Txn) error { return nil }))
		// A failed condition is reported whether or not the transaction has already read the key.
		for _, readFirst := range []bool{true, false} {
			wantErr(t, c.Transact(ctx, func(tx *Txn) error {
				if readFirst {
					tx.Get(ctx, "{a}text")
				}
				tx.Require("{a}text", version+1)
				_, err := tx.Get(ctx, "{a}text")
				return err
			}), ErrVersionMismatch)
		}
	})
}

// Workers transfer money between accounts and periodically add up all the balances. Every audit
// must see the same total.
func TestTransactions_AreSerializable(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		const accounts, workers, transfers = 3, 4, 30
		key := func(i int) string { return fmt.Sprint("{bank}", i%accounts) }
		for i := range accounts {
			_, err := c.Put(t.Context(), key(i), []byte("100"))
			must(t, err)
		}
		balance := func(tx *Txn, i int) (int, error) {
			value, err := tx.Get(t.Context(), key(i))
			if err != nil {
				return 0, err
			}
			return strconv.Atoi(string(value))
		}
		audit := func(tx *Txn) error {
			sum := 0
			for i := range accounts {
				n, err := balance(tx, i)
				if err != nil {
					return err
				}
				sum += n
			}
			if sum != accounts*100 {
				return fmt.Errorf("balances add up to %d, want the initial total", sum)
			}
			return nil
		}
		// Under contention, a worker can lose every attempt until the other workers have finished,
		// so the default timeout is too short.
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var wg sync.WaitGroup
		for w := range workers {
			wg.Go(func() {
				for i := range transfers {
					err := c.Transact(ctx, func(tx *Txn) error {
						from, err := balance(tx, w+i)
						if err != nil {
							return err
						}
						to, err := balance(tx, w+i+1)
						if err != nil {
							return err
						}
						tx.Put(key(w+i), fmt.Append(nil, from-1))
						tx.Put(key(w+i+1), fmt.Append(nil, to+1))
						return nil
					})
					if err == nil && i%3 == 0 {
						err = c.Transact(ctx, audit)
					}
					if err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		wg.Wait()
		must(t, c.Transact(t.Context(), audit))
	})
}

func TestTransaction_GivesUpAtItsDeadline(t *testing.T) {
	c := openReal(t)
	wantTimeout(t, func(ctx context.Context) error {
		return c.Transact(ctx, func(tx *Txn) error {
			if _, err := tx.Get(ctx, "k"); err != nil && !errors.Is(err, ErrNotFound) {
				return err
			}
			// Write the key outside the transaction, so that every attempt conflicts.
			_, err := c.Increment(t.Context(), "k", 1)
			tx.Put("k", []byte("0"))
			return err
		})
	})
}

// A set operation reads all of its keys. A change to any of them must restart the transaction, and
// none of them may have been written earlier in the transaction.
func TestTransaction_SetOperationsTrackAllKeys(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		for _, tc := range []struct {
			name    string
			combine func(TxnSet, context.Context, ...string) ([]string, error)
			want    []string
		}{
			{"Union", TxnSet.Union, []string{"a", "b", "c", "d"}},
			{"Intersection", TxnSet.Intersection, []string{"b", "c"}},
			{"Difference", TxnSet.Difference, []string{"a"}},
		} {
			first, second := tc.name+":first", tc.name+":second"
			_, err := c.Set(first).Add(ctx, "a", "b", "c")
			must(t, err)
			_, err = c.Set(second).Add(ctx, "c", "d")
			must(t, err)
			var got []string
			attempts := 0
			must(t, c.Transact(ctx, func(tx *Txn) (err error) {
				attempts++
				if got, err = tc.combine(tx.Set(first), ctx, second); err != nil {
					return err
				}
				tx.Put("result", []byte("x"))
				if attempts == 1 {
					_, err = c.Set(second).Add(ctx, "b")
				}
				return err
			}))
			slices.Sort(got)
			if attempts != 2 || !slices.Equal(got, tc.want) {
				t.Errorf("%s() = %q after %d attempts, want %q after 2", tc.name, got, attempts, tc.want)
			}
			wantErr(t, c.Transact(ctx, func(tx *Txn) error {
				tx.Set(second).Add("e")
				_, err := tc.combine(tx.Set(first), ctx, second)
				return err
			}), ErrInvalidArgument)
		}
	})
}

// meteredConn adds the number of bytes that it reads to received.
type meteredConn struct {
	net.Conn
	received *atomic.Int64
}

func (c meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received.Add(int64(n))
	return n, err
}

// aroundRequest is an Observer that calls a function before each request.
type aroundRequest func(operation string) (end func(Outcome))

func (f aroundRequest) Begin(_ context.Context, operation, _ string) func(Outcome) {
	return f(operation)
}

// The server must compute the result, so that a large set is not transferred. The key "brief" exists
// only while it does so. The commit cannot detect that, so the result must not depend on the key.
func TestTransaction_SetOperationsRunOnTheServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var c *Client
		var received atomic.Int64
		dial := bubble.Dialer(t)
		c, err := Open(ctx, Options{
			Addresses: []string{vegadbtest.Start(t).Addr()},
			Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := dial(ctx, network, address)
				return meteredConn{conn, &received}, err
			},
			Observer: aroundRequest(func(operation string) func(Outcome) {
				if !slices.Contains([]string{"SINTER", "SDIFF", "SUNION"}, operation) {
					return nil
				}
				_, err := c.Set("brief").Add(ctx, "x", "y")
				must(t, err)
				return func(Outcome) {
					_, err := c.Set("brief").Remove(ctx, "x", "y")
					must(t, err)
				}
			}),
		})
		must(t, err)
		defer c.Close()
		var members []string
		for i := range 50_000 {
			members = append(members, strconv.Itoa(i))
		}
		s := new(transcript)
		s.record(c.Set("large").Add(ctx, members...))
		s.record(c.Set("small").Add(ctx, "7", "x"))
		received.Store(0)
		must(t, c.Transact(ctx, func(tx *Txn) error {
			small, brief := tx.Set("small"), tx.Set("brief")
			s.record(small.Intersection(ctx, "large"))
			s.record(small.Intersection(ctx, "brief"))
			s.record(small.Difference(ctx, "large", "brief"))
			s.record(brief.Difference(ctx, "small"))
			union, err := brief.Union(ctx, "small")
			slices.Sort(union)
			s.record(union, err)
			s.record(brief.Union(ctx))
			return nil
		}))
		s.want(t, "50000 <nil>", "2 <nil>", "[7] <nil>", "[] <nil>", "[x] <nil>", "[] <nil>", "[7 x] <nil>", "[] <nil>")
		if n := received.Load(); n > 10_000 {
			t.Errorf("the transaction received %d bytes, want far fewer than the large set has", n)
		}
	})
}
