// Package adapter lets the benchmarks' load generator, package workload, send its requests through
// any client library.
//
// The generator expects two interfaces: a workload.Target, which represents the server, and a
// workload.Conn for each calling goroutine, which executes that goroutine's requests (ops). This
// package implements both on top of a single function:
//
//	target := adapter.Target{Do: sendOps, Release: closeClient}
//	report, err := workload.Run(ctx, target, cfg)
package adapter

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// Target is a workload.Target in which all callers share the function Do, which must therefore be
// safe for concurrent use.
type Target struct {
	Do      Conn
	Release func() // closes the underlying client
}

// Conn returns t.Do.
func (t Target) Conn(context.Context) (workload.Conn, error) { return t.Do, nil }

// Close calls t.Release.
func (t Target) Close() error {
	t.Release()
	return nil
}

// Conn is a function that implements workload.Conn. It executes a single request or a batch of
// requests, and its error is reported for every op in the batch. If reads are expected to find
// their keys, the function must return an error for a missing key.
type Conn func(context.Context, []workload.Op) error

// Do calls c and records the outcome in each op.
func (c Conn) Do(ctx context.Context, ops []workload.Op, _ bool) {
	err := c(ctx, ops)
	for i := range ops {
		ops[i].Err = err
		ops[i].Found = err == nil
	}
}

// Close does nothing, because the Target owns the connections.
func (Conn) Close() error { return nil }
