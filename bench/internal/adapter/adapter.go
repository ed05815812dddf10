// Package adapter lets package workload send its requests through any client library.
package adapter

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// Target is a workload.Target whose callers all use the same function.
type Target struct {
	Do      Conn
	Release func() // closes the library's client
}

// Conn returns Do.
func (t Target) Conn(context.Context) (workload.Conn, error) { return t.Do, nil }

// Close calls Release.
func (t Target) Close() error {
	t.Release()
	return nil
}

// Conn is a workload.Conn that executes a request or a batch. All ops get its error. If the keys of reads must
// exist, it returns an error for a missing one.
type Conn func(context.Context, []workload.Op) error

// Do calls the function.
func (c Conn) Do(ctx context.Context, ops []workload.Op, _ bool) {
	err := c(ctx, ops)
	for i := range ops {
		ops[i].Err = err
		ops[i].Found = err == nil
	}
}

// Close does nothing: the target owns the connections.
func (Conn) Close() error { return nil }
