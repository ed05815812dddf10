package budget

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Prompt is the amount up to which a Lease always grows, so that small replies never wait.
const Prompt = 16 << 10

// MaxWait is how long a request waits for memory in total before it fails with ErrWaited. Clients
// that have stopped reading are disconnected much sooner, so only slow readers can cause this.
const MaxWait = 30 * time.Second

// These errors end a wait for memory. In both cases, the request was not executed.
var (
	// ErrWaited means that the request has waited too long. It may be sent again.
	ErrWaited = errors.New("the request was not executed because other requests and unread replies have " +
		"used up the memory for clients; try again, or raise buffer-limit or the container's memory")
	// ErrTooLarge means that the request would not fit even if it were the only one.
	ErrTooLarge = errors.New("the request was not executed because it needs more memory than buffer-limit " +
		"or the container allows; do the work in smaller steps, or raise that limit")
)

// Short reports that an attempt had no effect because its Lease could not grow. The request must
// free its memory, wait for Need bytes and run again. A Short is never stored or shown to a user.
type Short struct{ Need int }

func (s Short) Error() string {
	return fmt.Sprintf("the request was not executed because %d bytes of memory are not free yet; "+
		"try again in a moment", s.Need)
}

// A Lease is the working memory of one request, including its reply. One goroutine owns a Lease at
// a time. It must not be copied once it is in use, and it can be used again after Close.
//
// The account is charged for the larger of two amounts: the bytes in use, and the grant, which is
// memory that Reserve or Await has set aside. Shrink does not reduce the grant.
type Lease struct {
	account *Account
	used    int
	grant   int
	need    int // the total that a refused attempt would have used, or 0
	standing
}

// standing is what a request has earned or been given in the queue.
type standing struct {
	ticket   uint64        // its place in the order of arrival; 0 until it first waits
	deadline time.Duration // since queue.created; set together with ticket
	asked    int           // the amount that it last waited for
	// admitted is set once the request has had its turn. It may then grow ahead of the waiting
	// requests, because stopping it would waste its work.
	admitted   bool
	diagnostic bool // see UseReserve
	isForWork  bool // see UseForWork
}

// Lease returns an empty lease that charges a.
func (a *Account) Lease() Lease { return Lease{account: a} }

// Account returns the account that l charges.
func (l *Lease) Account() *Account { return l.account }

// Used returns the number of bytes in use.
func (l *Lease) Used() int { return l.used }

// Spare returns the unused part of the grant, by which l is certain to be able to grow.
func (l *Lease) Spare() int { return max(l.grant-l.used, 0) }

// Held returns the number of bytes for which the account is charged.
func (l *Lease) Held() int { return max(l.used, l.grant) }

// Grow adds n bytes to the memory in use, and reports whether it could. It never waits. After a
// refusal, Err returns a Short.
func (l *Lease) Grow(n int) bool {
	if l.TryGrow(n) {
		return true
	}
	l.Lack(n)
	return false
}

// TryGrow is like Grow, for memory that the request can do without. A refusal is not recorded.
func (l *Lease) TryGrow(n int) bool {
	if !l.hold(l.used + n) {
		return false
	}
	l.used += n
	return true
}

// Reserve raises the grant to total bytes, and reports whether it could. A request reserves the
// expected size of a reply that it will not be able to discard. A refusal is recorded as in Grow.
func (l *Lease) Reserve(total int) bool {
	if !l.hold(total) {
		l.need = max(l.need, total)
		return false
	}
	l.grant = max(l.grant, total)
	return true
}

// hold raises the account's charge to total bytes if it may. The caller must then raise l.used or
// l.grant to match.
func (l *Lease) hold(total int) bool {
	switch extra := total - l.Held(); {
	case extra <= 0:
	case total <= Prompt:
		l.account.lend(extra)
	default:
		return l.account.budget.queue.tryTake(l, extra)
	}
	return true
}

// Force is like Grow, but overdraws the budget instead of failing. It is for memory that cannot be
// given up, above all the reply to a write that has been executed.
func (l *Lease) Force(n int) { l.set(l.used+n, l.grant) }

// Shrink subtracts n bytes from the memory in use.
func (l *Lease) Shrink(n int) { l.set(l.used-n, l.grant) }

// Trim gives up the grant, so that only the bytes in use stay charged.
func (l *Lease) Trim() { l.set(l.used, 0) }

func (l *Lease) set(used, grant int) {
	before := l.Held()
	l.used = used
	l.grant = grant
	if l.Held() != before {
		l.account.lend(l.Held() - before)
	}
}

// Lack records that the current attempt needs n bytes more than it is using, and has not got them.
func (l *Lease) Lack(n int) { l.need = max(l.need, l.used+n) }

// Err returns a Short if l has been refused memory since it last waited, and nil otherwise.
func (l *Lease) Err() error {
	if l.need == 0 {
		return nil
	}
	return Short{Need: l.need}
}

// UseReserve lets l draw on the small reserve for operators when it would otherwise have to wait.
// It is for diagnostic commands, and lasts until Close.
func (l *Lease) UseReserve() { l.diagnostic = true }

// UseForWork declares that l pays for working memory, whose release does not depend on how quickly the
// client reads. Slow readers then do not delay l. The request must call CheckReply after each attempt.
func (l *Lease) UseForWork() { l.isForWork = true }

// CheckReply records a refusal if a reply of the given size would keep memory that l could obtain only
// because of UseForWork. The next attempt is then subject to the share of l's client.
func (l *Lease) CheckReply(size int) {
	if size > Prompt && l.isForWork && l.account.loadPace() != paceFast && l.account.budget.queue.hasSlowReaders() {
		l.isForWork = false
		l.asked = 0 // its estimate was not too low
		l.Lack(1)
	}
}

// PassGrant hands the request over to another lease of the same account. The unused grant and the
// place in the queue go to that lease, and the bytes in use stay with l.
func (l *Lease) PassGrant(to *Lease) {
	if spare := l.Spare(); spare > 0 {
		to.grant = to.Held() + spare
	}
	if l.standing != (standing{}) {
		to.standing = l.standing
	}
	*l = Lease{account: l.account, used: l.used}
}

// Transfer moves n of the bytes in use to another lease of the same account, so that the charge
// follows a buffer. The grant of l shrinks by as much.
func (l *Lease) Transfer(to *Lease, n int) {
	before := l.Held() + to.Held()
	l.used -= n
	l.grant = max(l.grant-n, 0)
	to.used += n
	if change := l.Held() + to.Held() - before; change != 0 {
		l.account.lend(change)
	}
}

// Active reports whether Close has anything to do. It is cheap enough for every request.
func (l *Lease) Active() bool {
	return l.used|l.grant|l.need|l.asked != 0 || l.admitted || l.diagnostic
}

// Close ends the request. It releases all of its memory and its place in the queue. It must not be
// called while l is waiting.
func (l *Lease) Close() {
	l.set(0, 0)
	*l = Lease{account: l.account}
}

// Await gives up the grant and queues for a new one of need bytes. The request must have freed its
// working memory first. Until ready is called, the queue owns l, and the caller must not touch it.
// The wait ends after limit, or once MaxWait has passed since the request first waited.
//
// ready is called exactly once, on the queue's goroutine and without any lock held, and must not
// block. With a nil error, the memory has already been granted. Otherwise the error is ErrWaited,
// ErrTooLarge or context.Canceled, which means that cancel was called, the account was closed or
// the budget was stopped. cancel is safe for concurrent use, and may come too late.
//
// A request that has waited before keeps its place and its deadline. It evidently cannot tell how
// much it needs, so its grant is at least doubled.
func (l *Lease) Await(need int, limit time.Duration, ready func(error)) (cancel func()) {
	l.Trim()
	l.need = 0
	l.admitted = false
	return l.account.budget.queue.add(&waiter{lease: l, need: max(need, 1), ready: ready}, limit)
}

// Obtain is like Reserve, but waits for the memory if necessary. The amount is an estimate, so it is
// reduced to what the budget can always provide.
func (l *Lease) Obtain(ctx context.Context, total int) error {
	total = min(total, int(l.account.budget.RequestCapacity()/4))
	if l.Reserve(total) {
		return nil
	}
	return l.Wait(ctx, total)
}

// Wait is like Await, but blocks until the wait is over or ctx is done.
func (l *Lease) Wait(ctx context.Context, need int) error {
	result := make(chan error, 1)
	cancel := l.Await(need, MaxWait, func(err error) { result <- err })
	defer context.AfterFunc(ctx, cancel)()
	err := <-result
	if err == context.Canceled && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}
