//go:build integration || long

package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// These tests check that a follower does what a real replica would, and that the switchover notices
// every kind of difference. See follow_switch_test.go for the fixtures.

// snapshotOf returns the reply to PSYNC for a snapshot with the given records and no checksum.
func snapshotOf(records string) string {
	return snapshotReply("REDIS0012" + records + "\xff\x00\x00\x00\x00\x00\x00\x00\x00")
}

// libraryCode returns a library whose function returns reply.
func libraryCode(name, function string, reply int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s',function()return %d end)", name, function, reply)
}

func (r *vegaNode) loadLibrary(code string) {
	_, err := r.conn.Do("FUNCTION", "LOAD", "REPLACE", code)
	r.must(err)
}

// awaitReply waits until a command in database db returns the given encoded reply.
func (m *migrationTest) awaitReply(db int, command, reply string) {
	c := resptest.Dial(m, m.address, fmt.Sprint("SELECT ", db))
	m.await(func() bool { return c.Do(command) == reply })
}

func TestFollower_ContinuesInTheDatabaseThatTheSnapshotNames(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	old.writeAs(nil, "INCR n")
	old.setReply("PSYNC", snapshotOf("\xfa\x0erepl-stream-db\x013")+encode([]string{"INCR n"}))
	m := startMigration(t, old.Server)
	m.awaitReply(3, "EXISTS n", ":1\r\n")
	m.stop()
	old.setReply("PSYNC", "")
	m.follow()
	old.write("SET later 1")
	m.awaitReply(3, "EXISTS later", ":1\r\n")
	m.expect("EXISTS n later", ":0")
}

func TestFollower_SelectsAgainAfterAnAbortedTransaction(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server, smallValues)
	old.writeAs([]string{"SELECT 3", "SET k v"}, "MULTI", "SELECT 3", "SET big "+oversizedValue, "EXEC", "SET k v")
	m.expectEqual()
}

func TestFollower_KeepsItsStateAcrossASwap(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server)
	old.setReply("PSYNC", "-ERR a second copy is not needed\r\n")
	old.write("SET k v", "SWAPDB 0 2")
	m.awaitReply(2, "KEYS *", resptest.Array(resptest.Bulk("k")))
	m.awaitReply(0, "DBSIZE", ":1\r\n")
	m.expectEqual()
}

// WAIT counts a replica that has acknowledged a write, FAILOVER promotes one with the source's exact
// offset, and SHUTDOWN waits for that offset.
func TestFollower_NeverAcknowledgesAWriteAndLeavesBeforeAShutdown(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server)
	old.write("SET k v")
	m.expectEqual()
	for range 2 { // the first acknowledgment may be older than the write
		old.acknowledged.Store(-1)
		m.await(func() bool { return old.acknowledged.Load() >= 0 })
	}
	if got := old.acknowledged.Load(); got != 1 {
		t.Errorf("acknowledged offset = %d, want 1", got)
	}
	old.mu.Lock()
	link := old.replica
	old.mu.Unlock()
	old.setReply("INFO server", resptest.Bulk("shutdown_in_milliseconds:9000\r\n"))
	m.await(func() bool {
		_, err := io.WriteString(link, "\n")
		return err != nil
	})
}

func TestFollower_StopsCleanlyWhileItReconnects(t *testing.T) {
	t.Parallel()
	vega := startVega(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f := follow.New(follow.Options{
		Source: startFakeRedis(t).Server, Target: redis.Server{Address: vega.address}, Client: vega.db,
		Logf: func(format string, _ ...any) {
			if strings.Contains(format, "now replaying") {
				resptest.Dial(t, vega.address, "CLIENT KILL TYPE normal SKIPME yes")
			} else if strings.Contains(format, "was lost") {
				cancel()
			}
		},
	})
	if err := f.Run(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Run = %v, want context.Canceled", err)
	}
}

func TestFollower_ReplacesTheLibrariesInASecondCopy(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	// A library's record consists of its opcode, a 14-bit length and the code.
	serve := func(code string) { old.setReply("PSYNC", snapshotOf(fmt.Sprintf("\xf5\x40%c%s", len(code), code))) }
	serve(libraryCode("a", "f", 1))
	m := startMigration(t, old.Server)
	m.expect("FCALL f 0", ":1")
	m.stop()
	serve(libraryCode("b", "f", 2))
	m.follow()
	m.expect("FCALL f 0", ":2")
}

func TestMigration_KeepsTheUnionOfAClustersLibraries(t *testing.T) {
	t.Parallel()
	first := startFakeRedis(t)
	second := startFakeRedis(t)
	splitSlots(first, second, 8192)
	first.data.loadLibrary(libraryCode("shared", "f", 1))
	first.data.loadLibrary(libraryCode("own", "g", 2))
	second.data.loadLibrary(libraryCode("shared", "f", 1))
	m := startMigration(t, first.Server)
	first.write("FUNCTION FLUSH", "SET b 1")
	m.expectEqual()
	m.expect("FCALL f 0", ":1")
}

func TestMigration_DeletesVegaDBsOwnLibraryOnlyWithReplace(t *testing.T) {
	t.Parallel()
	m := &migrationTest{vegaNode: startVega(t), source: startFakeRedis(t).Server}
	m.loadLibrary(libraryCode("mine", "f", 1))
	migration := follow.Migration{Options: follow.Options{Source: m.source, Target: m.target(), Client: m.db}}
	if err := migration.Run(t.Context(), m.shards()); err == nil || !strings.Contains(err.Error(), "--replace") {
		t.Errorf("Run = %v, want an error that suggests --replace", err)
	}
}

func TestMigration_ReplacesNothingUntilTheSourceSendsASnapshot(t *testing.T) {
	t.Parallel()
	first := startFakeRedis(t)
	second := startFakeRedis(t)
	splitSlots(first, second, 8192)
	m := &migrationTest{vegaNode: startVega(t), source: first.Server}
	m.expect("SET mine 1", `+"OK"`)
	run := func(reply string) {
		first.setReply("PSYNC", reply)
		second.setReply("PSYNC", reply)
		migration := follow.Migration{Options: follow.Options{
			Source: m.source, Target: m.target(), Client: m.db, Replace: true, Logf: t.Logf,
			Load: loader.LoadOptions{Store: loader.StoreIn(m.db, false)},
		}}
		if err := migration.Run(t.Context(), m.shards()); err == nil {
			t.Errorf("Run succeeded with the reply %q, want an error", reply)
		}
	}
	run("-ERR unknown command\r\n")
	m.expect("EXISTS mine", ":1")
	run(snapshotOf("") + "*x\r\n")
	m.expect("EXISTS mine", ":0")
}

// Each case changes VegaDB behind the follower's back, in a way that the key counts cannot reveal.
func TestSwitch_AndCompareNoticeEveryDifference(t *testing.T) {
	t.Parallel()
	for want, change := range map[string][]string{
		`database 3, "k": its value is different`:     {"SELECT 3", "APPEND k x"},
		`database 3, "k": missing in VegaDB`:          {"SELECT 3", "DEL k"},
		`database 3, "k": its time to live`:           {"SELECT 3", "PERSIST k"},
		`database 7, "k": only in VegaDB`:             {"SELECT 7", "SET k v"},
		`function library "a": missing in VegaDB`:     {"FUNCTION FLUSH"},
		`function library "a": its code is different`: {fmt.Sprintf("FUNCTION LOAD REPLACE %q", libraryCode("a", "f", 2))},
		`function library "b": only in VegaDB`:        {fmt.Sprintf("FUNCTION LOAD %q", libraryCode("b", "g", 1))},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			old := startFakeRedis(t)
			old.write("SELECT 3", "SET k v EX 1000")
			old.data.loadLibrary(libraryCode("a", "f", 1))
			m := startMigration(t, old.Server)
			m.loadLibrary(libraryCode("a", "f", 1)) // the fake's snapshot has no libraries
			resptest.Dial(t, m.address, change...)
			r, err := follow.Switch(t.Context(), m.shards(), m.target(), follow.SwitchOptions{Pause: time.Minute})
			if !errors.Is(err, follow.ErrDifferent) || len(r.Different) != 1 || !strings.HasPrefix(r.Different[0], want) {
				t.Errorf("Switch reported %q, %v; want ErrDifferent with one difference", r.Different, err)
			}
			compared, err := follow.Compare(t.Context(), m.shards(), m.target(), 1, nil)
			if !strings.Contains(fmt.Sprint(compared.Differences, compared.DifferentLibraries), want) {
				t.Errorf("Compare = %+v, %v; want the difference", compared, err)
			}
			if r, err := m.switchOver(true); err != nil || !slices.ContainsFunc(r.Different, func(d string) bool {
				return strings.HasPrefix(d, want)
			}) {
				t.Errorf("the forced Switch reported %q, %v; want success with the difference", r.Different, err)
			}
		})
	}
}
