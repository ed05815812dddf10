package server

import "sync"

// transactionBuffers is the memory of a transaction from its first command to its reply. Allocating it anew would take half of the time. It returns to
// the pool only if the transaction is answered at once; other goroutines use the others, so the garbage collector frees them.
type transactionBuffers struct {
	bytes     []byte
	args      [][]byte
	queue     []queuedCommand
	execution execution
}

var transactionPool = sync.Pool{New: func() any { return new(transactionBuffers) }}

// keepTransactionBytes is the size of the commands and replies above which the buffers are not used again.
const keepTransactionBytes = 8 << 10

// enqueue appends a copy of a command to the queue. t.bytes already counts it.
func (t *transaction) enqueue(c queuedCommand) {
	if t.buffers == nil {
		t.buffers = transactionPool.Get().(*transactionBuffers)
		t.queue = t.buffers.queue
	}
	if t.bytes > keepTransactionBytes {
		c.args = cloneArgs(c.args)
	} else {
		c.args = t.buffers.clone(c.args)
	}
	t.queue = append(t.queue, c)
}

func (b *transactionBuffers) clone(args [][]byte) [][]byte {
	first := len(b.args)
	for _, arg := range args {
		start := len(b.bytes)
		b.bytes = append(b.bytes, arg...) // if it moves, earlier arguments keep the old array
		b.args = append(b.args, b.bytes[start:len(b.bytes):len(b.bytes)])
	}
	return b.args[first:len(b.args):len(b.args)]
}

// emptyExecution returns an execution whose slices may have elements of an earlier one beyond their length.
func (t *transaction) emptyExecution() *execution {
	if t.buffers == nil {
		return new(execution)
	}
	x := &t.buffers.execution
	*x = execution{commands: x.commands[:0], parts: x.parts[:0], results: x.results[:0]}
	return x
}

// recycle gives the buffers to the next transaction. Nothing may use the commands or the execution any more.
func (t *transaction) recycle() {
	if b := t.buffers; b != nil && t.bytes+b.execution.bytes <= keepTransactionBytes {
		b.bytes, b.args, b.queue, b.execution.s = b.bytes[:0], b.args[:0], t.queue[:0], nil
		transactionPool.Put(b)
	}
}
