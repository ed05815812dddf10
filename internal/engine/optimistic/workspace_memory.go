package optimistic

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/script"
)

// This file counts the memory that the jobs of a batch (scripts or transactions) hold until they
// commit: the copies of their keys, their pending writes and messages, and their replies. Memory is
// charged before it is allocated; job_memory.go describes who pays, and what happens if memory is
// refused. Users with read-only access are subject to tighter limits.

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

// A batchSize counts the bytes that a workspace holds. Every byte is in exactly one of the fields.
type batchSize struct {
	kept     int // held until the commit: copies, keys, writes and messages
	borrowed int // held until the running command ends
	replies  int // held until the commit, and charged by the jobs' Writers
	inFlight int // held by earlier batches that are still committing
}

// held returns the number of bytes that the current batch holds.
func (s *batchSize) held() int { return s.kept + s.borrowed + s.replies }

// resetMemory starts a new batch. inFlight is the size of the batches that are still committing.
func (ws *workspace) resetMemory(inFlight int) {
	ws.memory = batchSize{inFlight: inFlight}
	ws.chargedSteps = inFlight / chargeStep
}

// scriptUsage describes the data that the running script has handled, which determines its memory
// limit (see workspace.luaLimit). All sizes are in bytes.
type scriptUsage struct {
	heldAtStart  int // batchSize.held when the script started
	largestValue int // size of the largest argument, copy or reply
	received     int // total size of its arguments and its commands' replies
}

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

// checkReaderLimit returns an error if a read-only user's job may not hold n more bytes.
func (ws *workspace) checkReaderLimit(n int) error {
	switch {
	case !ws.readOnlyUser:
	case ws.control != nil && n > ws.luaLimit(script.DefaultMaxMemory):
		return script.ErrMemory
	case ws.memory.held()+n > maxReaderBytes:
		return errWorkspaceFull
	}
	return nil
}

// tryCharge is like charge, but does not abort the job.
func (ws *workspace) tryCharge(n int) error {
	if err := ws.checkReaderLimit(n); err != nil {
		return err
	}
	// Rounding down is what makes the first step free.
	size := &ws.memory
	if missing := (size.inFlight+size.kept+size.borrowed+n)/chargeStep - ws.chargedSteps; missing > 0 {
		if err := ws.scriptInput.Budget.Take(missing * chargeStep); err != nil {
			return err
		}
		ws.chargedSteps += missing
	}
	size.kept += n
	return nil
}

// charge must be called before a job allocates n bytes that it will hold until its commit. If
// charge returns an error, the whole job has been aborted.
func (ws *workspace) charge(n int) error {
	err := ws.tryCharge(n)
	if err == nil {
		return nil
	}
	if err == errShort {
		ws.job.memory.movesLargeValue = ws.movesValue && n >= remote.LargeMoveBytes
	}
	return ws.supervisor.abort(err)
}

// borrow is like charge, but for memory that is held only until the command ends. It serves as
// store.Options.Admit for the table of copies.
func (ws *workspace) borrow(n int) bool {
	if ws.charge(n) != nil {
		return false
	}
	ws.memory.kept -= n
	ws.memory.borrowed += n
	return true
}

// countReply counts the bytes that have been added to j's reply since the previous call. If it
// returns an error, the whole job has been aborted.
func (ws *workspace) countReply(j *job) error {
	added := max(len(j.w.Buf)-ws.replied, 0)
	ws.replied = len(j.w.Buf)
	if err := ws.checkReaderLimit(added); err != nil {
		return ws.supervisor.abort(err)
	}
	ws.memory.replies += added
	return ws.checkMemory(j.w)
}

// checkMemory aborts the job if its lease has been refused memory, for w or for anything else. A
// script cannot catch that error.
func (ws *workspace) checkMemory(w *resp.Writer) error {
	if lease := ws.job.memory.lease; lease != nil && (w.Exceeded() || lease.Err() != nil) {
		return ws.endAttempt(errShort)
	}
	return nil
}
