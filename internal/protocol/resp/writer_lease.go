package resp

import (
	"bytes"
	"runtime"

	"github.com/prakashpandey/vegadb/internal/base/budget"
)

// This file charges a Writer's buffer to a lease, before the buffer grows. There are two modes.
//
// Normally a reply must not be lost, because its request may have taken effect, so the buffer
// grows even if that overdraws the budget. Between Begin and End, the reply belongs to an attempt
// that can be repeated, and memory may be refused. The Writer then counts the rest of the reply
// without storing it, so that the request knows how much to wait for:
//
//	w.Begin(lease)
//	… write the reply …
//	if err := w.End(); err != nil {
//		return err // a budget.Short; the partial reply is gone
//	}

// attempt is the state of a Writer between Begin and End.
type attempt struct {
	lease   *budget.Lease // nil outside an attempt
	start   int           // offset of the reply in Writer.Buf
	charged int           // bytes that lease has paid, in addition to Writer.charged
	missing int           // bytes that were counted but not stored, because memory was refused
}

// uncharged is the length up to which Charge ignores a buffer, because the fixed cost of a request
// covers it.
const uncharged = 1 << 10

// growthMargin is added to a buffer's size, so that a header or a final CR LF does not make it grow
// again.
const growthMargin = 2 * headerReserve

// NewWriter returns an empty Writer whose buffer is charged to lease until the lease is closed.
func NewWriter(proto int, lease *budget.Lease) Writer { return Writer{Proto: proto, lease: lease} }

// Begin starts a reply that may be refused memory. Until End, the buffer grows through lease, which
// is either the Writer's own or, for a buffer that several requests share, the request's. A reply
// of up to budget.Prompt bytes is never refused. Attempts cannot be nested.
func (w *Writer) Begin(lease *budget.Lease) {
	w.attempt.lease = lease
	w.attempt.start = len(w.Buf)
}

// End finishes the attempt. If its lease was refused any memory, for the reply or for anything else,
// End discards the reply and returns the lease's budget.Short. Otherwise the charge for the reply,
// including any bytes that were appended to Buf directly, passes to the Writer's own lease.
func (w *Writer) End() error {
	a := &w.attempt
	if len(w.Buf)-a.start <= budget.Prompt && a.missing == 0 && !a.lease.Active() {
		a.lease = nil
		return nil
	}
	return w.endLarge()
}

func (w *Writer) endLarge() error {
	a := &w.attempt
	// The buffer may have been large from the start, or the reply may have bypassed the Writer.
	unpaid := len(w.Buf) - w.charged - a.charged
	switch {
	case a.missing > 0:
		w.reportLack()
	case unpaid > 0 && len(w.Buf)-a.start > budget.Prompt && a.lease.Grow(unpaid):
		a.charged += unpaid
	}
	if err := a.lease.Err(); err != nil {
		w.Abandon()
		return err
	}
	if w.lease == nil {
		a.lease.Shrink(a.charged)
	} else if w.lease != a.lease {
		a.lease.Transfer(w.lease, a.charged)
	}
	if w.lease != nil {
		w.charged += a.charged
	}
	*a = attempt{}
	return nil
}

// Abandon finishes the attempt by discarding its reply and freeing the memory that it took.
func (w *Writer) Abandon() {
	a := w.attempt
	w.attempt = attempt{}
	w.Buf = w.Buf[:min(a.start, len(w.Buf))]
	if cap(w.Buf) > max(w.charged, budget.Prompt) {
		w.Buf = bytes.Clone(w.Buf)
	}
	a.lease.Shrink(a.charged)
}

// reportLack tells the attempt's lease how much more the whole reply would have taken.
func (w *Writer) reportLack() {
	a := &w.attempt
	a.lease.Lack(max(len(w.Buf)+a.missing+growthMargin-a.charged, 1))
}

// Charge brings the charge up to date after Buf has been replaced, handed over or appended to
// directly. It cannot fail, and does nothing during an attempt.
func (w *Writer) Charge() {
	if w.lease == nil || w.attempt.lease != nil || (w.charged == 0 && len(w.Buf) <= uncharged) {
		return
	}
	size := min(cap(w.Buf), max(w.charged, len(w.Buf)+len(w.Buf)/4))
	w.lease.Force(size - w.charged)
	w.charged = size
}

// Lease returns the Writer's own lease, or nil if it has none.
func (w *Writer) Lease() *budget.Lease { return w.lease }

// Charged returns the number of bytes that the Writer's own lease has paid for the buffer.
func (w *Writer) Charged() int { return w.charged }

// Handover moves the charge for the buffer to another lease, whose owner has taken the buffer. The
// caller must replace Buf.
func (w *Writer) Handover(to *budget.Lease) {
	if w.charged > 0 {
		w.lease.Transfer(to, w.charged)
		w.charged = 0
	}
}

// Adopt replaces the buffer of w, which must be empty, with the buffer of from and its charge.
func (w *Writer) Adopt(from *Writer) {
	w.charged += from.charged
	from.Handover(w.lease)
	w.Buf = from.Buf
	from.Buf = nil
}

// grow makes room for n more bytes, in a buffer that need not become larger than most. If the
// memory is refused, it counts the bytes as missing and returns false.
func (w *Writer) grow(n, most int) bool {
	a := &w.attempt
	need := len(w.Buf) + n
	switch {
	case a.missing > 0: // the reply is lost already
		a.missing += n
		return false
	case need <= cap(w.Buf):
		return true
	case w.limit == nil && (need <= budget.Prompt || (w.lease == nil && a.lease == nil)):
		return true // append will do
	}
	// For one large reply, doubling produces about as much garbage as the size of the reply. A buffer
	// that collects many small replies may wait long for its client, so it wastes less space.
	size := 2 * cap(w.Buf)
	if w.limit == nil && (a.lease == nil || need-a.start <= budget.Prompt) {
		size = cap(w.Buf) + cap(w.Buf)/4
	}
	size = max(min(size, most), need) + growthMargin
	switch {
	case need <= budget.Prompt:
	case a.lease != nil && need-a.start > budget.Prompt:
		if size = w.takeForAttempt(need, size); size == 0 {
			a.missing += n
			return false
		}
	case w.lease != nil && size > w.charged+a.charged:
		w.lease.Force(size - w.charged - a.charged)
		w.charged = size - a.charged
	}
	w.reallocate(size)
	return true
}

// takeForAttempt charges the attempt for a buffer of the preferred size, or for a smaller one that
// holds at least need bytes. It returns the size, or 0 if the memory was refused.
func (w *Writer) takeForAttempt(need, preferred int) int {
	a := &w.attempt
	paid := w.charged + a.charged
	// A request that has waited was granted just what it needs, and must not ask for more.
	if granted := paid + a.lease.Spare(); granted >= need {
		preferred = min(preferred, granted)
	}
	for _, size := range [...]int{preferred, min(preferred, need+need/4)} {
		if extra := max(size-paid, 0); a.lease.TryGrow(extra) {
			a.charged += extra
			return size
		}
	}
	return 0
}

// reallocate copies the bytes to a new buffer in pieces, yielding in between. The runtime cannot
// preempt a copy, and a large allocation often starts a garbage collection, which would keep all
// other goroutines stopped until the copy finished.
func (w *Writer) reallocate(capacity int) {
	const piece = 4 << 20
	rest := w.Buf
	w.Buf = make([]byte, 0, capacity)
	for ; len(rest) > piece; rest = rest[piece:] {
		w.Buf = append(w.Buf, rest[:piece]...)
		runtime.Gosched()
	}
	w.Buf = append(w.Buf, rest...)
}
