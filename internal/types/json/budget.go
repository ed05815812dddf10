package json

import (
	"math"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// budget charges one command's work and scratch memory against its command.Limits, and records the
// command's first error. This package counts work in elementary operations. Once the command
// has failed, every method that reports success returns false and no further changes are stored.
type budget struct {
	call *command.Call
	err  *resp.Error
	// limit is the text that completes err in the reply, if the command has exceeded a limit.
	limit string
	// inUse is the scratch memory currently in use, in bytes, and charged is the amount that has
	// been charged to the call so far. Releasing memory does not reduce charged.
	inUse, charged int
	uncharged      int // operations that do not yet add up to a step
}

// operationsPerStep is the number of elementary operations on a document, such as visiting a value,
// that count as one step.
const operationsPerStep = 4

// unlimited returns a budget without limits, for work that is not part of a command.
func unlimited() *budget { return &budget{call: &command.Call{MaxValue: math.MaxInt64}} }

// ok reports whether the command has neither failed nor exceeded a limit.
func (b *budget) ok() bool { return b.err == nil && !b.call.Rejected() }

// fail records err unless an earlier error is already recorded. It always returns false, so that a
// caller can fail and return in one statement.
func (b *budget) fail(err *resp.Error) bool {
	if b.err == nil {
		b.err = err
	}
	return false
}

// exceed is like fail, for an error that one of this package's limits has caused.
func (b *budget) exceed(err *resp.Error, limit string) bool {
	if b.err == nil {
		b.limit = limit
	}
	return b.fail(err)
}

// errorReply returns the reply of a command that has failed.
func (b *budget) errorReply() *resp.Error {
	if b.limit == "" || !b.call.Enforces(command.FixJSONLimitErrors) {
		return b.err
	}
	return resp.Err(b.err.Text + b.limit)
}

// work charges the given number of elementary operations and reports whether the command may
// continue.
func (b *budget) work(operations int) bool {
	steps := operations
	if b.call.Enforces(command.FixWorkWeights) {
		operations += b.uncharged
		steps = operations / operationsPerStep
		b.uncharged = operations % operationsPerStep
	}
	return b.call.MayWork(steps) && b.err == nil
}

// scan charges the work of skipping over the given number of bytes of encoded values.
func (b *budget) scan(bytes int) bool { return b.work(1 + bytes/32) }

// convert charges the work of parsing a number.
func (b *budget) convert(number []byte) bool { return b.work(parse.FloatSteps(number)) }

// borrow charges scratch memory. The amount must not depend on the capacity of a reused buffer,
// because that differs between replicas, and all replicas must reject the same commands.
func (b *budget) borrow(bytes int) bool {
	b.inUse += bytes
	if b.inUse > b.charged {
		b.borrowMore()
	}
	return b.ok()
}

// borrowMore charges the shortfall to the call. It adds some headroom, so that most commands need
// to call it only once.
func (b *budget) borrowMore() {
	const spareBytes = 8 << 10
	more := b.inUse - b.charged + spareBytes
	// If this exceeds the limit, the call is marked as rejected, which borrow detects through ok.
	b.call.MayBorrow(more)
	b.charged += more
}

// release returns borrowed scratch memory to the budget, so that the command can use it again.
func (b *budget) release(bytes int) { b.inUse -= bytes }

// maxRetainedBytes is the size of the largest buffer that is retained for the next command.
const maxRetainedBytes = 16 << 10

// reuse returns buffer truncated to zero length, or nil if it is too large to be worth retaining.
func reuse[T any](buffer []T) []T {
	var element T
	if uintptr(cap(buffer))*unsafe.Sizeof(element) > maxRetainedBytes {
		return nil
	}
	return buffer[:0]
}
