// Command billing is a small but complete service that is built on VegaDB. It charges each account
// once per billing period. Run any number of instances, and stop or kill them at any time:
//
//	vega-server --dev 3
//	go run ./examples/billing vega://127.0.0.1:8342 &
//	go run ./examples/billing vega://127.0.0.1:8342 &
//	vega-client sadd billing:accounts ann bob
//	vega-client set billing:price 5
//	vega-client hgetall billing:balances
//
// Each instance runs three loops, all of which are in service.go:
//
//   - The scheduler runs only in the elected instance. In each period, it adds one job for each
//     account to a work queue.
//   - The worker takes jobs from the queue, and charges an account while it holds the account's lock.
//   - The configuration loop watches the price.
//
// Every write is a transaction that requires the leadership or the lock, and that also records its
// own completion. No crash, pause or lost reply can therefore skip a charge or apply it twice.
package main
