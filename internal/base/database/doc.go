// Package database implements Redis's numbered databases on top of a single table. It converts a
// database number and a client's key to a "stored key", and back. Keys in database 0 are normally
// stored unchanged, while keys in other databases get a prefix that ends in the database number in
// hexadecimal:
//
//	database 0     user:1   is stored as   user:1
//	database 3     user:1   is stored as   \x00db3user:1
//	database 100   user:1   is stored as   \x00db-staging-\x1f\x1e#0064user:1
//
// The mapping is one-to-one. Keys in different databases never have the same stored key, and every
// stored key either belongs to exactly one database or is a staging key (see [StagingKeys]). To
// guarantee this, a key in database 0 that could be mistaken for another kind of stored key is
// escaped with the prefix \x00db0.
//
// Package ring ignores the prefix when it computes slots, so a key has the same slot in every
// database.
//
// # High databases
//
// Releases up to 0.4.0 have only the databases below [Low], and let clients store any key outside
// the range that is reserved for staging keys (see [IsReserved]). The prefix of the "high"
// databases, from Low upward, therefore lies within that range, and no existing key changes its
// database. See docs/design/table.md.
//
// The databases setting (see [Limit]) only determines which numbers clients may use. Tables, logs
// and files accept every number below [Max], and keep no state for a database without keys.
package database
