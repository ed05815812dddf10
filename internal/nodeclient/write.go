package nodeclient

import (
	"runtime"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
)

// maxKeptBuffer is the size, in bytes, of the largest read or write buffer that an idle connection
// retains.
const maxKeptBuffer = 256 << 10

// write is the connection's writer goroutine. It repeatedly takes all the requests that callers
// have queued and writes them to the socket together, until the connection is closed.
func (cn *Conn) write() {
	var spare []byte
	var total uint64 // bytes written so far
	for {
		out, large, ok := cn.take(spare)
		if !ok {
			return
		}
		written := 0
		err := error(nil)
		if len(out) > 0 {
			written, err = cn.nc.Write(out)
		}
		for i := 0; i < len(large) && err == nil; i++ {
			var n int
			n, err = cn.nc.Write(large[i])
			written += n
		}
		if err != nil {
			// After a partial write, the server may have received any of these requests, so they
			// all count as sent.
			if written == 0 {
				cn.markUnsent(total)
			}
			cn.fail(err)
			return
		}
		total += uint64(written)
		spare = buffers.Reset(out, maxKeptBuffer)
		for _, frame := range large {
			buffers.Put(frame)
		}
	}
}

// markUnsent records that nothing beyond the given offset in the outgoing byte stream has been
// sent, so that the calls beyond it can be retried safely.
func (cn *Conn) markUnsent(position uint64) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.taken = position
}

// take waits until requests are queued and returns all of them: out holds the small frames back to
// back, and large holds the frames that were encoded separately. It installs spare as the buffer
// for subsequent requests. It returns false if the connection is closed.
func (cn *Conn) take(spare []byte) (out []byte, large [][]byte, ok bool) {
	cn.mu.Lock()
	for cn.err == nil && cn.appended == cn.taken {
		cn.writerIdle = true
		cn.mu.Unlock()
		<-cn.wake
		cn.yieldToCallers()
		cn.mu.Lock()
	}
	if cn.err != nil {
		cn.mu.Unlock()
		return nil, nil, false
	}
	out = cn.out
	large = cn.large
	cn.out = spare[:0]
	cn.large = nil
	cn.taken = cn.appended
	cn.mu.Unlock()
	return out, large, true
}

// maxYields is the maximum number of times that the writer yields the processor before each write.
const maxYields = 4

// yieldToCallers lets other goroutines run, so that they can add their requests to the upcoming
// write.
//
// Typically, the replies to the previous write have just woken many callers, and the first of those
// callers has woken the writer. If the writer did not yield, it would send each request in a
// separate write. When no other goroutine is runnable, yielding costs only a fraction of a
// microsecond.
func (cn *Conn) yieldToCallers() {
	prev := uint64(0)
	for range maxYields {
		runtime.Gosched()
		cn.mu.Lock()
		appended := cn.appended
		cn.mu.Unlock()
		if appended == prev {
			return
		}
		prev = appended
	}
}
