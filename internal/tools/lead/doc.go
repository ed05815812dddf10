// Package lead lets a Redis or Valkey follow VegaDB, as a replica follows its primary. So the old
// server stays in step after a move, and people can go back to it.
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
// The watch begins before the scan. So each change is in the snapshot or follows it, and the
// replica gets whole values: what it has twice does no harm. Changes are sent only after the
// replica has loaded the snapshot and sent REPLCONF ACK.
//
// # What is promised
//
//   - When VegaDB is not written any more, the replica soon has the same data.
//   - The changes of one key arrive in order. If a key changes faster than the replica reads, it
//     gets the last value only.
//   - Changes of several keys in a transaction can arrive one after the other.
//   - Function libraries arrive within a few seconds. Search indexes are not copied, and Serve
//     reports each of them.
//
// A replica that reconnects gets a new full copy. FLUSHDB, FLUSHALL and SWAPDB make it reconnect.
package lead
