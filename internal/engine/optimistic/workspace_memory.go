package optimistic

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/script"
)

// This file accounts for the memory that a job (a script or transaction) holds until it commits:
// the copies of its keys, its pending writes and messages, and its reply. Memory is charged before
// it is allocated, and counts toward the node's buffer-limit setting. If a charge fails, the job is
// aborted without writing anything. Users with read-only access are subject to tighter limits.

const (
	// valueCopies is the number of copies of a value that exist while a script reads or writes it.
	// A script's memory limit is raised by this multiple of its largest value, so that scripts can
	// use any value that the server can store.
	valueCopies = 5
	// luaExpansion is the factor by which short strings are larger in a Lua table than in a reply.
	luaExpansion = 16
	// maxReaderBytes limits the memory for the copies and replies of a user with read-only access.
	// Other jobs may use all of the memory in their budget.
	maxReaderBytes = 256 << 20
	// chargeStep is the granularity at which jobs charge memory to buffer-limit. The first step is
	// free, so that small jobs still work when buffer-limit is exhausted.
	chargeStep = 128 << 10
	// usedKeyBytes is the memory overhead of a used key, excluding its name. messageBytes is the
	// overhead of a message, excluding its channel and payload.
	usedKeyBytes = 160
	messageBytes = 96
)

var errWorkspaceFull = resp.Err("the values used by a read-only user's script or transaction exceed 256 MiB")

// jobMemory accounts for the memory that a workspace and its running script use. All sizes are in
// bytes.
type jobMemory struct {
	script.Budget // the budget to which the memory is charged
	runner        *Runner
	bytes         int  // total for copies, keys, writes, messages and replies
	inFlight      int  // held by batches of jobs that are still committing
	charged       int  // amount that Budget has granted for bytes and inFlight
	copies        int  // peak size of the table of copies; included in bytes
	grown         int  // the part of copies that was added by writes
	borrowed      int  // the part of bytes that is needed only by the running command
	readOnlyUser  bool // the running job's user has read-only access

	// The following fields describe the running script.
	control      *script.Control // nil if no script is running
	bytesAtStart int             // value of bytes when the script started
	largest      int             // size of the largest argument, copy or reply
	received     int             // total size of its arguments and its commands' replies
}

// A bufferBudget is the script.Budget of a jobBatch. It charges memory to buffer-limit.
type bufferBudget struct {
	runner  *Runner
	account budget.Account
	// refreshes is the number of times that Take may still wait for a garbage collection instead of
	// failing.
	refreshes int
}

// Take implements script.Budget. It may disconnect other clients to free up memory.
func (b *bufferBudget) Take(n int) error {
	if b.refreshes > 0 && b.runner.Buffers.Shortfall(n) > 0 && b.account.Held()+int64(n) > largeCommitBytes {
		b.refreshes--
		b.runner.Memory.Budget().Refresh()
	}
	return b.runner.Host.TakeBuffers(&b.account, n)
}

// TakeSpare implements script.Budget. It succeeds only while less than a quarter of the buffer
// memory is in use.
func (b *bufferBudget) TakeSpare(n int) bool {
	buffers := b.runner.Buffers
	return buffers.Used()+int64(n) < buffers.Base()/4 && b.account.Take(n)
}

// Give implements script.Budget.
func (b *bufferBudget) Give(n int) { b.account.Give(n) }

// A jobAccount is the resp.Account that is charged for the replies to a job's reads.
type jobAccount struct{ ws *workspace }

// Take charges n bytes. It also counts them as work, because even a few elements can produce an
// arbitrarily large reply.
func (a jobAccount) Take(n int) bool {
	ws := a.ws
	if !ws.supervisor.MayContinue(command.StepsOf(n)) {
		return false
	}
	err := ws.memory.Take(n)
	// Abort the script, because failing only this command would leave the script half done.
	if err != nil && ws.inScript {
		_ = ws.supervisor.abort(err)
	}
	return err == nil
}

func (a jobAccount) Give(n int) { a.ws.memory.Give(n) }

// reset returns the memory of all jobs to the budget, except for inFlight bytes, which belong to
// batches that are still committing.
func (m *jobMemory) reset(inFlight int) {
	// Charges are rounded down to a multiple of chargeStep, as in add.
	if excess := m.charged - inFlight/chargeStep*chargeStep; excess > 0 {
		m.Give(excess)
		m.charged -= excess
	}
	m.bytes = 0
	m.grown = 0
	m.borrowed = 0
	m.inFlight = inFlight
}

// allowForValue raises the running script's memory limit so that it can handle a value of n bytes.
func (m *jobMemory) allowForValue(n int) {
	if n > m.largest {
		m.largest = min(n, int(m.runner.MaxValueBytes()))
	}
}

// outsideLua implements script.Input.ExternalBytes. It returns the number of bytes that count toward
// the script's memory limit in addition to its Lua values. For a user who may write, the result is
// negative, so that the limit grows with the data that the script has received. The limit then
// stops only scripts that generate large amounts of data themselves.
func (m *jobMemory) outsideLua() int {
	if m.readOnlyUser {
		return m.bytes - m.bytesAtStart - valueCopies*m.largest
	}
	// The cap keeps the product from overflowing.
	return -luaExpansion * min(m.received, math.MaxInt/2/luaExpansion)
}

// add accounts for n more bytes, or returns an error if that would exceed a limit.
func (m *jobMemory) add(n int) error {
	switch {
	case !m.readOnlyUser:
	case m.control != nil && m.outsideLua()+n > script.DefaultMaxMemory:
		return script.ErrMemory
	case m.bytes+n > maxReaderBytes:
		return errWorkspaceFull
	}
	// Rounding down to a multiple of chargeStep is what makes the first step free.
	if uncharged := (m.inFlight+m.bytes+n)/chargeStep*chargeStep - m.charged; uncharged > 0 {
		if err := m.Take(uncharged); err != nil {
			return err
		}
		m.charged += uncharged
	}
	m.bytes += n
	return nil
}

// charge must be called before a job allocates n bytes that it will hold until its commit. If
// charge returns an error, the whole job has been aborted.
func (ws *workspace) charge(n int) error {
	err := ws.memory.add(n)
	if err == nil {
		return nil
	}
	largeMove := ws.movesValue && n >= remote.LargeMoveBytes
	if largeMove && dataset.StatusOf(err) == wire.TooLarge {
		err = remote.ErrValueTooLarge
	}
	return ws.supervisor.abort(err)
}

// borrow is like charge, but for memory that is held only until endCommand. It serves as
// store.Options.Admit for the table of copies.
func (ws *workspace) borrow(n int) bool {
	if ws.charge(n) != nil {
		return false
	}
	ws.memory.borrowed += n
	return true
}

func (m *jobMemory) endCommand() {
	m.bytes -= m.borrowed
	m.borrowed = 0
}

// chargeReply charges the bytes that have been added to j's reply since the previous call.
func (ws *workspace) chargeReply(j *job) error {
	added := len(j.w.Buf) - ws.replied
	ws.replied = len(j.w.Buf)
	return ws.charge(max(added, 0))
}
