// Package follow keeps a VegaDB equal to a running Redis or Valkey: it copies everything, and then
// repeats each write in the same order.
//
//	shards, err := follow.Shards(ctx, old)
//	m := follow.Migration{Options: follow.Options{Source: old, Target: vega, Client: db, Load: …, Tell: log}}
//	err = m.Run(ctx, shards)
//
// # How it works
//
//	old server ──snapshot──▶ spool ──▶ loader ──▶ VegaDB          by key, in parallel
//	           ──commands──▶ spool ──▶ apply  ──▶ VegaDB          one pipeline, in order
//	                                     ▲           │ replies
//	                                     └─ repairs ◀┘ errors, lost replies, keys that may have expired
//
// The old server sees a replica (package redis). Its commands are passed on as they are:
// transactions stay transactions, expiry is absolute, and a script arrives as the commands that it
// has executed. So most commands are never understood here; only their keys are.
//
// A command can fail or get lost on the way. Then its keys are wrong, and so is what later commands
// make of them. All these cases have one remedy: the keys are fetched from the old server with
// their offset in the stream, and take their place in it (repairs).
//
// # Invariants
//
//   - When everything up to an offset is applied and no repair is left, VegaDB has the same data as
//     the old server had at that offset,
//     except for the omissions.
//   - The state in VegaDB never has an offset behind which something is missing (state.go). A new
//     Follower fetches the keys of all commands after it, because an earlier one may have executed
//     them already.
//   - A transaction is atomic in VegaDB.
//   - A key that VegaDB cannot store, and a command without keys that it cannot repeat, is an
//     [Omission]. The state names or counts all omissions up to
//     its offset, and [Switch] refuses because of them.
//
// # Goroutines
//
// Run has its own, which owns the Follower. Beside it, one reads from the old server (spool.fill),
// one acknowledges, and one reads VegaDB's replies (target.receive).
//
// # Left out
//
// Following a move of slots key by key. A [Migration] copies the affected primaries again.
package follow
