// Package lead lets a Redis or Valkey server replicate from VegaDB, as if VegaDB were its primary.
// After a migration, this keeps the old server up to date so that users can switch back to it.
//
//	err := lead.Serve(ctx, listener, lead.Options{Client: db, Password: secret})
//
//	redis-cli replicaof <this host> <port>
//
// # How it works
//
//	watch all keys ──▶ changed keys, each once ──▶ SET, RESTORE or DEL ──▶ replica
//	scan all keys  ──▶ snapshot ──────────────────────────────────────────▶   (first)
//
// The watch starts before the scan, so every change is either included in the snapshot or sent
// after it. A change may be delivered both ways, which is harmless because the replica always
// receives complete values. Changes are sent only after the replica has loaded the snapshot and
// sent REPLCONF ACK.
//
// # Guarantees
//
//   - Once writes to VegaDB stop, the replica soon converges to the same data.
//   - Changes to a key arrive in order. If a key changes faster than the replica can read,
//     intermediate values are skipped.
//   - A transaction that changes several keys is not applied atomically on the replica.
//   - Function libraries are replicated within a few seconds. Search indexes are not replicated,
//     and Serve reports each index that it omits.
//
// A replica that reconnects always performs a full resynchronization. FLUSHDB, FLUSHALL and SWAPDB
// force the replica to reconnect.
package lead
