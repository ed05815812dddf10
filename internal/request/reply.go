package request

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Reply is the result of a Request.
type Reply struct {
	// W takes the reply in RESP, including the errors of commands. For a native operation it takes
	// the body of the frame. The Backend appends to W.Buf.
	W *resp.Writer
	// Err is set if the request was not executed, or if its outcome is unknown. W then has nothing of
	// this reply. See RESPError and StatusOf.
	Err error
	// Position is the position in this node's log of the newest write that the reply shows. The reply must not be
	// sent before the log is safe up to there.
	Position uint64
	// Hits and Misses count the keys that reads have found, and not found.
	Hits, Misses uint32
	// Head is the header of a native reply, without ID and epoch. Only Version is set for RESP: the
	// highest version that the request has written.
	Head wire.Response
	// Script is the digest of the last script that the request has sent as source, for the slow log.
	Script string

	// The other fields are for a deferred reply.

	// Step completes the reply on the connection's goroutine, after Done. It may be nil.
	Step Step
	// InOrder delays Step until the earlier replies are in the output, and the output can take more. W is then
	// the output itself. So a waiting read needs no memory for its values.
	InOrder bool
	// Memory is charged to the connection until the reply is in the output, beside the request's own
	// bytes. It must be set before Execute returns.
	Memory int
	// Waited is set if the request has waited for keys. That time is not part of its latency.
	Waited bool
	// Runs is zero if another node has executed the request.
	Runs Runs
	// Charged is the part of W that ChargeOutput has charged.
	Charged int
	// Pooled is set if W.Buf is from package buffers and the Backend keeps no reference to it. The session then returns
	// it to the pool when the reply is in the output.
	Pooled bool
	// Owner is set by Client.Defer.
	Owner interface{ Deliver() }
}

// Runs tells the slow log how a request was executed. For the rest of its duration, the request has waited.
type Runs struct {
	Count int           // above 1 if it had to run again, for example after a conflict
	Time  time.Duration // of all runs together; steps that are always short are not measured
}

// Step is the part of a pending request that runs on the connection's goroutine.
type Step interface {
	// Resume completes out. If it returns false, the Backend calls Done once more. now is in unix ms.
	Resume(out *Reply, now int64) (complete bool)
}

// Done passes a deferred reply to the connection's goroutine. It is safe for concurrent use, and
// does not block. Afterwards only Step may use the reply.
func (r *Reply) Done() { r.Owner.Deliver() }

// SmallReplyBytes is the size up to which a deferred reply needs no charge, because the charge for its request
// includes it.
const SmallReplyBytes = 1 << 10

// PromptReplyBytes is the size up to which a read is never delayed for lack of buffers.
const PromptReplyBytes = 16 << 10

// MaxBufferWait is how long a request waits for buffers before it fails without having been
// executed. Clients that read nothing are closed much earlier, so only slow readers cause that.
const MaxBufferWait = 30 * time.Second

// Charge counts a large deferred reply against buffer-limit. Many of them can exist before the first
// one is sent.
func (r *Reply) Charge(client Client) {
	if len(r.W.Buf) > SmallReplyBytes {
		client.ChargeOutput(&r.Charged, cap(r.W.Buf))
	}
}

// ListingFits reports whether the buffers can hold the reply of a listing now.
func ListingFits(client Client, bytes int) bool {
	return bytes <= PromptReplyBytes || !client.ReplyMustWait(bytes)
}

// ChargeListing is Charge for the reply of a request that has changed nothing and whose size was
// not known in advance, such as KEYS. If the buffers are full, it replaces a large reply with
// an error, unless the reply is the page of a scan, which has checked ListingFits while it grew.
func (r *Reply) ChargeListing(client Client, isScan bool) {
	if !isScan && !ListingFits(client, len(r.W.Buf)) {
		r.W.Buf = nil
		r.Err = ErrBuffersFull
	}
	r.Charge(client)
}

// MarkUnrecorded tells a native client that the partition has not stored this reply under the idempotency key. So
// the reply holds only for this attempt, and another attempt may have written.
func (r *Reply) MarkUnrecorded() { r.Head.Flags |= wire.ReplyRetryAfter }

// BeginLimit sets the size limit of the next reply in w, in bytes. It holds until EndLimit. account
// may be nil.
func BeginLimit(w *resp.Writer, l *resp.Limit, bytes int64, account resp.Account) {
	*l = resp.Limit{Bytes: int(max(bytes, 0)), Account: account}
	w.BeginLimit(l)
}

// EndLimit replaces a reply that has exceeded its limit with an error.
func EndLimit(w *resp.Writer, l *resp.Limit) {
	size, complete := w.EndLimit()
	switch {
	case complete:
	case size > l.Bytes:
		w.Error(command.ErrReplyLimit)
	default:
		w.Error(command.ErrBufferLimit)
	}
}

// Window limits the number of pending requests of one connection. All their replies may be in memory
// at the same time, and their sizes are not known in advance. So the limit depends on the sizes of
// earlier replies.
type Window struct {
	// Allowed grows by one with every reply. So it doubles in each round trip while the whole window is used,
	// like the slow start of TCP.
	Allowed int
	// Largest is the size of the largest recent reply, in bytes.
	Largest int
}

// Note records the size of a reply. The effect of a large reply decreases with each later one.
func (w *Window) Note(bytes int) {
	w.Largest = max(bytes, w.Largest-w.Largest/64)
	w.Widen()
}

// Widen allows one more pending request.
func (w *Window) Widen() {
	const most = 1 << 16
	w.Allowed = min(w.Allowed+1, most)
}

// Size returns how many requests may be pending: at most most, and so few that their replies fit
// into budget bytes.
func (w *Window) Size(most int, budget int64) int {
	most = min(most, w.Allowed)
	if w.Largest > 0 {
		most = int(max(1, min(int64(most), budget/int64(w.Largest))))
	}
	return most
}
