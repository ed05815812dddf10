// Package budget limits the total memory that many goroutines allocate for clients, and decides who
// waits when it runs short. It only counts bytes, and does not allocate or free them.
//
// A server has one [Budget], whose limit is the buffer-limit setting, and one [Account] for each
// connection. Buffers share the process's memory with the stored data (see package footprint). If
// the data leaves less free memory than the limit, that smaller amount, [Budget.Capacity], is
// enforced instead. There are three kinds of charge:
//
//   - State that outlives a request, such as a subscription, is charged to the [Pool].
//   - Input is charged with [Account.Take]. The last eighth of the capacity is kept for accounts
//     that hold at most [Small] bytes, so that small requests are served on a full node. Input
//     that is still in the socket can wait ([Account.AwaitInput]).
//   - A request's working memory and its reply are charged to its [Lease].
//
// # Leases
//
// Nobody waits for memory while holding working memory. A request that is refused undoes its
// attempt, frees what it has, waits for the amount that it turned out to need, and runs again:
//
//	for !lease.Grow(n) { // before allocating
//		… free everything, with lease.Shrink …
//		if err := lease.Wait(ctx, lease.Err().(budget.Short).Need); err != nil {
//			return err // ErrWaited, ErrTooLarge, or the wait was canceled
//		}
//	}
//
// Most code does not write this loop. A resp.Writer grows through its lease, an attempt that was
// refused returns a [Short], and the connection or request.WithMemory waits and repeats it. A request
// that has taken effect cannot be repeated. It calls [Lease.Reserve] beforehand with an estimate,
// and [Lease.Force] afterward.
//
// One goroutine owns a lease at a time, and whoever owns the request's reply owns its lease. While
// the lease waits, the queue owns it. The last owner closes it. [Lease.Transfer] moves the charge
// along with a buffer, so a reply stays charged until the socket has taken it.
//
// # The queue
//
// There is one queue, in the order of arrival. It charges the memory before it wakes a request, and
// while a request waits, a new one is refused even if it would fit. The exceptions are these:
//
//   - A lease always grows to [Prompt] bytes.
//   - Clients that have not proved that they read quickly ([Account.SetFast]) share half of the
//     memory for leases. Fast clients overtake the requests that are waiting for that share.
//   - While slow readers occupy that share, a new client may overtake them for a trial, even if it
//     arrived just before they were recognized as slow ([Budget.TrialShortfall]). Working memory
//     overtakes them too ([Lease.UseForWork]).
//   - A diagnostic command may use a small reserve ([Lease.UseReserve]).
//   - A request that is waiting for input or caches to shrink does not hold up the others.
//
// The queue cannot deadlock. Leased memory belongs either to running requests, which never wait for
// memory, or to replies, which are read or whose connections are closed. The one cycle is a waiting
// request with finished replies of its own connection behind it. The connection reports those with
// [Account.Park], and if nothing else can move, one such request overdraws the budget.
//
// Every charge updates counters that all CPUs share, so hot paths should charge in large steps.
package budget
