// Package rdb reads and writes RDB, the format of Redis's snapshot files. DUMP, RESTORE and MIGRATE
// use the same format for single values, so data can move between VegaDB, Redis and Valkey. For
// example:
//
//	payload := rdb.Dump(&rdb.Value{Type: rdb.Set, Elements: []rdb.Element{{Key: []byte("a")}}})
//	value, err := rdb.Restore(payload)
//
//	r, err := rdb.NewReader(file, rdb.Options{})
//	for r.Next() { … r.Entry().Key, r.Value … }
//
// # File format
//
//	REDIS0011 or VALKEY080            signature, with the version in decimal
//	0xFA name value                   auxiliary field, such as the server's version or VegaDB's search indexes
//	0xFE database                     selects the database for the following keys
//	0xFB keys, expiring keys          size hints for preallocation
//	0xFC expiry i64 | 0xFD expiry i32 the next key's expiry time, in Unix milliseconds or seconds
//	0xF8 idle time | 0xF9 frequency   the next key's eviction statistics
//	0xF5 library                      function library
//	0xF7 module ID, items             module data that is not part of a key (skipped)
//	0xF4 slot, keys, expiring keys    size hints for a cluster slot
//	0xF3 …                            Redis: the next key's metadata (skipped); Valkey: slot migration (rejected)
//	type u8, key, value               one key
//	0xFF, CRC-64 u64                  end of file
//
// # DUMP payload
//
//	type u8 | value | version u16 | CRC-64 of all preceding bytes u64
//
// # Lengths and strings
//
//	00nnnnnn                          n
//	01nnnnnn n                        14 bits, big-endian
//	10000000 u32, 10000001 u64        big-endian
//	11000000 i8, 11000001 i16, 11000010 i32    a string that is an integer, little-endian
//	11000011 compressed length, length, LZF    a compressed string
//
// Any other string is encoded as its length followed by its bytes. A small collection is stored as
// a single string with its own internal structure (see packed.go). Numbers other than lengths are
// little-endian, except for stream IDs, which are big-endian.
//
// # Versions
//
// This package reads every type that Redis 2 to 8.8 and Valkey 7.2 to 9.1 write, except for arrays
// and the values of unknown modules (see module.go). A [Reader] can skip over these two and
// continue; only decoding them fails. Type codes from 22 up mean different things in Redis and
// Valkey, so their interpretation depends on the file's signature.
//
// The package writes only types that Redis 7.0 and later can read, with these exceptions: hashes
// with expiring fields need Redis 7.4, streams with producers need Redis 8.6, and streams with
// released entries need Redis 8.8. A stream with a string of certain rare lengths needs Redis 8.8 or
// Valkey 9.1 (see [Form]).
//
// A file with a newer format version is read up to its first unknown record, and must have a
// checksum.
//
// # Checks
//
// The encodings are redundant, and decoding checks the redundant parts instead of skipping them:
// total sizes, element counts, the lengths that allow reading backward, the order of integers and
// stream IDs, the uniqueness of names, and the counters and pending entries of a stream. A misread
// value therefore fails with [ErrBadValue] instead of turning into a different value.
//
// # Scope
//
// The package deals only with the encoding. It does not implement the commands that use the format,
// or the semantics of stream consumer groups.
package rdb
