// Package lead lets a Redis or Valkey server replicate from VegaDB, as if VegaDB were its primary.
// After a migration, this keeps the old server up to date so that users can switch back to it.
//
// Serve reads VegaDB through the client db, and accepts replicas on a listener of its own. Start
// it, and then point the old server at that listener:
//
//	err := lead.Serve(ctx, listener, lead.Options{Client: db, Password: secret})
//
//	redis-cli replicaof <this host> <port>
//
// # How it works
//
// For each replica, Serve opens a watch, which is a VegaDB subscription that reports every change
// to a key. It then scans all keys and sends them as an RDB snapshot. Changes are queued in the
// meantime, and only the latest one is retained for each key. Once the replica has loaded the
// snapshot and sent REPLCONF ACK, each change is sent as a SET, RESTORE or DEL.
//
// The watch starts before the scan, so every change is either included in the snapshot or sent
// after it. A change may be delivered both ways, which is harmless because the replica always
// receives complete values.
//
// # Guarantees
//
//   - Once writes to VegaDB stop, the replica soon converges to the same data, except for the keys
//     that it cannot hold because it lacks a module, a newer format or a database. Serve names
//     these keys, and reports the replica as incomplete (see rejections.go).
//   - Serve reports a replica that is more than a few seconds behind. After Options.Stop, it
//     succeeds only when every replica has acknowledged all the data (see progress.go).
//   - Changes to a key arrive in order. If a key changes faster than the replica can read,
//     intermediate values are skipped.
//   - A transaction that changes several keys is not applied atomically on the replica.
//   - Function libraries are replicated within a few seconds. Search indexes are not replicated,
//     and Serve reports each index that it omits.
//
// A replica that reconnects always performs a full resynchronization. FLUSHDB, FLUSHALL and SWAPDB
// force the replica to reconnect. A flush cannot simply be forwarded, because each of VegaDB's
// partitions reports it at a different time, and it could delete later writes on the replica.
package lead
