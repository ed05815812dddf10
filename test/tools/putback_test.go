//go:build integration || long

package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover writing saved data back into a running cluster, with putback.Put (for backups
// and undo) and package loader. A value that is too large for one request is staged: it is sent in
// chunks to hidden staging keys and then installed atomically. Put counts a key as missing if it
// was in the backup but not in the cluster, and as gone if it disappeared again before Put
// finished.
//
// The tests use these helpers:
//   - start(t, nodes, partitions) starts a cluster and returns it with a client, and startNode(t,
//     partitions) starts a single node that can be restarted.
//   - run(t, db, words(...)) executes commands that must succeed and returns the last reply.
//   - startFollower keeps a standby, a read-only copy of a cluster, up to date. Its awaitEqual
//     method waits until both hold the same data.
//   - loader.StoreIn(db, ifAbsent) returns a function that writes records to db.
//   - must(v, err) returns v and panics on an error; must(0, err) checks a lone error.
//   - bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
//     time.

const smallestValueLimit = 16 << 10

func tightLimits(c *vegadb.Config) { c.MaxValueBytes, c.WorkLimit = smallestValueLimit, 20_000 }

// oversizedValueScripts maps each type to a Lua snippet that runs 40 times, with n = 1, 2 and so
// on. The snippet grows the key k beyond the size that tightLimits allows for one request. The
// variable big is an element of exactly the maximum size.
var oversizedValueScripts = map[string]string{
	"string": `if n == 1 then call('SETBIT', k, 8 * 8000 - 1, 1) call('SETRANGE', k, 16000, 'x') end
		call('APPEND', k, big)`,
	"list": `call('RPUSH', k, big, '', n, -n)`,
	"set":  `call('SADD', k, big .. big) for i = 1, 50 do call('SADD', k, n * 100 + i) end`,
	"zset": `call('ZADD', k, n % 2 == 0 and 'inf' or '-inf', big, 1 / n, n)`,
	"hash": `call('HSET', k, big, big, n, n) call('HPEXPIRE', k, 1e9 + n, 'FIELDS', 1, n % 2 == 0 and big or n)`,
	"stream": `if n == 1 then call('XGROUP', 'CREATE', k, 'busy', 0, 'MKSTREAM') end
		call('XGROUP', 'CREATE', k, 'group' .. n, '$')
		call('XGROUP', 'CREATECONSUMER', k, 'group' .. n, big)
		for i = 1, 100 do call('XADD', k, n .. '-' .. i, 'f', i) end
		call('XREADGROUP', 'GROUP', 'busy', 'consumer' .. n, 'STREAMS', k, '>')
		for i = 1, 100, 2 do call('XDEL', k, n .. '-' .. i) end
		call('XNACK', k, 'busy', 'FAIL', 'IDS', 1, n .. '-4')
		if n == 40 then -- one entry that is larger than a chunk, with the last possible id
			local fields = {}
			for i = 1, 20 do fields[i] = big end
			call('XADD', k, '18446744073709551615-18446744073709551615', unpack(fields))
		end`,
	"MBbloom--": `if n == 1 then call('BF.RESERVE', k, 0.0001, 250000) end call('BF.ADD', k, n)`,
	"ReJSON-RL": `if n == 1 then call('JSON.SET', k, '$', '{}') end
		call('JSON.SET', k, '$.m' .. n, '"' .. string.rep('\\u0001', 2500) .. '"')`,
}

// fillOversizedValues creates one key of each type. The keys are in different databases and have
// unusual names.
func fillOversizedValues(t *testing.T, db *client.Client) {
	t.Helper()
	names := []string{"{}", "}{", "{a}{b}", "", "\x00db3", "\x00db-staging-\x00", "{{", strings.Repeat("k", wire.MaxKeyBytes)}
	for i, typ := range types.Table().Types() {
		lua, ok := oversizedValueScripts[typ.Name]
		if !ok {
			t.Fatalf("oversizedValueScripts has no entry for type %s", typ.Name)
		}
		script := fmt.Sprintf(`local call, k, n = redis.call, KEYS[1], tonumber(ARGV[1])
			local big = string.format('%%02d', n) .. string.rep('v', %d) %s
			return call('PEXPIRE', k, 1e9)`, smallestValueLimit-2, lua)
		// The arithmetic only spreads the keys over the databases. AppendKey encodes the database
		// number into the key.
		key := string(database.AppendKey(nil, (2*i)%database.Low+i/7, []byte(names[i%len(names)])))
		// Build the value under a short name and rename it afterward, because a long key makes
		// every command expensive.
		short := fmt.Sprintf("%s-%d", database.Prefix((2*i)%database.Low+i/7), i)
		for n := 1; n <= 40; n++ {
			run(t, db, words("EVAL", script, 1, short, n))
		}
		run(t, db, words("RENAME", short, key))
	}
}

func TestPut_ChangesNothingIfADatabaseIsMissing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		open := func(databases int) *client.Client {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.Databases = databases })
			return inprocess.Open(t, client.Options{Addresses: []string{node.Addr()}})
		}
		from, to := open(300), open(100)
		run(t, from, words("EVAL", "redis.call('SELECT', 299) return redis.call('SET', 'k', 'v')", 0))
		run(t, to, words("SET", "newer", "v"))
		_, err := putback.Put(t.Context(), to, backUp(t, from), putback.Options{Mode: putback.Exact, Now: time.Now})
		if err == nil || !strings.Contains(err.Error(), "from 100 to at least 300") {
			t.Errorf("Put returned %v, want an error that names the number of databases", err)
		}
		if _, err := to.Get(t.Context(), "newer"); err != nil {
			t.Errorf("the failed Put deleted a key: %v", err)
		}
	})
}

func backUp(t *testing.T, db *client.Client) *backup.Backup {
	t.Helper()
	fs := vfs.NewMem()
	must(backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{}))
	return open(t, fs, "/b")
}

// Oversized values of every type must reach a cluster with tight limits in three ways: through
// putback.Put, through a standby that follows that Put, and through a standby's initial copy.
func TestPutBack_RestoresTheExtremesOfEveryType(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := start(t, 1, 1)
		_, to := start(t, 1, 3, tightLimits)
		_, early := start(t, 1, 2, tightLimits)
		_, late := start(t, 1, 2, tightLimits)
		fillOversizedValues(t, from)
		following := startFollower(t, &standby.Follower{Source: to, Target: early})
		following.await()
		result, err := putback.Put(t.Context(), to, backUp(t, from), putback.Options{Now: time.Now})
		if err != nil {
			t.Fatalf("Put: %.300v", err)
		}
		defer result.Close()
		if counts := result.Total(); counts.Missing != len(oversizedValueScripts) || counts.Gone != 0 {
			t.Fatalf("Put = %+v; want all keys counted as missing, and none as gone", counts)
		}
		if err := diffClusters(t.Context(), from, to); err != nil {
			t.Errorf("the clusters differ after Put: %.600v", err)
		}
		again, err := putback.Put(t.Context(), to, backUp(t, from), putback.Options{Now: time.Now})
		if err != nil {
			t.Fatalf("a second Put: %.300v", err)
		}
		defer again.Close()
		if counts := again.Total(); counts.Unchanged != len(oversizedValueScripts) {
			t.Errorf("a second Put = %+v; want all keys unchanged", counts)
		}
		following.awaitEqual()
		startFollower(t, &standby.Follower{Source: from, Target: late}).awaitEqual()
	})
}

// longList returns a list of n elements of 1 KB each.
func longList(n int) *rdb.Value {
	v := &rdb.Value{Type: rdb.List}
	for i := range n {
		v.Elements = append(v.Elements, rdb.Element{Value: fmt.Appendf(nil, "%1000d", i)})
	}
	return v
}

// send executes one command generated by loader.Stage.
func send(ctx context.Context, db *client.Client, args [][]byte) error {
	reply, err := db.DoKey(ctx, args[2], args, false, 2)
	if err == nil && reply[0] == '-' {
		err = errors.New(string(reply))
	}
	return err
}

// A large value is staged in several chunks, with a split, SWAPDB, a backup and a failover in
// between. Clients must see only the old value until the final command installs the new one.
func TestStage_ValueAppearsAtomicallyAfterAFailoverAndASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, db := start(t, 3, 1)
		key := []byte("jobs") // its slot moves to the new partition
		run(t, db, words("RPUSH", "jobs", "old"))
		// One of these events runs after each chunk, in order.
		between := []func(){
			func() { split(t, db, 0) },
			func() { run(t, db, words("SWAPDB", 1, 2), words("SWAPDB", 0, 1), words("SWAPDB", 0, 1)) },
			func() {
				for e, err := range backUp(t, db).All(t.Context()) {
					if err != nil || string(e.Key) != "jobs" {
						t.Errorf("the backup contains %q (error: %v), want only the key jobs", e.Key, err)
					}
				}
			},
			func() {
				leader := must(db.Topology(t.Context())).Partitions[1].Leader
				for _, n := range cluster.Nodes() {
					if n.Addr() == must(db.Topology(t.Context())).Nodes[leader].Address {
						vegadbtest.Stop(t, n)
					}
				}
			},
		}
		sum := must(loader.Stage(key, longList(1200), func(args [][]byte) error {
			err := send(t.Context(), db, args)
			keys := 0
			for _, err := range db.Scan(t.Context(), client.WithAllDatabases(), client.WithKeysOnly(), client.WithAllTypes()) {
				keys += must(1, err)
			}
			if n, all := run(t, db, words("LLEN", "jobs")), must(db.Count(t.Context(), client.WithAllDatabases())); n != int64(1) || all != 1 || keys != 1 {
				t.Errorf("before the install: LLEN = %v, %d keys counted, %d keys listed; want 1 of each",
					n, all, keys)
			}
			if len(between) > 0 {
				between[0]()
				between = between[1:]
			}
			return err
		}))
		expiry := time.Now().Add(time.Hour).UnixMilli()
		must(0, send(t.Context(), db, loader.InstallCommand(key, sum, expiry, false)))
		if n, at := run(t, db, words("LLEN", "jobs")), run(t, db, words("PEXPIRETIME", "jobs")); n != int64(1200) || at != expiry {
			t.Errorf("after the install: LLEN = %v, PEXPIRETIME = %v; want 1200 and %d", n, at, expiry)
		}
	})
}

// The chunks of an interrupted value are held in staging keys. They must be invisible to clients
// and backups, and be freed after command.StagingLifetime.
func TestStage_InterruptedValueLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n := startNode(t, 1)
		key := []byte("jobs")
		steps := 0
		errGone := errors.New("the client is gone")
		var next [][]byte
		_, err := loader.Stage(key, longList(1000), func(args [][]byte) error {
			if steps++; steps == 3 {
				next = args
				return errGone
			}
			return send(t.Context(), n.db, args)
		})
		if err != errGone || n.Facts().Memory.UsedBytes < 400_000 {
			t.Fatalf("Stage returned %v with %d bytes in use, want the injected error and at least 400,000 bytes",
				err, n.Facts().Memory.UsedBytes)
		}
		if counted, saved := n.Facts().Node.Keys, backUp(t, n.db).Entries; counted != 0 || saved != 0 {
			t.Errorf("the node counts %d keys and a backup contains %d, want 0 for both", counted, saved)
		}
		// The staging keys must be unreachable by name, whether through a read, a write or a
		// transaction.
		value, buffer := database.StagingKeys(key)
		for _, hidden := range []string{string(value), string(buffer)} {
			_, readErr := n.db.Do(t.Context(), "TYPE", hidden)
			_, writeErr := n.db.Put(t.Context(), hidden, nil)
			_, execErr := n.db.Do(t.Context(), "VEGA", "EXEC", 1, "k", "*", 2, "TYPE", hidden)
			if !errors.Is(readErr, client.ErrInvalidArgument) || !errors.Is(writeErr, client.ErrInvalidArgument) ||
				execErr == nil {
				t.Errorf("accessing the staging key %q returned %v, %v, %v; want three errors",
					hidden, readErr, writeErr, execErr)
			}
		}
		conn := dial(t, n.Addr())
		must(conn.Do("ACL", "SETUSER", "writer", "on", "nopass", "~*", "+@write"))
		must(conn.Do("AUTH", "writer", "password"))
		if _, err := conn.Do("VEGA", "STAGE", "k", "0", ""); !strings.HasPrefix(fmt.Sprint(err), "NOPERM") {
			t.Errorf("VEGA STAGE as a non-administrator = %v, want NOPERM", err)
		}
		time.Sleep(command.StagingLifetime)
		suite.Eventually(t, "the memory is free", func() bool { return n.Facts().Memory.UsedBytes < 100_000 })
		if err := send(t.Context(), n.db, next); !strings.HasPrefix(fmt.Sprint(err), "-TRYAGAIN") {
			t.Errorf("sending a chunk after the staging key expired = %v, want TRYAGAIN", err)
		}
	})
}

func TestPutBack_FillsMostOfTheMemoryWithOneValueOrKeepsTheOldOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, policy := range []string{"noeviction", "volatile-ttl"} {
			_, db := start(t, 1, 1, func(c *vegadb.Config) { c.MemoryLimit, c.Eviction = 4<<20, policy })
			store := func(elements int) (err error) {
				r := loader.Record{Key: []byte("jobs"), Value: rdb.Dump(longList(elements)), Typed: true}
				storeErr := loader.StoreIn(db, false)(t.Context(), []loader.Record{r}, func(_ int, recordErr error) {
					err = recordErr
				})
				return errors.Join(err, storeErr)
			}
			run(t, db, words("RPUSH", "jobs", "old"))
			// Each element is 1 kB, so 6,000 exceed the 4 MiB limit.
			if err := store(6000); err == nil || run(t, db, words("LLEN", "jobs")) != int64(1) {
				t.Errorf("%s: storing a value above the memory limit returned %v, want an error and the "+
					"old value intact", policy, err)
			}
			// The second value does not fit in memory alongside the first.
			for _, elements := range []int{2800, 2801} {
				if err := store(elements); err != nil || run(t, db, words("LLEN", "jobs")) != int64(elements) {
					t.Errorf("%s: the list of %d elements was not stored (error: %v)", policy, elements, err)
				}
			}
		}
	})
}

func TestUndo_CountsNoErrorsWhenItSucceeds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, db := start(t, 4, 4) // each partition is absent from one node
		fill(t, db, 50)
		for _, n := range cluster.Nodes() {
			must(0, n.Snapshot(t.Context()))
		}
		run(t, db, words("FLUSHALL"))
		past := must(undo.Open(t.Context(), db))
		plan := must(past.Plan(t.Context(), must(past.Events(t.Context()))[0].Before()))
		must(plan.Write(t.Context(), backup.Local(vfs.NewMem(), "/b"), undo.Selection{}, backup.Options{}))
		time.Sleep(2 * time.Second) // let the connections publish their counters
		for _, n := range cluster.Nodes() {
			for _, c := range n.Facts().Commands {
				if strings.Contains(c.Name, "HISTORY") && c.Errors > 0 {
					t.Errorf("command statistics = %+v, want no errors", c)
				}
			}
		}
	})
}

func TestLoad_NonAdministratorIsLimitedToOneRequestPerValue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := func(maxValue func(*vegadb.Config), elements int) (err error) {
			n := vegadbtest.Start(t, maxValue)
			must(dial(t, n.Addr()).Do("ACL", "SETUSER", "writer", "on", "nopass", "~*", "+@all", "-@admin"))
			writer := inprocess.Open(t, client.Options{
				Addresses: []string{n.Addr()}, Username: "writer", Password: "password", Timeout: time.Minute,
			})
			r := loader.Record{Key: []byte("jobs"), Value: rdb.Dump(longList(elements)), Typed: true}
			storeErr := loader.StoreIn(writer, false)(t.Context(), []loader.Record{r}, func(_ int, recordErr error) {
				err = recordErr
			})
			if err == nil && run(t, writer, words("LLEN", "jobs")) != int64(elements) {
				t.Errorf("the list of %d elements is incomplete", elements)
			}
			return errors.Join(err, storeErr)
		}
		if err := store(func(c *vegadb.Config) { c.MaxValueBytes = 32 << 20 }, 17_000); err != nil {
			t.Errorf("storing a 17 MB list failed: %v", err)
		}
		if err := store(tightLimits, 2000); !strings.Contains(fmt.Sprint(err), "only an administrator") {
			t.Errorf("storing a list above the size limit = %v, want an error that asks for an administrator", err)
		}
	})
}

// When a batch of records is retried, the keys written by the first attempt must not be reported as
// already present.
func TestLoad_RetryDoesNotReportItsOwnWritesAsPresent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, db := start(t, 1, 1, tightLimits)
		run(t, db, words("SET", "kept", "new"))
		in := recordList{
			{Key: []byte("kept")},
			{Key: []byte("missing")},
			{Key: []byte("staged"), Value: make([]byte, 2*smallestValueLimit), Accepted: true},
		}
		store := loader.StoreIn(db, true)
		// The first attempt stores the records but then reports this error, which forces a retry.
		failure := error(client.ErrUnavailable)
		var present []string
		must(0, loader.Load(t.Context(), &in, loader.LoadOptions{
			Store: func(ctx context.Context, records []loader.Record, fail func(int, error)) (err error) {
				err = errors.Join(store(ctx, records, fail), failure)
				failure = nil
				return err
			},
			Concurrency: 1, Now: time.Now,
			OnPresent: func(key []byte, _ bool) { present = append(present, string(key)) },
		}, new(loader.Progress)))
		if fmt.Sprint(present) != "[kept]" {
			t.Errorf("keys reported as present = %q, want only kept", present)
		}
	})
}

// A value that has to be staged is written after the rest of its batch, but must keep its place.
func TestLoad_KeepsTheOrderOfAStagedValue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, db := start(t, 1, 1, tightLimits)
		for ifAbsent, want := range map[bool]string{false: "string", true: "list"} {
			run(t, db, words("DEL", "k"))
			in := recordList{{Key: []byte("k"), Value: rdb.Dump(longList(1200)), Typed: true}, {Key: []byte("k")}}
			must(0, loader.Load(t.Context(), &in, loader.LoadOptions{Store: loader.StoreIn(db, ifAbsent)},
				new(loader.Progress)))
			if got := must(db.Do(t.Context(), "TYPE", "k")); got != want {
				t.Errorf("with ifAbsent = %v, the key holds a %s, want a %s", ifAbsent, got, want)
			}
		}
	})
}

// recordList is a loader.Reader.
type recordList []loader.Record

func (l *recordList) Read(r *loader.Record) error {
	if len(*l) == 0 {
		return io.EOF
	}
	*r, *l = (*l)[0], (*l)[1:]
	return nil
}
