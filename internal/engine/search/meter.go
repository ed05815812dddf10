package search

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/scheduler"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
)

// meter enforces the timeout and the work-limit and buffer-limit settings for one attempt at a
// search (a round) on one node. It also aborts the search if its client has disconnected. As the
// query runs, it reports its work and memory through an index.Meter, which calls spend and charge.
type meter struct {
	ctx    context.Context
	limits command.Limits
	lease  *budget.Lease
	client *request.ClientState // nil if the client is connected to another node

	work, checkedAt int64
	charged         int // bytes that the round must return to lease
}

const (
	// checkInterval is the amount of work between timeout checks, equivalent to about a
	// millisecond.
	checkInterval = 16 << 10
	// freeBytes is how much memory a round may use before it starts charging its lease.
	freeBytes = 64 << 10
)

// spend records work and returns an error if the search must stop. Once per checkInterval, it also
// yields the CPU and checks for a timeout or a disconnected client.
func (m *meter) spend(work int) error {
	m.work += int64(work)
	if m.work > m.limits.Work {
		return command.ErrWorkLimit
	}
	if m.work-m.checkedAt < checkInterval {
		return nil
	}
	m.checkedAt = m.work
	scheduler.Yield() // let writes and Raft run
	isAbandoned := m.client != nil && m.client.Closed.Load()
	if isAbandoned || m.ctx.Err() != nil {
		return errTimeout
	}
	return nil
}

// charge takes bytes from the lease, or returns a budget.Short.
func (m *meter) charge(bytes int) error {
	if !m.lease.Grow(bytes) {
		return m.lease.Err()
	}
	m.charged += bytes
	return nil
}
