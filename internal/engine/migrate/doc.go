// Package migrate implements the MIGRATE command, which moves keys to another Redis, Valkey or
// VegaDB server. Keys are moved in batches, and each batch goes through three phases:
//
//	fetch     DUMP and PTTL the keys, and record their versions    one atomic read-only step
//	restore   RESTORE the keys on the target                       no locks are held
//	remove    DEL the keys that the target confirmed               one atomic step; skips changed keys
//
// Redis blocks all other clients for the duration of a MIGRATE. VegaDB does not, so another client
// may modify a key between the phases. Such a key is copied again, which ensures that the target
// has the latest value before the key is deleted here. If an error occurs, a key that was not moved
// still exists on this server, and may exist on the target too.
package migrate
