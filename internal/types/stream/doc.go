// Package stream implements Redis streams and their consumer groups, with commands such as XADD,
// XREADGROUP and XACK.
//
// A stream is a sequence of entries, ordered by ID. A consumer group distributes the entries among
// its consumers. Once the group has delivered an entry, the entry is pending until it is
// acknowledged, and in the meantime another consumer can claim it. A consumer can also release a
// pending entry with XNACK, which leaves it pending but without an owner.
//
// A stream is stored as a store.Collection that holds the entries. Everything else, such as groups,
// consumers and pending entries, is stored as records in a second ordered collection attached to
// the first, called the side collection (store.Collection.Side).
//
// Start with stream.go, which describes the records in the side collection. entry.go describes how
// entries are encoded, and producers.go how XADD detects retries.
package stream
