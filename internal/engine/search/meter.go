package search

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// meter holds one search on one node to its timeout, to work-limit and to buffer-limit. It also ends the
// search of a client that is gone.
type meter struct {
	ctx     context.Context
	limits  command.Limits
	account resp.Account
	client  *request.ClientState // nil if the client is on another node

	work, checkedAt int64
	bytes, charged  int
	err             error // a document could not be read completely
}

const (
	// checkInterval is the work between two looks at the timeout: about a millisecond.
	checkInterval = 16 << 10
	// chargeUnit is the step in which memory is charged. The first one is free.
	chargeUnit = 64 << 10
)

func (m *meter) spend(work int) error {
	if m.err != nil {
		return m.err
	}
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
	m.bytes += bytes
	if unpaid := m.bytes - m.charged; unpaid >= chargeUnit {
		if !m.account.Take(unpaid) {
			return command.ErrBufferLimit
		}
		m.charged += unpaid
	}
	return nil
}

// release returns the charged memory.
func (m *meter) release() { m.account.Give(m.charged) }
