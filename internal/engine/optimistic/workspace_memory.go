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

const (
	// valueCopies is how many copies of a value a script has in memory while it reads or writes the value. Its
	// memory limit is raised by that many times its largest value, so that a script can use every value that the
	// server stores.
	valueCopies = 5
	// luaExpansion is how much larger short strings are in a Lua table than in a reply.
	luaExpansion = 16
	// maxReaderBytes limits the copies and replies of a user who may only read. Other jobs may borrow all
	// memory that their budget has.
	maxReaderBytes = 256 << 20
	// chargeStep is the unit in which jobs charge buffer-limit. The first unit is free, so that small jobs still
	// work when buffer-limit is used up.
	chargeStep = 128 << 10
	// usedKeyBytes is the memory of a used key without its name. messageBytes is that of a message without its
	// channel and payload.
	usedKeyBytes = 160
	messageBytes = 96
)

var errWorkspaceFull = resp.Err("the values that a read-only user's script or transaction uses exceed 256 MiB")

// jobMemory counts the memory of a workspace and of its running script, in bytes.
type jobMemory struct {
	script.Budget // pays for that memory
	runner        *Runner
	bytes         int  // the sum of copies, keys, writes, messages and replies
	earlier       int  // the bytes of the batches in flight
	charged       int  // what Budget has granted for bytes and earlier
	copies        int  // the largest size of the table of copies so far, which bytes includes
	grown         int  // the part of copies that writes have added
	borrowed      int  // the part of bytes that only the running command uses
	ofReader      bool // the user of the running job may only read

	// These fields belong to the running script.
	control  *script.Control // is nil if no script is running
	before   int             // the value of bytes at its start
	largest  int             // the size of the largest value among its arguments, copies and replies
	received int             // the size of its arguments and of the replies to its commands
}

// bufferBudget is the script.Budget of a batch. It charges the setting buffer-limit.
type bufferBudget struct {
	runner  *Runner
	account budget.Account
	// refreshes is how often Take may still wait for a garbage collection before it refuses.
	refreshes int
}

// Take implements script.Budget. It may close other clients to get the memory.
func (b *bufferBudget) Take(n int) error {
	if b.refreshes > 0 && b.runner.Buffers.Shortfall(n) > 0 && b.account.Held()+int64(n) > largeCommitBytes {
		b.refreshes--
		b.runner.Memory.Budget().Refresh()
	}
	return b.runner.Host.TakeBuffers(&b.account, n)
}

// TakeSpare implements script.Budget.
func (b *bufferBudget) TakeSpare(n int) bool {
	buffers := b.runner.Buffers
	return buffers.Used()+int64(n) < buffers.Base()/4 && b.account.Take(n)
}

// Give implements script.Budget.
func (b *bufferBudget) Give(n int) { b.account.Give(n) }

// jobAccount is the resp.Account of the replies to a job's reads.
type jobAccount struct{ ws *workspace }

// Take also counts the bytes as work, because a few elements can make a reply of any size.
func (a jobAccount) Take(n int) bool {
	ws := a.ws
	if !ws.supervisor.MayContinue(command.StepsOf(n)) {
		return false
	}
	err := ws.memory.Take(n)
	if err != nil && ws.inScript { // the error of a single command would leave the script half done
		_ = ws.supervisor.abort(err)
	}
	return err == nil
}

func (a jobAccount) Give(n int) { a.ws.memory.Give(n) }

// reset returns the memory of all jobs to the budget, except the given bytes of the batches in flight.
func (m *jobMemory) reset(inFlight int) {
	if excess := m.charged - inFlight/chargeStep*chargeStep; excess > 0 {
		m.Give(excess)
		m.charged -= excess
	}
	m.bytes = 0
	m.grown = 0
	m.borrowed = 0
	m.earlier = inFlight
}

// noteValue raises the limit of the running script for a value of n bytes.
func (m *jobMemory) noteValue(n int) {
	if n > m.largest {
		m.largest = min(n, int(m.runner.MaxValueBytes()))
	}
}

// outsideLua is script.Input.Elsewhere. For a user who may write, the limit of the Lua values grows with the data
// that the script has received. So it stops only a script that makes up values.
func (m *jobMemory) outsideLua() int {
	if m.ofReader {
		return m.bytes - m.before - valueCopies*m.largest
	}
	return -luaExpansion * min(m.received, math.MaxInt/2/luaExpansion)
}

// add counts n more bytes, or returns the error of the limit that they would exceed.
func (m *jobMemory) add(n int) error {
	switch {
	case !m.ofReader:
	case m.control != nil && m.outsideLua()+n > script.DefaultMaxMemory:
		return script.ErrMemory
	case m.bytes+n > maxReaderBytes:
		return errWorkspaceFull
	}
	if missing := (m.earlier+m.bytes+n)/chargeStep*chargeStep - m.charged; missing > 0 {
		if err := m.Take(missing); err != nil {
			return err
		}
		m.charged += missing
	}
	m.bytes += n
	return nil
}

// charge must be called before a job allocates n bytes that stay until its commit. After an error,
// the whole job fails.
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

// borrow works like charge, for bytes that stay only until endCommand. It is store.Options.Admit for the copies.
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

// chargeReply counts the bytes that were added to the reply of a job.
func (ws *workspace) chargeReply(j *job) error {
	added := len(j.w.Buf) - ws.replied
	ws.replied = len(j.w.Buf)
	return ws.charge(max(added, 0))
}
