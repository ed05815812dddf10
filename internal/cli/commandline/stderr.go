package commandline

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxQueuedBytes limits the messages that wait for a blocked standard error.
	maxQueuedBytes = 1 << 20
	// writeWait is how long a caller waits for its message to be written.
	writeWait = 20 * time.Millisecond
	// flushWait is how long an exiting process waits for its queued messages.
	flushWait = 2 * time.Second
)

// A queuedWriter keeps a server running when nobody reads its standard error, for example because
// a log collector hangs. A plain write would then block every goroutine that logs, including those
// that replicate data and serve clients.
//
// Write normally returns once the message has been written, so that a crash does not lose the
// messages that explain it. While an earlier write is blocked, messages are queued instead, and
// they are dropped when the queue is full.
type queuedWriter struct {
	out    io.Writer
	logger atomic.Pointer[slog.Logger] // reports dropped messages; set by NewLogger

	mu      sync.Mutex
	queue   []byte        // guarded by mu
	dropped int           // guarded by mu; the messages that would have followed the queue
	drained chan struct{} // guarded by mu; closed when drain returns, and nil unless it runs
}

// Write never fails, because there is nowhere to report the error.
func (w *queuedWriter) Write(message []byte) (int, error) {
	w.mu.Lock()
	if len(w.queue) < maxQueuedBytes {
		w.queue = append(w.queue, message...)
	} else {
		w.dropped++
	}
	idle := w.drained == nil
	if idle {
		w.drained = make(chan struct{})
		go w.drain()
	}
	w.mu.Unlock()
	if idle {
		w.wait(writeWait)
	}
	return len(message), nil
}

// drain writes the queue until it is empty.
func (w *queuedWriter) drain() {
	for {
		w.mu.Lock()
		messages := w.queue
		dropped := w.dropped
		w.queue = nil
		w.dropped = 0
		if len(messages) == 0 {
			close(w.drained)
			w.drained = nil
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		if logger := w.logger.Load(); dropped > 0 && logger != nil {
			logger.Error("log messages were dropped because standard error was blocked", "count", dropped)
		}
		_, _ = w.out.Write(messages)
	}
}

// wait returns once the queue has been written, or after the timeout.
func (w *queuedWriter) wait(timeout time.Duration) {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(timeout):
	}
}
