package redo_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A change log record stores the outcome of a command as ops, which are low-level changes such as
// "put this value". These tests produce records with a commandtest.Executor, which runs commands
// against an in-memory table without a server. Its Data field is the table, Now is a fake clock and
// Index is the current log index. In commandtest.New, types.Table() supplies the definitions of all
// commands, and 2 selects RESP2 replies.

// record executes a command line and returns the change log record that it produces.
func record(x *commandtest.Executor, line string) *changelog.Record {
	var e command.Effects
	e.Reset(x.Now)
	x.Applier.SetEffects(&e)
	x.Line(line)
	return &changelog.Record{Index: x.Index, Time: x.Now, Ops: e.Ops}
}

// The change log records the outcome of a command, so conditions are resolved and relative times
// become absolute. Each case holds a command and the expected "database command" in the log, or ""
// if the command changes nothing. The cases run in order on one table. In the expected text, "…"
// stands for a DUMP payload and "?" for a randomly chosen member.
func TestEffects_AreCommandsWithoutConditions(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	large := strings.Repeat("v", 5000)
	for _, c := range [][2]string{
		// The executor's clock stays at 1700000000000 ms, so EX 10 becomes this absolute time.
		{"SET k v NX EX 10", "0 SET k v PXAT 1700000010000"},
		{"SET k w NX", ""},
		{"SET k 7 KEEPTTL", "0 SET k 7 PXAT 1700000010000"},
		{"INCR k", "0 SET k 8 PXAT 1700000010000"},
		{"APPEND k 1", "0 APPEND k 1"},
		{"EXPIRE k 5 GT", ""},
		{"EXPIRE k 5 LT", "0 PEXPIREAT k 1700000005000"},
		{"PERSIST k", "0 PERSIST k"},
		{"EXPIRE k -1", "0 DEL k"},
		{"DEL k", ""},
		// The expiry is in the past and k does not exist, so nothing changes.
		{"SET k v PXAT 5", ""},
		{"APPEND k new", "0 SET k new"},
		// This fails because k is a string.
		{"LPUSH k x", ""},
		{"sadd s a a", "0 SADD s a a"},
		{"SADD s a", ""},
		// Popping the only member deletes the set.
		{"SPOP s", "0 DEL s"},
		{"SADD s a b", "0 SADD s a b"},
		{"SORT s ALPHA STORE l", "0 RESTORE l 0 … ABSTTL REPLACE"},
		{"SPOP s", "0 SREM s ?"},
		{"XADD x MAXLEN 5 * f v", "0 XADD x MAXLEN 5 1700000000000-0 f v"},
		// An approximate trim (~) depends on the size of the entries, but a replay ignores their
		// size. Where large entries affect the result, the trim is therefore recorded as an exact
		// one.
		{"XADD y 1 f " + large, "0 XADD y 1-0 f " + large},
		{"XADD y NOMKSTREAM MAXLEN ~ 1 LIMIT 5 2 f " + large, "0 XADD y maxlen 1 2-0 f " + large},
		{"XADD y IDMP p i MINID ~ 3 * f " + large, "0 XADD y minid 1700000000000-0 IDMP p i * f " + large},
		{"XADD y MAXLEN ~ 5 * f v", "0 XADD y MAXLEN ~ 5 1700000000000-1 f v"},
		{"XTRIM y MAXLEN ~ 1 DELREF", "0 XTRIM y maxlen 1 delref"},
		// "\x00db3l" is the internal name of key l in database 3, and VEGA MOVE is the internal
		// form of MOVE.
		{`RPUSH "\x00db3l" a`, "3 RPUSH l a"},
		{`VEGA MOVE "\x00db3l" "\x00db4l"`, "3 MOVE l 4"},
	} {
		got := ""
		err := redo.EachCommand(x.Commands, record(x, c[0]), func(c *changelog.Command) {
			switch string(c.Args[0]) {
			case "RESTORE":
				c.Args[3] = []byte("…")
			case "SREM":
				c.Args[2] = []byte("?")
			}
			got += fmt.Sprintf("%d %s", c.Database, bytes.Join(c.Args, []byte(" ")))
		})
		if got != c[1] || err != nil {
			t.Errorf("commands recorded for %s = %q, want %q (error: %v)", c[0], got, c[1], err)
		}
	}
}

// A call without a version is replayed with version 1 behavior, which would misread this RESTORE.
func TestEffects_OfARestoreInShortFormReplayCorrectly(t *testing.T) {
	for _, version := range []clusterversion.Version{clusterversion.V5, clusterversion.V6} {
		replayRestoreInShortForm(t, version)
	}
}

func replayRestoreInShortForm(t *testing.T, version clusterversion.Version) {
	x := commandtest.New(t, types.Table(), 2)
	x.Version = version
	x.Line("XADD s 1 f " + strings.Repeat("x", 16378) + " status ok")
	want := valueOf(t, x, "s")
	var e command.Effects
	e.Reset(x.Now)
	x.Applier.SetEffects(&e)
	x.Run(append(bytes.Fields([]byte("RESTORE k 0")), rdb.Dump(want)))
	replayed := commandtest.New(t, types.Table(), 2)
	err := replayed.Commands.Apply(replayed.Data, 1, append(command.Begin(nil), e.Ops...), nil)
	if err != nil || !valueOf(t, replayed, "k").Equal(want) {
		t.Errorf("at version %d, the replayed stream differs from the restored one (error: %v)", version, err)
	}
}

// contents describes every unexpired key in a table by its kind, its expiry and, if versions is
// set, its version.
func contents(x *commandtest.Executor, versions bool) map[string]string {
	all := map[string]string{}
	view := x.Data.NewView()
	defer view.Close()
	for entries := view.Next(nil); len(entries) > 0; entries = view.Next(entries[:0]) {
		for _, e := range entries {
			if !command.Expired(e.ExpireAt, x.Now) {
				all[string(e.Key)] = fmt.Sprint(e.Kind, e.ExpireAt)
				if versions {
					all[string(e.Key)] += fmt.Sprint(" ", e.Version)
				}
			}
		}
	}
	return all
}

// valueOf returns the value of key in a form that can be compared across tables.
func valueOf(t *testing.T, x *commandtest.Executor, key string) *rdb.Value {
	x.Data.LockAll()
	defer x.Data.UnlockAll()
	var e store.Entry
	x.Find([]byte(key), &e)
	v, err := new(rdb.Restorer).RestoreAtMost(x.Commands.Dump(&e), 0)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// The test runs the conformance cases, which cover every command of every type, and replays the
// resulting records on two other tables: on one as ops, and on the other as commands. All three
// tables must end up with the same contents.
func TestRecords_MakeTheSameChangesAsOpsAndAsCommands(t *testing.T) {
	table := types.Table()
	commandtest.WalkConformance(t, "../../types", func(t *testing.T, path string) {
		source := commandtest.New(t, table, 2)
		byOps := commandtest.New(t, table, 2)
		byCommands := commandtest.New(t, table, 2)
		applier := redo.NewApplier(table)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "advance" {
				by, _ := time.ParseDuration(d.CmdArgs[0].Key)
				source.Advance(by)
				byOps.Advance(by)
				byCommands.Advance(by)
			}
			for line := range strings.Lines(d.Input) {
				r := record(source, strings.TrimSuffix(line, "\n"))
				if err := applier.Apply(byOps.Data, r); err != nil {
					t.Fatal(err)
				}
				if err := redo.EachCommand(table, r, func(c *changelog.Command) { byCommands.Run(c.Args) }); err != nil {
					t.Fatal(err)
				}
			}
			// Versions are compared only for the replay as ops, which reuses the indexes of the
			// source. Commands run as new log entries and receive their own versions.
			for replica, versions := range map[*commandtest.Executor]bool{byOps: true, byCommands: false} {
				want := contents(source, versions)
				if got := contents(replica, versions); fmt.Sprint(got) != fmt.Sprint(want) {
					d.Fatalf(t, "keys after replay = %q, want %q", got, want)
				}
				for key := range want {
					if !table.Equal(valueOf(t, source, key), valueOf(t, replica, key)) {
						d.Fatalf(t, "value of %q differs from the source after replay (replayed as ops: %v)",
							key, versions)
					}
				}
			}
			return d.Expected
		})
	})
}
