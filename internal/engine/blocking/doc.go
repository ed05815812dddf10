// Package blocking implements the waiting part of blocking commands such as BLPOP and XREAD BLOCK.
// It determines when a command is worth executing, but never modifies data itself. The caller
// executes the command through the engine:
//
//	waiters := blocking.New(draining, data, queues) // one per node
//	w := waiters.Wait(client, &cmd, wake)
//	args, errReply := w.Next(now) // if both are nil, call Next again after wake
//	...                           // execute args
//	w.Leave(true)
//
// A blocking command never waits inside the log. It first checks its keys while holding their lock
// stripes. If no element is available, it joins the wait queue of each key (package keyqueue). A
// change to a key wakes the first waiter, which checks again. Once it finds an element, the caller
// executes the command like any other write, so a BLPOP is acknowledged with the same guarantees as
// an LPOP. Each such execution is called an attempt. An attempt can still find nothing, because
// another client may get there first.
//
// There are two ways to wait. A client that is connected to this node uses Waiters.Wait
// (command.go). A proxy or the Go client instead sends an await, which is a native long-poll
// request that completes as soon as the command would find an element (await.go).
//
// A command that finds nothing is not written to the log. If its keys appear to be empty, its
// attempt is executed as a read (Waiters.SeemsEmpty). When it times out, it usually does not need a
// final attempt at all (isProvenEmpty in command.go). See docs/design/waiting.md.
//
// As in Redis, a blocked client must receive a pushed element before the pusher's next command can
// remove it. handover.go delays that command while the woken client fetches the element.
//
// # Invariants
//
//   - A command joins the queues while it holds the lock stripes of its keys, so it cannot miss a
//     change.
//   - A command never treats a key as expired while a write in flight may still extend it.
//   - A command locks at most command.KeysPerLock keys at a time.
//   - The waiters for a key are woken in arrival order.
//   - A command is blocked on a key only while other commands are about to take all its elements,
//     or while it waits for its turn behind a command that has already been woken.
//   - A connection that has stopped responding delays a queue by one reservation, however many
//     awaits it has.
//   - An await receives its reply before its deadline. It is redirected if this node stops leading
//     its partition.
//
// # Goroutines and locks
//
// A waiting command or an Awaits is used by its connection's goroutine, but any goroutine may wake
// it. Lock stripes are acquired before the lock that guards the queues.
package blocking
