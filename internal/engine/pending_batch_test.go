//go:build integration || long

package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests requests on keys that are locked by a prepared transaction, that is, a
// cross-partition transaction that has completed the first phase of two-phase commit but not the
// second.

// lockedPartition is the leader of partition 1 in a real cluster. The test plays the role of the
// two-phase commit coordinator, so that it can leave a transaction prepared, with its keys locked,
// for as long as it needs.
type lockedPartition struct {
	*harness.Harness
	partition *partition.Partition
	tag       string // hash tag of keys in the partition
	id        txn.ID
}

func newLockedPartition(t *testing.T) *lockedPartition {
	// Use partition 1, because the real coordinator monitors only partition 0.
	h := leaderOf(newCluster(t), 1)
	return &lockedPartition{Harness: h, partition: h.Engine.Present()[1], tag: "{" + h.KeyIn(1) + "}",
		id: txn.ID{Epoch: 1}}
}

// participate sends a two-phase commit message to the partition, and fails the test unless the
// verdict is Yes.
func (l *lockedPartition) participate(m txn.Message) {
	l.T.Helper()
	done := make(chan error, 1)
	err := l.Node.PartitionSet().Writer.Participate(l.partition, m, nil, func(a txn.Reply, err error) {
		if err == nil && a.Verdict != txn.Yes {
			err = fmt.Errorf("got verdict %v, want Yes", a.Verdict)
		}
		done <- err
	})
	if err == nil {
		err = <-done
	}
	if err != nil {
		l.T.Fatal(err)
	}
}

// prepare prepares a transaction that checks that the key "absent" does not exist, sets "a" to
// "new", and pushes "new" to "list".
func (l *lockedPartition) prepare() {
	body := command.NewCommit(command.MaxValueBytes, clusterversion.V1)
	body.Check([]byte(l.tag+"absent"), 0)
	ops := command.AppendPut(nil, []byte(l.tag+"a"), []byte("new"), command.PutOp{})
	ops = command.AppendCall(ops, [][]byte{[]byte("rpush"), []byte(l.tag + "list"), []byte("new")})
	body.Execute(l.Node.Now(), ops, 2)
	l.id.Counter++
	l.participate(&txn.Prepare{ID: l.id, Participants: []int{1}, Body: body.Entry()})
}

// send sends a pipeline on a new connection and returns that connection. Commands are separated by
// semicolons, and "#" is replaced with the partition's hash tag.
func (l *lockedPartition) send(commands string) *resptest.Client {
	c := l.Dial()
	c.SendAll(strings.Split(strings.ReplaceAll(commands, "#", l.tag), "; ")...)
	return c
}

// A cross-partition transaction is acknowledged to its client before FINISH is applied. Any request
// that starts while the transaction is prepared must therefore wait for it and see its writes.
// Requests on other keys must not be delayed.
func TestPendingBatch_BlocksOnlyRequestsOnItsKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := newLockedPartition(t)
		// check sends commands while the transaction is prepared, verifies that unrelated requests
		// and stale reads still complete, commits the transaction, and checks the replies.
		check := func(commands string, want ...any) {
			t.Helper()
			reset := l.send("DEL #list #other #absent #c; MSET #a old #b old #free 0; RPUSH #other a")
			reset.WantNext(resptest.AnyInt, "+OK", 1)
			l.prepare()
			waiting := l.send(commands)
			// These commands go through the log, which gives the waiting request time to run too
			// early.
			l.send("INCR #free; GET #absent; INCR #free; GET #b").WantNext(1, nil, 2, "old")
			l.send(`EVAL "return redis.call('INCR', KEYS[1])" 1 #free`).WantNext(3)
			l.send("VEGA CONSISTENCY local; GET #a").WantNext("+OK", "old")
			l.participate(&txn.Finish{Epoch: 1, ID: l.id, Commit: true})
			waiting.WantNext(want...)
		}
		list := l.tag + "list"
		// Each call gives a pipeline, followed by the expected reply to each of its commands.
		check("GET #a", "new")
		check("MGET #b #a; GET #b", []any{"old", "new"}, "old")
		check("MULTI; GET #b; GET #a; EXEC", "+OK", "+QUEUED", "+QUEUED", []any{"old", "new"})
		check("WATCH #a; GET #a; MULTI; SET #b 1; EXEC", "+OK", "new", "+OK", "+QUEUED", []any{"+OK"})
		// The only element of the list "other" is "a", so the GET pattern reads the locked key
		// indirectly.
		check("SORT #other BY nosort GET #*", []any{"new"})
		// The five keys are a, b, free, other, and the list that the transaction creates.
		check("DBSIZE", 5)
		check("KEYS *list", []any{list})
		check("SCAN 0 MATCH *list COUNT 1000", []any{"0", []any{list}})
		check("BLPOP #list #other 0.001", []any{list, "new"})
		check("APPEND #a !; GET #a", 4, "new!")
		check("SET #a 1; SETNX #absent 1; RENAME #absent #c; SET #c 2; GET #c", "+OK", 1, "+OK", "+OK", "2")
		check(`EVAL "return redis.call('GET', KEYS[1])" 1 #a`, "new")
		check(`EVAL "return redis.call('APPEND', KEYS[1], '!')" 1 #a; GET #a`, 4, "new!")
	})
}

// If a transaction stays prepared for too long, the scripts that wait for its keys fail with
// CLUSTERDOWN and write nothing.
func TestPendingBatch_ScriptsThatWaitTooLongGetClusterDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := newLockedPartition(t)
		l.prepare()
		var waiting []*resptest.Client
		for range 3 {
			waiting = append(waiting, l.send(`EVAL "return redis.pcall('APPEND', KEYS[1], '!')" 1 #a`))
		}
		for _, c := range waiting {
			c.WantNext("-CLUSTERDOWN...")
		}
		l.participate(&txn.Finish{Epoch: 1, ID: l.id, Commit: true})
		l.send("GET #a").WantNext("new")
	})
}
