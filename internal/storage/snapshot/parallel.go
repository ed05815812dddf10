package snapshot

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// helpers is a pool of goroutines that speed up loading one snapshot file. A single goroutine, the
// reader, decodes the file block by block, and the helpers pass the decoded entries (keys and
// values) to the Sink, the callback that stores them in a table. Storing an entry takes about ten
// times as long as reading it, so one reader can keep several helpers busy.
//
// The reader obtains an empty block with take, decodes entries into it and submits it with give. A
// helper receives the block from the full channel, delivers its entries and returns it to the free
// channel.
//
// The reader calls the Sink itself in two cases: when all helpers are busy, and for a large
// collection, such as a long list. The file stores such a collection as several consecutive
// entries, called parts, which must be delivered in order.
type helpers struct {
	sink     Sink
	full     chan *decodedBlock
	free     chan *decodedBlock
	wg       sync.WaitGroup
	firstErr atomic.Pointer[error]
}

// decodedBlock holds the entries of one block. Their keys and values point into body.
type decodedBlock struct {
	body    []byte
	entries []store.Entry
}

// blocksPerHelper bounds memory use. Each helper has one block in progress and two waiting.
const blocksPerHelper = 3

// startHelpers starts count goroutines. The caller must call finish to stop them.
func startHelpers(count int, sink Sink) *helpers {
	blocks := count * blocksPerHelper
	h := &helpers{sink: sink, full: make(chan *decodedBlock, blocks), free: make(chan *decodedBlock, blocks)}
	for range blocks {
		h.free <- new(decodedBlock)
	}
	for range count {
		h.wg.Go(func() {
			for b := range h.full {
				if err := b.deliver(sink); err != nil {
					h.firstErr.CompareAndSwap(nil, &err)
				}
				h.free <- b
			}
		})
	}
	return h
}

// deliver passes the block's entries to sink, at most sinkEntries at a time.
func (b *decodedBlock) deliver(sink Sink) error {
	for chunk := range slices.Chunk(b.entries, sinkEntries) {
		if err := sink(chunk); err != nil {
			return err
		}
	}
	return nil
}

// take returns an unused block. It returns nil if h is nil or the helpers already have enough work.
func (h *helpers) take() *decodedBlock {
	if h == nil {
		return nil
	}
	select {
	case b := <-h.free:
		b.entries = b.entries[:0]
		return b
	default:
		return nil
	}
}

// give delivers the entries of a block obtained from take. It calls the Sink directly if the block
// contains parts of a collection, and otherwise queues the block for a helper.
func (h *helpers) give(b *decodedBlock) error {
	if slices.ContainsFunc(b.entries, func(e store.Entry) bool { return e.Part != store.Whole }) {
		err := b.deliver(h.sink)
		h.free <- b
		return err
	}
	h.full <- b
	return h.err()
}

// err returns the first error that the Sink has returned to a helper, if any.
func (h *helpers) err() error {
	if failed := h.firstErr.Load(); failed != nil {
		return *failed
	}
	return nil
}

// finish waits for the helpers to exit and returns the first error from the Sink.
func (h *helpers) finish() error {
	close(h.full)
	h.wg.Wait()
	return h.err()
}
