// Package migrate executes MIGRATE, which moves keys to another server: a Redis, a Valkey or a VegaDB.
//
//	fetch     DUMP and PTTL of some keys, with their versions    one step, which only reads
//	restore   RESTORE at the target                              no lock is held
//	remove    DEL of the keys that the target has confirmed      one step; only unchanged keys
//
// Redis does nothing else meanwhile. Here, other clients may change a key between the steps. Then it is
// copied again, so the target has the last value before the key disappears here. After any error, a key
// is still here, and perhaps at both places.
package migrate
