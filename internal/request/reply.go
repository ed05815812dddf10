package request

import (
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Reply is the result of a Request. It is filled in by the backend, which executes the request, and
// sent by the connection, which speaks either RESP or VegaDB's native binary protocol.
//
// A reply is either complete when Backend.Execute returns, or deferred, for example until a write
// has been committed. For a deferred reply, the backend obtains a Reply from Client.Defer, fills it
// in later on any goroutine, and calls Done. The connection's goroutine then runs Step, if there is
// one, and appends the reply to its output.
//
// Replies that have not been sent yet are charged to their connection, which means that their
// memory counts against the server's buffer-limit setting.
type Reply struct {
	// W receives the RESP reply, including any errors returned by commands. For a native operation,
	// it receives the frame body. The backend appends to W.Buf.
	W *resp.Writer
	// Lease pays for the request's working memory and for the growth of W. Whoever owns the Reply
	// owns the lease, and the connection closes it once the reply is in the output.
	Lease *budget.Lease
	// Err is set if the request was not executed or its outcome is unknown. In that case, W
	// contains no part of this reply. Use RESPError or StatusOf to convert the error for the
	// client. If Execute returns false, Err may be a budget.Short. The connection then waits for
	// the memory and executes the request again, with the grant on Lease.
	Err error
	// Position is the position in this node's log of the newest write that the reply reflects. The
	// reply must not be sent until the log is safe up to that position, meaning as durable as the
	// fsync setting requires.
	Position uint64
	// Hits and Misses count the keys that reads found and did not find.
	Hits, Misses uint32
	// Head is the header for a native reply, without its ID and epoch. For a RESP request, only
	// Version matters, and it holds the highest version that the request wrote.
	Head wire.Response
	// Script is the digest of the last script whose source the request included. It is used by the
	// slow log.
	Script string

	// The remaining fields are used only for deferred replies.

	// Step, if not nil, finishes the reply on the connection's goroutine after Done has been
	// called.
	Step Step
	// InOrder delays Step until all earlier replies are in the output and the output can accept
	// more. W is then the output buffer itself, so a waiting read does not need any memory for its
	// values.
	InOrder bool
	// Memory is the number of bytes to charge to the connection, in addition to the size of the
	// request, until the reply is in the output. It must be set before Execute returns.
	Memory int
	// Waited is set if the request blocked waiting for keys. That time does not count toward its
	// latency.
	Waited bool
	// Runs describes the execution for the slow log. It is zero if another node executed the
	// request.
	Runs Runs
	// Pooled is set if W.Buf came from package buffers and the backend keeps no reference to it.
	// The session then returns the buffer to the pool once the reply is in the output.
	Pooled bool
	// Unshared is set if nothing else refers to W.Buf. The session may then use it as its output
	// buffer, and reuse it afterward.
	Unshared bool
	// Owner is the object that Done notifies. It is set by Client.Defer.
	Owner interface{ Deliver() }
}

// Runs records how often and for how long a request ran, for the slow log. The rest of the
// request's duration was spent waiting.
type Runs struct {
	Count int           // more than 1 if it was rerun, for example after a conflict
	Time  time.Duration // total for all runs, excluding steps that are always short
}

// Step is the part of a pending request that runs on the connection's goroutine.
type Step interface {
	// Resume attempts to finish out. If it returns false, the backend will call Done again later.
	// now is in Unix ms.
	Resume(out *Reply, now int64) (complete bool)
}

// Done passes a deferred reply back to the connection's goroutine. It is safe for concurrent use
// and does not block. After the call, only Step may access the reply.
func (r *Reply) Done() { r.Owner.Deliver() }

// SmallReplyBytes is the size up to which a deferred reply is not charged separately, because the
// charge for its request already covers it.
const SmallReplyBytes = 1 << 10

// MarkUnrecorded tells a native client that this reply was not stored. Normally, the server stores
// a write's reply under the client's idempotency key, so that every retry receives the same reply.
// An unrecorded reply describes only this attempt, and another attempt may have modified data.
func (r *Reply) MarkUnrecorded() { r.Head.Result.Unrecorded = true }

// SetRejection replaces the reply with the one that a native client receives for err. The backend
// has either returned err from Admit or stored it in Err. isCommand is set if the request consists
// of Redis commands, and hasKey if it has an idempotency key.
func (r *Reply) SetRejection(err error, isCommand, hasKey bool) {
	r.Head = wire.Response{}
	r.Head.Result.Reason = ReasonOf(err)
	if lease, ok := errors.AsType[*LeaseError](err); ok {
		r.Head.Result.NeededBytes = uint32(min(lease.Need, math.MaxInt32))
	}
	// A RESP error is the reply that the command's client expects, so it becomes the body.
	if respErr, ok := errors.AsType[*resp.Error](err); ok && isCommand {
		r.Head.Result.Effect = wire.NotExecuted
		r.Head.Result.Unrecorded = hasKey
		r.W.Error(respErr)
		return
	}
	status, text := StatusOf(err)
	r.Head.Status = status
	r.W.Buf = append(r.W.Buf, text...)
	if moved, ok := errors.AsType[*MovedError](err); ok && moved.Address != "" {
		r.Head.Flags = wire.ReplyLeader
		r.Head.Leader = []byte(moved.Address)
	}
	// The missing delay tells a client, which receives no reason, that the partition is waiting for
	// stored replies to be acknowledged.
	if status == wire.Busy && r.Head.Result.Reason != wire.ReplyBudget {
		r.Head.Flags = wire.ReplyRetryAfter
		r.Head.RetryAfterMs = busyRetryMs
	}
}

// busyRetryMs is the retry delay suggested in a BUSY reply. It gives the log time to write much of
// its queue.
const busyRetryMs = 5

// BeginLimit limits the next reply written to w to the given number of bytes. The limit applies
// until EndLimit is called.
func BeginLimit(w *resp.Writer, l *resp.Limit, bytes int64) {
	*l = resp.Limit{Bytes: int(max(bytes, 0))}
	w.BeginLimit(l)
}

// EndLimit removes the limit set by BeginLimit. If the reply exceeded the limit, or the lease
// could not provide the memory, it writes an error in place of the reply.
func EndLimit(w *resp.Writer, l *resp.Limit) {
	size, complete := w.EndLimit()
	switch {
	case complete:
	case size > l.Bytes:
		w.Error(command.ErrReplyLimit)
	default:
		w.Error(command.ErrMemoryShort)
	}
}

// Window limits the number of pending requests on one connection. The replies to all pending
// requests may be in memory at the same time, and their sizes are not known in advance, so the
// limit is based on the sizes of earlier replies.
type Window struct {
	// Allowed increases by one with every reply. While the window is fully used, it therefore
	// doubles with each round trip, as in TCP slow start.
	Allowed int
	// Largest is the size of the largest recent reply, in bytes.
	Largest int
}

// Record updates the window for a reply of the given size. The influence of a large reply decays
// with each subsequent reply.
func (w *Window) Record(bytes int) {
	w.Largest = max(bytes, w.Largest-w.Largest/64)
	w.Widen()
}

// Widen allows one more pending request.
func (w *Window) Widen() {
	const maxAllowed = 1 << 16
	w.Allowed = min(w.Allowed+1, maxAllowed)
}

// Size returns the number of requests that may be pending. The result does not exceed limit, and is
// small enough that the expected replies fit in budget bytes. For example, after a 1 MiB reply, a
// budget of 8 MiB allows at most 8 requests.
func (w *Window) Size(limit int, budget int64) int {
	limit = min(limit, w.Allowed)
	if w.Largest > 0 {
		limit = int(max(1, min(int64(limit), budget/int64(w.Largest))))
	}
	return limit
}
