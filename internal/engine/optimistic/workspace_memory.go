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
	// framingBytes is added to the size of each of a script's arguments. Multiplied by luaExpansion,
	// it covers the argument's entry in KEYS or ARGV, even if the argument is empty.
	framingBytes = 11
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

// A memoryTally counts the bytes that a workspace holds, and charges them to a budget in steps of
// chargeStep. Every byte is in exactly one of the fields kept, borrowed and inFlight.
type memoryTally struct {
	budget script.Budget

	kept     int // held until the commit: copies, keys, writes, messages and replies
	borrowed int // held until the running command ends
	inFlight int // held by earlier batches that are still committing

	steps int // number of steps that the budget has granted
}

// held returns the number of bytes that the current batch holds.
func (t *memoryTally) held() int { return t.kept + t.borrowed }

// isCharged reports whether the workspace has outgrown its free step.
func (t *memoryTally) isCharged() bool { return t.steps > 0 }

// keep counts n more bytes until the next reset. If it returns an error, it has counted nothing.
func (t *memoryTally) keep(n int) error {
	// Rounding down is what makes the first step free.
	if missing := (t.inFlight+t.held()+n)/chargeStep - t.steps; missing > 0 {
		if err := t.budget.Take(missing * chargeStep); err != nil {
			return err
		}
		t.steps += missing
	}
	t.kept += n
	return nil
}

// release reverses keep(n). The budget is not repaid until the next reset.
func (t *memoryTally) release(n int) { t.kept -= n }

// releaseAfterCommand is like release, but takes effect only when endCommand is called.
func (t *memoryTally) releaseAfterCommand(n int) {
	t.kept -= n
	t.borrowed += n
}

func (t *memoryTally) endCommand() { t.borrowed = 0 }

// reset returns the memory of all jobs to the budget, except for inFlight bytes, which belong to
// batches that are still committing.
func (t *memoryTally) reset(inFlight int) {
	if excess := t.steps - inFlight/chargeStep; excess > 0 {
		t.budget.Give(excess * chargeStep)
		t.steps -= excess
	}
	t.kept = 0
	t.borrowed = 0
	t.inFlight = inFlight
}

// scriptUsage describes the data that the running script has handled, which determines its memory
// limit (see workspace.luaLimit). All sizes are in bytes.
type scriptUsage struct {
	heldAtStart  int // memoryTally.held when the script started
	largestValue int // size of the largest argument, copy or reply
	received     int // total size of its arguments and its commands' replies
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
	err := ws.memory.budget.Take(n)
	// Abort the script, because failing only this command would leave the script half done.
	if err != nil && ws.inScript {
		_ = ws.supervisor.abort(err)
	}
	return err == nil
}

func (a jobAccount) Give(n int) { a.ws.memory.budget.Give(n) }

// allowForValue raises the running script's memory limit so that it can handle a value of n bytes.
func (ws *workspace) allowForValue(n int) {
	if n > ws.scriptUsage.largestValue {
		ws.scriptUsage.largestValue = min(n, int(ws.runner.MaxValueBytes()))
	}
}

// luaLimit implements script.Input.MemoryLimit. For a user who may write, the limit grows with the
// data that the script has received, so it stops only scripts that generate large amounts of data
// themselves. For a read-only user, the limit also covers the memory that the script's commands
// have added to the workspace.
func (ws *workspace) luaLimit(base int) int {
	usage := &ws.scriptUsage
	if ws.readOnlyUser {
		added := ws.memory.held() - usage.heldAtStart
		return max(base+valueCopies*usage.largestValue-added, 0)
	}
	// The cap keeps the product from overflowing.
	return base + luaExpansion*min(usage.received, math.MaxInt/2/luaExpansion)
}

// tryCharge is like charge, but does not abort the job.
func (ws *workspace) tryCharge(n int) error {
	if ws.readOnlyUser {
		if ws.control != nil && n > ws.luaLimit(script.DefaultMaxMemory) {
			return script.ErrMemory
		}
		if ws.memory.held()+n > maxReaderBytes {
			return errWorkspaceFull
		}
	}
	return ws.memory.keep(n)
}

// charge must be called before a job allocates n bytes that it will hold until its commit. If
// charge returns an error, the whole job has been aborted.
func (ws *workspace) charge(n int) error {
	err := ws.tryCharge(n)
	if err == nil {
		return nil
	}
	largeMove := ws.movesValue && n >= remote.LargeMoveBytes
	if largeMove && dataset.StatusOf(err) == wire.TooLarge {
		err = remote.ErrValueTooLarge
	}
	return ws.supervisor.abort(err)
}

// borrow is like charge, but for memory that is held only until the command ends. It serves as
// store.Options.Admit for the table of copies.
func (ws *workspace) borrow(n int) bool {
	if ws.charge(n) != nil {
		return false
	}
	ws.memory.releaseAfterCommand(n)
	return true
}

// chargeReply charges the bytes that have been added to j's reply since the previous call.
func (ws *workspace) chargeReply(j *job) error {
	added := len(j.w.Buf) - ws.replied
	ws.replied = len(j.w.Buf)
	return ws.charge(max(added, 0))
}
