//go:build integration || long

package engine

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/optimistic"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
)

// This file tests admission, the step in which the engine decides whether a request may start now
// and chooses the strategy that executes it:
//   - "read" runs against the tables.
//   - "direct" appends the command to the log, and executes it when the entry is applied.
//   - "job" and "script" run on copies of the keys, and commit if the keys have not changed.
//   - "other" is for commands that concern the whole node.
//
// enginetest.Standalone opens a node without Raft, and enginetest.Replicated a cluster of one node.
// Both have four partitions. bubble.Test and bubble.Run run a test with a fake clock.

// fixture is an Engine with a single connection. In these tests, the hash tags {a} and {b} map to
// different partitions.
type fixture struct {
	*enginetest.Client
	backend request.LocalBackend
	conn    *conn
}

func newFixture(t *testing.T, data *dataset.Dataset) fixture {
	e := New(data.Node, data.Environment)
	t.Cleanup(e.Close)
	f := fixture{Client: enginetest.NewClient(data)}
	f.backend = e.Connect(f.Client)
	switch c := f.backend.(type) {
	case *standaloneConn:
		f.conn = &c.conn
	case *clusterConn:
		f.conn = &c.conn
	}
	return f
}

// do executes r if it is admitted, and waits for its reply.
func (f fixture) do(r *request.Request) {
	if f.backend.Admit(r) == nil && f.backend.Execute(r, enginetest.NewReply()) {
		f.backend.Flush()
		f.Next()
	}
}

// admit admits a request and describes the outcome. Semicolons in lines separate the commands of a
// transaction. The result is the name of a strategy, the text of an error, or one of the following:
//   - "job": the optimistic strategy, which runs on copies of the keys.
//   - "two steps": a read-only job that copies keys from several partitions and then confirms that
//     they are unchanged.
//   - "coordinator": the request must be sent to the two-phase commit coordinator.
//   - "not yet": the request must wait for an earlier request on the connection.
func (f fixture) admit(lines string) string {
	switch err := f.backend.Admit(f.Request(strings.Split(lines, ";")...)); {
	case err == request.ErrNeedsCoordinator:
		return "coordinator"
	case err == request.ErrNotYet:
		return "not yet"
	case err != nil:
		return err.Error()
	case f.conn.plan.Scope == optimistic.TwoStep:
		return "two steps"
	}
	return map[strategy]string{
		strategyRead: "read", strategyDirect: "direct", strategyOptimistic: "job", strategyScript: "script",
		strategyOther: "other",
	}[f.conn.plan.strategy]
}

func TestAdmit_ChoosesTheCheapestStrategyThatIsAtomic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		single := newFixture(t, enginetest.Standalone(t))
		cluster := newFixture(t, enginetest.Replicated(t))
		for _, c := range []struct{ lines, single, cluster string }{
			// Each row gives a request and its expected outcome on a single node and in a cluster.
			{"GET {a}", "read", "read"},
			{"GET {a}; LRANGE {a}list 0 -1", "read", "read"},
			{"MGET {a} {b}", "read", "two steps"},
			{"SORT {a} BY {a}weight*", "job", "job"},
			{"SET {a} 1", "direct", "direct"},
			{"RENAME {a}1 {a}2", "direct", "direct"},
			{"INCR {a}; GET {a}", "direct", "direct"},
			{"MSET {a} 1 {b} 2", "direct", "coordinator"},
			{"INCR {a}; INCR {b}", "direct", "coordinator"},
			{"RENAME {a} {b}", "job", "coordinator"},
			// A long read would delay other writes if it ran inside the log entry.
			{"INCR {a}; LRANGE {a}list 0 -1", "job", "job"},
			{"INCR {a}; PUBLISH channel message", "job", "job"},
			{"INCR {a}; EVAL return 0", "job", "job"},
			{"EVAL return 1 {a}", "script", "script"},
			{"DBSIZE", "other", "other"},
		} {
			if got := single.admit(c.lines); got != c.single {
				t.Errorf("strategy for %s on a single node = %q, want %q", c.lines, got, c.single)
			}
			if got := cluster.admit(c.lines); got != c.cluster {
				t.Errorf("strategy for %s in a cluster = %q, want %q", c.lines, got, c.cluster)
			}
		}
	})
}

// While a request is pending, a later request on the same connection may start only if it cannot
// overtake the pending one. Writes may follow writes, and scripts may follow scripts in the same
// partition.
func TestAdmit_DelaysRequestsThatCouldOvertakePendingOnes(t *testing.T) {
	for pending, laterRequests := range map[string]map[string]string{
		// Each pending request maps to later requests and their expected outcomes. "EVAL return 1
		// {a}" is an empty script that declares the key {a}.
		"SET {a} 1":         {"SET {b} 2": "direct", "GET {a}": "not yet", "EVAL return 1 {a}": "not yet"},
		"EVAL return 1 {a}": {"EVAL return 1 {a}2": "script", "EVAL return 1 {b}": "not yet", "SET {a} 1": "not yet"},
	} {
		bubble.Run(t, pending, func(t *testing.T) {
			f := newFixture(t, enginetest.Replicated(t))
			// Each reply raises the number of scripts that the connection may have pending.
			for range 2 {
				f.do(f.Request("EVAL return 1 {a}"))
			}
			r := f.Request(pending)
			if err := f.backend.Admit(r); err != nil || !f.backend.Execute(r, enginetest.NewReply()) {
				t.Fatalf("the request was not left pending (Admit returned %v)", err)
			}
			for line, want := range laterRequests {
				if got := f.admit(line); got != want {
					t.Errorf("strategy for %s = %q, want %q", line, got, want)
				}
			}
			f.backend.Flush()
			f.Next()
			if got := f.admit("GET {a}"); got != "read" {
				t.Errorf(`strategy for GET after the reply = %q, want "read"`, got)
			}
		})
	}
}

// A stream is a sequence of writes from a proxy in which each write names its predecessor. Here,
// write 2 arrives before write 1 and must be rejected. When it is retried after write 1, it
// succeeds.
func TestStream_RejectsAWriteBeforeItsPredecessor(t *testing.T) {
	for name, open := range map[string]func(testing.TB) *dataset.Dataset{
		"standalone": enginetest.Standalone, "replicated": enginetest.Replicated,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			data := open(t)
			f := newFixture(t, data)
			var id [16]byte
			binary.BigEndian.PutUint64(id[:], uint64(data.Node.Now()))
			for _, seq := range []uint64{2, 1, 2} {
				r := f.Request(fmt.Sprint("APPEND k ", seq))
				r.Options = request.Options{
					Native: true, DeclaresWrite: true, Retryable: true, InStream: true, NamesPredecessor: true,
					Session:              command.Session{ID: id, Seq: seq, After: seq - 1},
					PredecessorPartition: uint16(data.Partition([]byte("k")).Number),
				}
				f.do(r)
			}
			// Each write appends its sequence number. Had the first attempt of write 2 been
			// applied, the value would start with 2.
			if got, _ := enginetest.Lookup(data, "k"); got != "12" {
				t.Errorf(`value of k = %q, want "12"`, got)
			}
		})
	}
}
