package undo_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func connect(t *testing.T, addrs ...string) *client.Client {
	db := must(client.Open(t.Context(), client.Options{Addresses: addrs, Timeout: time.Minute}))
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func do(ctx context.Context, db *client.Client, args ...string) error {
	raw := make([][]byte, len(args))
	for i := range args {
		raw[i] = []byte(args[i])
	}
	reply, err := db.DoRaw(ctx, raw, false, 2)
	if err == nil && reply[0] == '-' {
		err = fmt.Errorf("%s", reply)
	}
	return err
}

// stateAt returns the strings at a target.
func stateAt(t *testing.T, past *undo.Past, target undo.Target) map[string]string {
	t.Helper()
	dir := backup.Local(vfs.NewMem(), "/b")
	plan, err := past.Plan(t.Context(), target)
	if err == nil {
		_, err = plan.Write(t.Context(), dir, undo.Selection{}, backup.Options{})
	}
	if err != nil {
		t.Fatalf("%v: %v", target, err)
	}
	state := map[string]string{}
	for e, err := range must(backup.Open(dir)).All(t.Context()) {
		if _, twice := state[string(e.Key)]; twice || err != nil {
			t.Fatalf("%v: key %q, twice: %v, %v", target, e.Key, twice, err)
		}
		state[string(e.Key)] = string(e.Value)
	}
	return state
}

// transfer moves money, and notes that in the teller's journal. The three keys are mostly in different partitions.
const transfer = `redis.call('DECRBY', KEYS[1], ARGV[1]); redis.call('INCRBY', KEYS[2], ARGV[1])
return redis.call('APPEND', KEYS[3], KEYS[1] .. ' ' .. KEYS[2] .. ' ' .. ARGV[1] .. ' ' .. ARGV[2] .. '\n')`

const tellers, accounts = 3, 20

// bank runs transfers. It remembers the states at moments without any.
type bank struct {
	*testing.T
	db     *client.Client
	random *rand.Rand
	quiet  map[int64]map[string]string // by unix ms
	begun  time.Time
}

func newBank(t *testing.T, addrs ...string) *bank {
	seed := time.Now().UnixNano()
	t.Log("seed", seed)
	return &bank{t, connect(t, addrs...), rand.New(rand.NewSource(seed)), map[int64]map[string]string{}, time.Now()}
}

// during runs transfers while work does, and at least a few.
func (b *bank) during(work func()) {
	done := make(chan struct{})
	var all sync.WaitGroup
	for teller := range tellers {
		random := rand.New(rand.NewSource(b.random.Int63()))
		all.Go(func() {
			for n := 0; ; n++ {
				account := func() string { return fmt.Sprint("account:", random.Intn(accounts)) }
				// After an error, the journal tells whether the transfer has happened.
				_ = do(b.Context(), b.db, "EVAL", transfer, "3", account(), account(), fmt.Sprint("journal:", teller),
					fmt.Sprint(random.Intn(100)), fmt.Sprint(time.Now().UnixMilli()))
				select {
				case <-done:
					if n >= 5 {
						return
					}
				case <-time.After(time.Millisecond): // keeps the history short
				}
			}
		})
	}
	defer all.Wait()
	defer close(done)
	work()
}

// rest notes the present state, and a time after it.
func (b *bank) rest() map[string]string {
	state := map[string]string{}
	must(backup.Scan(b.Context(), b.db, backup.Options{}, func(e backup.Entry) error {
		state[string(e.Key)] = string(e.Value)
		return nil
	}))
	at := time.Now().Add(clockError)
	b.quiet[at.UnixMilli()] = state
	time.Sleep(time.Until(at.Add(clockError)))
	return state
}

// clockError is how much a node's clock, which it corrects in steps, may differ from the system's.
const clockError = 20 * time.Millisecond

// audit checks that the balances are the sums of the journals, which have no transfer that began after a time.
func (b *bank) audit(state, final map[string]string, at int64) (transfers int) {
	b.Helper()
	balances := map[string]int{}
	for key, value := range state {
		if strings.HasPrefix(key, "account:") {
			balances[key] += must(strconv.Atoi(value))
			continue
		}
		if !strings.HasPrefix(final[key], value) {
			b.Fatalf("at %d: %s is no prefix of the final one", at, key)
		}
		for line := range strings.Lines(value) {
			fields := strings.Fields(line)
			balances[fields[0]] += must(strconv.Atoi(fields[2]))
			balances[fields[1]] -= must(strconv.Atoi(fields[2]))
			if began := must(strconv.ParseInt(fields[3], 10, 64)); began > at+clockError.Milliseconds() {
				b.Fatalf("at %d: there is a transfer of %d", at, began)
			}
			transfers++
		}
	}
	maps.DeleteFunc(balances, func(_ string, difference int) bool { return difference == 0 })
	if len(balances) > 0 {
		b.Fatalf("at %d: a transfer is torn: %v", at, balances)
	}
	return transfers
}

// flushAndCheck restores the state before a flush, the quiet moments, and so many others.
func (b *bank) flushAndCheck(from *client.Client, points int) {
	final := b.rest()
	ended := time.Now()
	for attempt := 1; ; attempt++ { // a busy machine may cause an election
		err := b.db.Flush(b.Context())
		if err == nil {
			break
		}
		if attempt == 5 {
			b.Fatal(err)
		}
	}
	b.during(func() {})
	past := must(undo.Open(b.Context(), from))
	events := slices.DeleteFunc(must(past.Events(b.Context())), func(e undo.Event) bool { return e.ID == 0 })
	if len(events) == 0 || events[0].Command != "FLUSHALL" || events[0].User != "default" {
		b.Fatalf("events: %+v", events)
	}
	if got := stateAt(b.T, past, events[0].Before()); !maps.Equal(got, final) {
		b.Errorf("the state before the flush has %d keys and is not the final one", len(got))
	}
	for at, want := range b.quiet {
		if got := stateAt(b.T, past, undo.At(time.UnixMilli(at))); !maps.Equal(got, want) {
			b.Errorf("the state at the quiet moment %d differs", at)
		}
	}
	sizes := map[int]bool{}
	for i := range points {
		at := b.begun.UnixMilli() + b.random.Int63n(ended.Sub(b.begun).Milliseconds())
		if i%2 == 1 { // the hard cases
			at = past.Bases[b.random.Intn(len(past.Bases))].Time + b.random.Int63n(3) - 1
		}
		sizes[b.audit(stateAt(b.T, past, undo.At(time.UnixMilli(at))), final, at)] = true
	}
	b.Logf("%d partitions, %d bases, %d transfers, %d different states",
		len(past.Ends), len(past.Bases), b.audit(final, final, ended.UnixMilli()), len(sizes))
}

func onDisk(t *testing.T, partitions int) func(*vegadb.Config) {
	dir := t.TempDir()
	return func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Fsync, c.Partitions = false, dir, "never", partitions }
}

func checkSingleNode(t *testing.T, snapshots, points int) {
	node := vegadbtest.Start(t, onDisk(t, 3))
	b := newBank(t, node.Addr())
	b.during(func() {})
	b.rest()
	b.during(func() {
		for range snapshots {
			must(0, node.Snapshot(t.Context()))
		}
	})
	b.flushAndCheck(b.db, points)
}

func TestRestore_TearsNoTransferOnASingleNode(t *testing.T) {
	t.Parallel()
	checkSingleNode(t, 3, 10)
}

// split splits a partition, and waits until the cluster has so many.
func split(t *testing.T, db *client.Client, partition, partitions int) {
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if _, err := db.Admin(t.Context(), fmt.Appendf(nil, `{"op":"split","partition":%d,"force":true}`, partition)); err == nil {
			break
		}
	}
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if topology, _ := db.Topology(t.Context()); len(topology.Partitions) >= partitions {
			return
		}
	}
	t.Fatalf("partition %d is not split", partition)
}

func TestRestore_TearsNoTransferInAClusterThatSplits(t *testing.T) {
	t.Parallel()
	cluster := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Partitions = 2 })
	b := newBank(t, cluster.Addrs()...)
	b.during(func() { must(0, cluster.Nodes()[0].Snapshot(t.Context())) })
	b.during(func() { split(t, b.db, 1, 3) })
	b.rest()
	b.during(func() { must(0, cluster.Nodes()[1].Snapshot(t.Context())) })
	b.flushAndCheck(connect(t, cluster.Nodes()[1].ProxyAddr()), 6)
}
