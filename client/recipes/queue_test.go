//go:build integration || long

package recipes_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover what shows only under contention, over time or in an outage.

// requestCounter is a client.Observer that counts requests.
type requestCounter struct{ atomic.Int64 }

func (c *requestCounter) Begin(context.Context, string, string) func(client.Outcome) {
	c.Add(1)
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustAcquire(t *testing.T, db *client.Client, key string, o recipes.Options) *recipes.Lock {
	t.Helper()
	l, err := recipes.Acquire(t.Context(), db, key, o)
	must(t, err)
	t.Cleanup(l.Release)
	return l
}

// addUser creates a user with the given rules, and returns the options for logging in.
func addUser(t *testing.T, addr, rules string) client.Options {
	t.Helper()
	args := []any{"SETUSER", "shop", "on", "nopass"}
	for rule := range strings.FieldsSeq(rules) {
		args = append(args, rule)
	}
	_, err := connect(t, addr).Do(t.Context(), "ACL", args...)
	must(t, err)
	return client.Options{Addresses: []string{addr}, Username: "shop", Password: "any"}
}

// commit runs a transaction that requires l, and whose function takes the given time.
func commit(t *testing.T, db *client.Client, l *recipes.Lock, takes time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return db.Transact(ctx, func(tx *client.Txn) error {
		l.Require(tx)
		time.Sleep(takes)
		tx.Increment("commits", 1)
		return nil
	})
}

// The waiters are a restricted user's, in a second database. The names have no hash tag, a tag, and
// braces that put the queue's keys in different partitions.
func TestQueue_ServesWaitersInOrderWithAFewRequestsEach(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		bubble.Run(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			var requests requestCounter
			options := addUser(t, inprocess.OneServer(t, nodes), authtest.Writer("shop:"))
			options.Database = 3
			options.Observer = &requests
			db := inprocess.Open(t, options)
			for i, name := range []string{"shop:a", "shop:{a}", "shop:{}", "shop:}", "shop:b"} {
				acquire := func() (*recipes.Lock, error) {
					if i%2 == 0 {
						return recipes.Acquire(t.Context(), db, name, longTTL)
					}
					return recipes.AcquireOneOf(t.Context(), db, name, 1, longTTL)
				}
				first, err := acquire()
				must(t, err)
				requests.Store(0)
				const waiters = 20
				var served atomic.Int64
				var wg sync.WaitGroup
				for arrival := range int64(waiters) {
					wg.Go(func() {
						l, err := acquire()
						if turn := served.Add(1) - 1; err != nil || turn != arrival {
							t.Errorf("waiter %d for %q had turn %d, %v", arrival, name, turn, err)
						}
						if err == nil {
							l.Release()
						}
					})
					time.Sleep(50 * time.Millisecond)
				}
				began := time.Now()
				first.Release()
				if l, err := recipes.TryAcquire(t.Context(), db, name, longTTL); i%2 == 0 && (l != nil || err != nil) {
					t.Errorf("TryAcquire(%q) with waiters = %v, %v; want nil, nil", name, l, err)
				} else if l != nil {
					l.Release()
				}
				wg.Wait()
				if n, took := requests.Load(), time.Since(began); n > 10*waiters || took > 2*time.Second {
					t.Errorf("%d handovers of %q took %d requests and %v", waiters, name, n, took)
				}
			}
			if n, err := connect(t, options.Addresses[0]).Do(t.Context(), "INFO", "keyspace"); err != nil ||
				strings.Contains(n.(string), "db3") {
				t.Errorf("INFO keyspace = %q, %v; want no keys left", n, err)
			}
		})
	}
}

// Callers with short deadlines leave at every stage. If one left a permit or a place in the queue
// behind, or swallowed a wake-up, the others would stall for seconds. The callers use a router,
// which adds steps at which a request can be interrupted.
func TestQueue_CallersThatGiveUpDoNotDelayOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		router := inprocess.StartRouter(t, vegadbtest.StartCluster(t, 3).Addrs())
		db := connect(t, router.Addr())
		const permits = 2
		var holders atomic.Int64
		var wg sync.WaitGroup
		for i := range 10 {
			wg.Go(func() {
				for range 30 {
					patience := time.Second
					if i > 2 {
						patience = rand.N(40 * time.Millisecond)
					}
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					l, err := recipes.AcquireOneOf(ctx, db, "places", permits, longTTL)
					cancel()
					if err != nil {
						if i <= 2 || !errors.Is(err, context.DeadlineExceeded) {
							t.Errorf("AcquireOneOf() within %v returned %v", patience, err)
						}
						continue
					}
					if n := holders.Add(1); n > permits {
						t.Errorf("the semaphore has %d holders, want at most %d", n, permits)
					}
					time.Sleep(5 * time.Millisecond)
					holders.Add(-1)
					l.Release()
				}
			})
		}
		wg.Wait()
	})
}

// scriptCounter is a client.Observer that counts scripts.
type scriptCounter struct{ atomic.Int64 }

func (c *scriptCounter) Begin(_ context.Context, operation, _ string) func(client.Outcome) {
	if operation == "EVAL" {
		c.Add(1)
	}
	return nil
}

// A cluster commits the scripts of one queue one after another, so a handover would wait behind the
// checks of all waiters. The front of the queue crashes, and the others must notice without its help.
func TestQueue_WaitersFarBackRunFewScripts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t).Addr()
		var scripts scriptCounter
		db := inprocess.Open(t, client.Options{Addresses: []string{addr}, Observer: &scripts})
		dying := connect(t, addr)
		o := recipes.Options{TTL: 3 * time.Second}
		first := mustAcquire(t, dying, "lock", o)
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() { _, _ = recipes.Acquire(t.Context(), dying, "lock", o) })
		}
		time.Sleep(time.Second)
		const waiters = 100
		for range waiters {
			wg.Go(func() { mustAcquire(t, db, "lock", o).Release() })
		}
		time.Sleep(4 * o.TTL)
		if n := scripts.Load(); n > 2*waiters {
			t.Errorf("%d waiters ran %d scripts while the lock was held", waiters, n)
		}
		first.Release()
		dying.Close()
		began := time.Now()
		if wg.Wait(); time.Since(began) > 2*o.TTL {
			t.Errorf("the remaining waiters took %v, want at most %v", time.Since(began), 2*o.TTL)
		}
	})
}

func TestQueue_ManyCrashedWaitersCostAtMostOneTTL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t).Addr()
		db, dying := connect(t, addr), connect(t, addr)
		o := recipes.Options{TTL: 3 * time.Second}
		first := mustAcquire(t, db, "lock", o)
		var wg sync.WaitGroup
		for range 30 {
			wg.Go(func() {
				if _, err := recipes.Acquire(t.Context(), dying, "lock", o); !errors.Is(err, client.ErrClosed) {
					t.Errorf("Acquire() on a closed client returned %v, want ErrClosed", err)
				}
			})
		}
		time.Sleep(time.Second)
		dying.Close()
		wg.Wait()
		began := time.Now()
		first.Release()
		mustAcquire(t, db, "lock", o)
		if took := time.Since(began); took > o.TTL {
			t.Errorf("crashed waiters blocked the lock for %v, want at most %v", took, o.TTL)
		}
	})
}

// acquireAsIn040 takes and renews a lock with the requests of release 0.4.0, and returns its token
// and a function that releases it.
func acquireAsIn040(t *testing.T, db *client.Client, key string) (uint64, func()) {
	for {
		token, err := db.Put(t.Context(), key, []byte("ID old"), client.IfAbsent(), client.WithTTL(time.Minute))
		if errors.Is(err, client.ErrAlreadyExists) {
			continue
		}
		version, renewErr := db.CompareAndPut(t.Context(), key, token, []byte("ID old"), client.WithTTL(time.Minute))
		return token, func() {
			_, deleteErr := db.Delete(t.Context(), key, client.IfVersion(version))
			if err := errors.Join(err, renewErr, deleteErr); err != nil {
				t.Errorf("a client of 0.4.0 failed: %v", err)
			}
		}
	}
}

// Clients that do not use the queue share a lock with those that do, while its partition splits.
func TestLock_ExcludesOldClientsAndUsersWithoutScripts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 1 }).Addrs()[0]
		db := connect(t, addr)
		restricted := inprocess.Open(t, addUser(t, addr, "~lock +get +set +del"))
		var holders, lastToken atomic.Int64
		var wg sync.WaitGroup
		for _, db := range []*client.Client{nil, restricted, db, db} {
			wg.Go(func() {
				for range 10 {
					var token uint64
					var release func()
					if db == nil {
						token, release = acquireAsIn040(t, connect(t, addr), "lock")
					} else {
						l := mustAcquire(t, db, "lock", longTTL)
						token, release = l.Token(), l.Release
					}
					if n, last := holders.Add(1), lastToken.Swap(int64(token)); n != 1 || last >= int64(token) {
						t.Errorf("the lock has %d holders, and passed from token %d to %d", n, last, token)
					}
					time.Sleep(50 * time.Millisecond)
					holders.Add(-1)
					release()
					time.Sleep(rand.N(100 * time.Millisecond))
				}
			})
		}
		began := time.Now()
		time.Sleep(500 * time.Millisecond)
		_, err := db.Admin(t.Context(), []byte(`{"op":"split","partition":0,"force":true}`))
		must(t, err)
		wg.Wait()
		if topology, err := db.Topology(t.Context()); err != nil || len(topology.Partitions) != 2 {
			t.Errorf("Topology() = %v, %v; want two partitions", topology, err)
		}
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("40 handovers took %v, so a release went unnoticed", took)
		}
	})
}

func TestRecipes_NeedOnlyTheDocumentedRules(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/recipes.md")
	must(t, err)
	rules := regexp.MustCompile("```acl\n(.*)\n").FindSubmatch(guide)[1]
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t).Addr()
		db := inprocess.Open(t, addUser(t, addr, string(rules)))
		o := recipes.Options{TTL: time.Second}
		// There are enough candidates to form a long queue, and each has to renew its lock.
		var wg sync.WaitGroup
		for range 40 {
			wg.Go(func() {
				err := recipes.Lead(t.Context(), db, "shop:leader", o, func(ctx context.Context, _ uint64) error {
					time.Sleep(o.TTL / 2)
					return db.Transact(ctx, func(tx *client.Txn) error {
						recipes.FromContext(ctx).Require(tx)
						tx.Put("shop:report", nil)
						return nil
					})
				})
				if err != nil {
					t.Errorf("Lead() = %v", err)
				}
			})
		}
		wg.Wait()
		permit, err := recipes.AcquireOneOf(t.Context(), db, "shop:exports", 3, o)
		must(t, err)
		permit.Release()
		limiter := recipes.Limiter{DB: db, Rate: 5, Per: time.Minute}
		_, err = limiter.Allow(t.Context(), "shop:logins", 1)
		must(t, err)
		// The recipes fall back to polling after a denial, so only the log reveals a missing rule.
		server := redis.Server{Address: addr, Timeout: time.Minute, Dialer: bubble.Dialer(t)}
		conn, err := server.Dial(t.Context())
		must(t, err)
		defer conn.Close()
		if log, err := conn.Do("ACL", "LOG"); len(log.Elements) > 0 || err != nil {
			t.Errorf("ACL LOG = %v, %v; want no entries", log, err)
		}
	})
}

// These users may start the queue's script, but not finish it.
func TestLock_WorksWithoutSomeCommandsOfTheQueue(t *testing.T) {
	t.Parallel()
	for _, rules := range []string{"+@read +@write +@scripting", "+get +set +del +eval", "+@all -@list"} {
		bubble.Run(t, rules, func(t *testing.T) {
			db := inprocess.Open(t, addUser(t, vegadbtest.Start(t).Addr(), "~shop:* "+rules))
			time.AfterFunc(time.Second, mustAcquire(t, db, "shop:lock", longTTL).Release)
			began := time.Now()
			if mustAcquire(t, db, "shop:lock", longTTL); time.Since(began) > 3*time.Second {
				t.Errorf("the second holder waited for %v, want at most 3s", time.Since(began))
			}
		})
	}
}

func TestLead_StaysLeaderUntilItsWorkReturns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		o := recipes.Options{TTL: time.Second}
		ctx, cancel := context.WithCancel(t.Context())
		err := recipes.Lead(ctx, db, "leader", o, func(ctx context.Context, _ uint64) error {
			cancel()
			<-ctx.Done()
			time.Sleep(3 * o.TTL)
			if l, err := recipes.TryAcquire(t.Context(), db, "leader", o); l != nil || err != nil {
				t.Errorf("TryAcquire() during the leader's shutdown = %v, %v; want nil, nil", l, err)
			}
			must(t, commit(t, db, recipes.FromContext(ctx), 0))
			return nil
		})
		if _, led, _ := recipes.Leader(t.Context(), db, "leader"); led || !errors.Is(err, context.Canceled) {
			t.Errorf("Lead() = %v and still leads: %v; want context.Canceled and false", err, led)
		}
	})
}

func TestRequire_CommitsOnlyWhileTheLockIsHeld(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := connect(t, inprocess.OneServer(t, 3))
		l := mustAcquire(t, db, "lock", recipes.Options{TTL: time.Second})
		must(t, commit(t, db, l, 2*time.Second)) // the lock is renewed during each attempt
		l.Release()
		if err := commit(t, db, l, 0); !errors.Is(err, recipes.ErrLost) {
			t.Errorf("Transact() after Release = %v, want ErrLost", err)
		}

		l = mustAcquire(t, db, "lock", longTTL)
		_, err := db.Delete(t.Context(), "lock")
		must(t, err)
		acquireAsIn040(t, db, "lock")
		err = commit(t, db, l, 0)
		if cause := context.Cause(l.Context()); !errors.Is(err, recipes.ErrLost) || !errors.Is(cause, recipes.ErrLost) {
			t.Errorf("Transact() after a takeover = %v and the lock ended with %v, want ErrLost twice", err, cause)
		}
		if n, err := db.Get(t.Context(), "commits"); string(n) != "1" {
			t.Errorf("the number of commits is %q, %v; want 1", n, err)
		}
	})
}

func TestRequire_AcceptsTheTokenOfARenewedLock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := open(t)
		require := func(l *recipes.Lock) error {
			return db.Transact(t.Context(), func(tx *client.Txn) error {
				tx.Require(l.Key(), l.Token())
				tx.Put("report", nil)
				return nil
			})
		}
		first := mustAcquire(t, db, "lock", longTTL)
		time.Sleep(longTTL.TTL)
		must(t, require(first))
		_, err := db.Delete(t.Context(), "lock")
		must(t, err)
		must(t, require(mustAcquire(t, db, "lock", longTTL)))
		for range 2 { // before and after the first holder has noticed
			if err := require(first); !errors.Is(err, client.ErrVersionMismatch) {
				t.Errorf("Transact() with a replaced holder's token = %v, want ErrVersionMismatch", err)
			}
		}
	})
}

// A releaseDelayer dials connections that break when they send a release, and keeps those requests
// for later. The first request that runs a script takes a given time.
type releaseDelayer struct {
	firstScript atomic.Int64 // in nanoseconds
	delayed     chan func()  // each function delivers one request
}

type delayingConn struct {
	net.Conn
	*releaseDelayer
}

func (c delayingConn) Write(b []byte) (int, error) {
	if regexp.MustCompile("[^']leave").Match(b) { // the argument, rather than the script's source
		request := slices.Clone(b)
		c.delayed <- func() { _, _ = c.Conn.Write(request) }
		return 0, errors.New("cut by the test")
	}
	if bytes.Contains(b, []byte("EVAL")) {
		time.Sleep(time.Duration(c.firstScript.Swap(0)))
	}
	return c.Conn.Write(b)
}

// Close only interrupts the client's reader, so that the delayed requests can still be delivered.
func (c delayingConn) Close() error { return c.SetReadDeadline(time.Now()) }

// The first attempt takes so long that the caller gives the lock back. The network delivers that
// release only after the caller has acquired the lock again.
func TestAcquire_IgnoresTheDelayedReleaseOfAnEarlierAttempt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t).Addr()
		o := recipes.Options{TTL: time.Second}
		delayer := &releaseDelayer{delayed: make(chan func(), 1000)}
		delayer.firstScript.Store(int64(o.TTL * 3 / 4))
		db, err := client.Open(t.Context(), client.Options{
			Addresses: []string{addr},
			Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				nc, err := bubble.Dialer(t)(ctx, network, address)
				return delayingConn{nc, delayer}, err
			},
		})
		must(t, err)
		defer db.Close()
		l := mustAcquire(t, db, "lock", o)
		(<-delayer.delayed)()
		time.Sleep(o.TTL)
		must(t, l.Err())
	})
}

func TestOutage_WarnsTheHolderAndKeepsTheWaiters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 1)
		var requests requestCounter
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Observer: &requests})
		o := recipes.Options{TTL: 3 * time.Second}
		holder := mustAcquire(t, db, "leader", o)
		var terms atomic.Int64
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() {
				work := func(context.Context, uint64) error { terms.Add(1); return nil }
				if err := recipes.Lead(t.Context(), db, "leader", o, work); err != nil {
					t.Errorf("Lead() returned %v, want it to outlast the outage", err)
				}
			})
		}
		time.Sleep(1500 * time.Millisecond)
		entry, err := db.GetEntry(t.Context(), "leader")
		must(t, err)
		must(t, cluster.Crash(0))
		wg.Go(func() {
			if err := (recipes.Limiter{DB: db, Rate: 1, Per: time.Second}).Wait(t.Context(), "k", 1); err != nil {
				t.Errorf("Wait() returned %v, want it to outlast the outage", err)
			}
		})
		<-holder.Done()
		if left := time.Until(entry.ExpiresAt); left < o.TTL/11 {
			t.Errorf("the holder was told %v before the lock expired, want a tenth of the TTL", left)
		}
		requests.Store(0)
		time.Sleep(20 * time.Minute)
		if n := requests.Load(); n > 2000 {
			t.Errorf("4 waiters made %d requests during the outage", n)
		}
		_, err = cluster.Restart(0)
		must(t, err)
		if wg.Wait(); terms.Load() != 3 {
			t.Errorf("%d candidates were elected after the outage, want 3", terms.Load())
		}
	})
}

func TestLock_WorksOnAFullNode(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		bubble.Run(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			db := connect(t, inprocess.OneServer(t, nodes, func(c *vegadb.Config) { c.MemoryLimit = 8 << 20 }))
			o := recipes.Options{TTL: time.Second}
			first := mustAcquire(t, db, "lock", o)
			var err error
			for i := 0; err == nil; i++ {
				_, err = db.Put(t.Context(), fmt.Sprint(i), make([]byte, 64<<10))
			}
			// Go above the limit, so that even the smallest write is rejected.
			_, err = db.Do(t.Context(), "EVAL", "#!lua flags=allow-oom\nredis.call('SET', KEYS[1], ARGV[1])",
				1, "ballast", make([]byte, 512<<10))
			must(t, err)
			time.Sleep(3 * o.TTL)
			if _, err := db.Put(t.Context(), "k", nil); !errors.Is(err, client.ErrMemoryLimit) {
				t.Fatalf("Put() = %v, want ErrMemoryLimit", err)
			}
			must(t, context.Cause(first.Context()))
			time.AfterFunc(100*time.Millisecond, first.Release)
			began := time.Now()
			if mustAcquire(t, db, "lock", o); time.Since(began) > o.TTL/4 {
				t.Errorf("the handover took %v, want it not to wait for the TTL", time.Since(began))
			}
		})
	}
}

func TestAcquire_ReturnsPermanentErrors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := inprocess.Open(t, addUser(t, vegadbtest.Start(t).Addr(), authtest.Writer("shop:")))
		_, err := db.List("shop:list").PushRight(t.Context(), "x")
		must(t, err)
		for key, want := range map[string]error{"bank": client.ErrPermission, "shop:list": client.ErrWrongType} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if _, err := recipes.Acquire(ctx, db, key, longTTL); !errors.Is(err, want) || ctx.Err() != nil {
				t.Errorf("Acquire(%q) = %v, want %v immediately", key, err, want)
			}
			cancel()
		}
	})
}

func TestLimiter_PacesManyWaitersWithAFewRequestsEach(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var requests requestCounter
		db := inprocess.Open(t, client.Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Observer: &requests})
		l := recipes.Limiter{DB: db, Rate: 20, Per: time.Second, Burst: 1}
		began := time.Now()
		granted := make([]time.Duration, 100)
		var wg sync.WaitGroup
		for i := range granted {
			wg.Go(func() {
				if err := l.Wait(t.Context(), "k", 1); err != nil {
					t.Errorf("Wait() = %v, want nil", err)
				}
				granted[i] = time.Since(began)
			})
		}
		wg.Wait()
		slices.Sort(granted)
		for i, at := range granted {
			if due := time.Duration(i) * l.Per / 20; at < due || at > due+200*time.Millisecond {
				t.Fatalf("permit %d was granted after %v, want %v", i, at, due)
			}
		}
		if n := requests.Load(); n > 1500 {
			t.Errorf("100 waiters made %d requests, want at most 15 each", n)
		}
	})
}

// Each caller returns as soon as its permit is due. Those that are close enough to reserve their next
// permit directly must not keep the others out.
func TestLimiter_StarvesNoWaiter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := recipes.Limiter{DB: open(t), Rate: 10, Per: time.Second, Burst: 1}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		permits := make([]int, 30)
		var wg sync.WaitGroup
		for i := range permits {
			wg.Go(func() {
				for l.Wait(ctx, "k", 1) == nil {
					permits[i]++
				}
			})
		}
		if wg.Wait(); slices.Min(permits) < 8 {
			t.Errorf("the callers received %v permits, want about 10 each", permits)
		}
	})
}
