package json

import (
	"math"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// budget counts what one command uses of its command.Limits, and keeps its first error. Once the
// command has failed, all methods return false, and no further change is stored.
type budget struct {
	call *command.Call
	err  *resp.Error
	// held is the scratch memory in use, and borrowed what the call has counted.
	held, borrowed int
}

// unlimited returns a budget for work outside of a command.
func unlimited() *budget { return &budget{call: &command.Call{MaxValue: math.MaxInt64}} }

func (b *budget) ok() bool { return b.err == nil && !b.call.Refused() }

func (b *budget) fail(err *resp.Error) bool {
	if b.err == nil {
		b.err = err
	}
	return false
}

func (b *budget) work(steps int) bool { return b.call.MayWork(steps) && b.err == nil }

// scan counts the work of skipping through values with so many bytes.
func (b *budget) scan(bytes int) bool { return b.work(1 + bytes/32) }

// convert counts the work of parsing a number.
func (b *budget) convert(number []byte) bool { return b.work(parse.FloatSteps(number)) }

// borrow counts scratch memory. The number must not depend on the capacity of a reused buffer,
// because all replicas must refuse the same commands.
func (b *budget) borrow(bytes int) bool {
	b.held += bytes
	if b.held > b.borrowed {
		b.borrowMore()
	}
	return b.ok()
}

// borrowMore borrows more than is needed, so that most commands call it once.
func (b *budget) borrowMore() {
	const spareBytes = 8 << 10
	more := b.held - b.borrowed + spareBytes
	b.call.MayBorrow(more)
	b.borrowed += more
}

func (b *budget) release(bytes int) { b.held -= bytes }

// keepBytes is the size of a buffer that stays for the next command.
const keepBytes = 16 << 10

// reuse empties a buffer, and gives it up if it is large.
func reuse[T any](buffer []T) []T {
	var element T
	if uintptr(cap(buffer))*unsafe.Sizeof(element) > keepBytes {
		return nil
	}
	return buffer[:0]
}
