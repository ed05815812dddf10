package request

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// WithMemory runs attempt, which writes a reply to w and has no other effect. Whenever lease is
// refused memory, WithMemory discards the reply, waits, and runs attempt again. It blocks, so it is
// for requests that have a goroutine of their own.
//
// attempt may charge working memory to lease, and need not give it back. It may stop at the first
// refusal, with any result. Afterward, only the reply is still charged. If the result is an error,
// the reply has been discarded.
func WithMemory(ctx context.Context, w *resp.Writer, lease *budget.Lease, attempt func() error) error {
	return repeat(w, lease, attempt, func(need int) error { return lease.Wait(ctx, need) })
}

// WithMemory is like the function of that name, but waits only as long as AwaitMemory.
func (o *Options) WithMemory(out *Reply, attempt func() error) error {
	return repeat(out.W, out.Lease, attempt, func(int) error {
		result := make(chan error, 1)
		o.AwaitMemory(out.Lease, func(err error) { result <- err })
		return <-result
	})
}

// AwaitMemory queues for the memory that lease has been refused; see budget.Lease.Await. The result
// is nil, budget.ErrWaited or budget.ErrTooLarge.
//
// A native request waits only briefly. Its sender can repeat it after ErrWaited, but would have to
// report an unknown outcome after a timeout.
func (o *Options) AwaitMemory(lease *budget.Lease, ready func(error)) {
	short, _ := errors.AsType[budget.Short](lease.Err())
	limit := budget.MaxWait
	if o.Native {
		limit = cmp.Or(o.Timeout/3, time.Second)
	}
	lease.Await(short.Need, limit, func(err error) {
		if err == context.Canceled {
			err = budget.ErrWaited
		}
		ready(err)
	})
}

// repeat implements WithMemory.
func repeat(w *resp.Writer, lease *budget.Lease, attempt func() error, wait func(need int) error) error {
	for {
		other := lease.Used() - chargeOf(w, lease)
		w.Begin(lease)
		err := attempt()
		if err == nil || lease.Err() != nil {
			err = w.End()
		} else {
			w.Abandon()
		}
		lease.Shrink(lease.Used() - chargeOf(w, lease) - other)
		lease.Trim()
		short, isShort := errors.AsType[budget.Short](err)
		if !isShort {
			return err
		}
		if err := wait(short.Need); err != nil {
			return err
		}
	}
}

// chargeOf returns the number of bytes that lease has paid for the buffer of w.
func chargeOf(w *resp.Writer, lease *budget.Lease) int {
	if w.Lease() != lease {
		return 0
	}
	return w.Charged()
}

// MustRetry reports whether err, which Execute has reported, asks the connection to repeat the
// request shortly. It does not unwrap err.
func MustRetry(err error) bool {
	_, isShort := err.(budget.Short)
	return isShort || IsBusy(err)
}

// NoteFailure sets c.SkipsWrites if r is an ordered write, and err means that it has given up waiting
// for memory. Native requests need no such rule: they are either unordered, or name a predecessor that
// must have been executed.
func (c *ClientState) NoteFailure(r *Request, err error) {
	if errors.Is(err, budget.ErrWaited) && r.Ordered() && r.MayWrite() {
		c.SkipsWrites.Store(true)
	}
}
