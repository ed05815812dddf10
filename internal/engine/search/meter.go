package search

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// meter holds one round on one node to its timeout, to work-limit and to buffer-limit. It also ends the
// search of a client that is gone. The index.Meter of the round calls spend and charge.
type meter struct {
	ctx     context.Context
	limits  command.Limits
	account resp.Account
	client  *request.ClientState // nil if the client is on another node

	work, checkedAt int64
	charged         int // bytes, which the round must give back to the account
}

const (
	// checkInterval is the work between two checks of the timeout: about a millisecond.
	checkInterval = 16 << 10
	// freeBytes is the memory that a round may use before it charges the account.
	freeBytes = 64 << 10
)

func (m *meter) spend(work int) error {
	m.work += int64(work)
	if m.work > m.limits.Work {
		return command.ErrWorkLimit
	}
	if m.work-m.checkedAt < checkInterval {
		return nil
	}
	m.checkedAt = m.work
	scheduler.Yield() // to writes and to Raft
	isAbandoned := m.client != nil && m.client.Closed.Load()
	if isAbandoned || m.ctx.Err() != nil {
		return errTimeout
	}
	return nil
}

func (m *meter) charge(bytes int) error {
	if !m.account.Take(bytes) {
		return command.ErrBufferLimit
	}
	m.charged += bytes
	return nil
}
