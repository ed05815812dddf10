package script

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/budget"
)

// A Budget is a pool of memory that scripts share with other consumers. All sizes are in bytes.
type Budget interface {
	// Take charges n bytes that are required to continue. If it returns an error, the script or
	// compilation is aborted.
	Take(n int) error
	// TakeSpare tries to charge n bytes that are not required but would save time. It reports
	// whether it did so, which it does only if plenty of memory is free.
	TakeSpare(n int) bool
	// Give returns n bytes to the pool.
	Give(n int)
}

type unlimited struct{}

func (unlimited) Take(int) error     { return nil }
func (unlimited) TakeSpare(int) bool { return true }
func (unlimited) Give(int)           {}

// A leased Budget charges a lease.
type leased struct{ *budget.Lease }

func (l leased) Take(n int) error {
	if !l.Grow(n) {
		return l.Err()
	}
	return nil
}

func (leased) TakeSpare(int) bool { return false }
func (l leased) Give(n int)       { l.Shrink(n) }

// withMemory calls load with a lease on buffers, which may be nil. Whenever load is refused memory,
// withMemory waits for it and calls load again.
func withMemory[T any](buffers *budget.Budget, load func(Budget) (*T, error)) (*T, error) {
	if buffers == nil {
		return load(unlimited{})
	}
	var account budget.Account
	account.Open(buffers)
	defer account.Close()
	lease := account.Lease()
	for {
		loaded, err := load(leased{&lease})
		short, isShort := lease.Err().(budget.Short)
		if !isShort {
			return loaded, err
		}
		if err := lease.Wait(context.Background(), short.Need); err != nil {
			return nil, fmt.Errorf("ERR %w", err)
		}
	}
}
