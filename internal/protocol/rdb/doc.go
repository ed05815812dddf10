// Package rdb reads and writes values in the format of Redis's snapshot files. DUMP, RESTORE and
// MIGRATE use the same format for a single value, so values can move between VegaDB, Redis and
// Valkey. Example:
//
//	payload := rdb.Dump(&rdb.Value{Type: rdb.Set, Elements: []rdb.Element{{Key: []byte("a")}}})
//	value, err := rdb.Restore(payload)
//
//	r, err := rdb.NewReader(file)
//	for r.Next() { … r.Key, r.Value … }
//
// # File
//
//	REDIS0011 or VALKEY080            the signature, with the version in decimal
//	0xFA name value                   facts, such as the server's version or VegaDB's search indexes
//	0xFE database                     the following keys belong to this database
//	0xFB keys, expiring keys          sizes, for allocating
//	0xFC expiry i64 | 0xFD expiry i32 of the next key: unix ms or s
//	0xF8 idle time | 0xF9 frequency   of the next key, for eviction
//	0xF5 library                      functions
//	0xF7 module ID, items             data of a module outside of keys; skipped
//	0xF4 slot, keys, expiring keys    sizes of a slot in a cluster
//	0xF3 …                            Redis: metadata of the next key, skipped; Valkey: slots are moving, refused
//	type u8, key, value
//	0xFF, CRC-64 u64                  the end
//
// # Payload of DUMP
//
//	type u8 | value | version u16 | CRC-64 of everything before u64
//
// # Lengths and strings
//
//	00nnnnnn                          n
//	01nnnnnn n                        14 bits, big-endian
//	10000000 u32, 10000001 u64        big-endian
//	11000000 i8, 11000001 i16, 11000010 i32    a string that is an integer, little-endian
//	11000011 compressed length, length, LZF    a compressed string
//
// Otherwise a string is its length and its bytes. Small collections are one string with a structure
// of their own (packed.go). Numbers outside of lengths are little-endian, but stream IDs are big-endian.
//
// # Versions
//
// This package reads all types that Redis 2 to 8.8 and Valkey 7.2 to 9.1 write, except arrays and those
// of unknown modules (module.go), and writes only types that Redis 7.0 and later can read (hashes
// with fields that expire: Redis 7.4; streams with producers or released entries: Redis 8.6, 8.8).
// From type 22 on, the meaning depends on the program, which
// the signature names. A Reader goes on after an array or the value of such a module; only decoding
// it fails.
//
// A file of a newer version is read up to its first unknown record, and must have a checksum.
//
// # Left out
//
// Which commands use it, and what a stream's groups mean.
package rdb
