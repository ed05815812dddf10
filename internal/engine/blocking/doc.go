// Package blocking lets commands such as BLPOP wait for their keys. It only waits, and never changes data.
//
//	waiters := blocking.New(draining, data, queues) // one for each node
//	w := waiters.Wait(client, &cmd, wake)
//	args, refusal := w.Next(now) // if both are nil, call Next again after wake
//	…                            // execute args
//	w.Leave(true)
//
// A blocking command never waits in the log. It first looks at its keys, with their stripes locked. If they have no
// element for it, it joins their queues (package keyqueue). A change of a key wakes the first waiter, which looks
// again. If it finds an element, the caller executes the command like any other write. So a BLPOP is acknowledged
// in the same way as an LPOP.
//
// A client of this node waits with Waiters.Wait (command.go). A proxy or the Go client sends a native request that
// is answered as soon as the command would find an element. That request is an await (await.go).
//
// A command that finds nothing is not written to the log. Its attempts are executed as reads (Waiters.SeemsEmpty),
// and its timeout usually ends without an attempt (Emptiness in command.go). See docs/decisions/0160.
//
// While a woken client fetches its element, the writer's next command must not remove it (handover.go).
//
// # Invariants
//
//   - A command joins the queues while it holds the stripes of its keys, so it misses no change.
//   - It locks at most command.KeysPerLock keys at a time.
//   - The waiters for a key are woken in the order of their arrival.
//   - An await is answered before its deadline. It is redirected if this node no longer leads its partition.
//
// # Goroutines and locks
//
// A waiting command and an Awaits belong to the goroutine of their connection. Any goroutine may wake them.
// Stripes are locked before the queues.
package blocking
