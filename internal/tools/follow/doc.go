// Package follow migrates a running Redis or Valkey server to VegaDB with minimal downtime. It
// connects to that server, called the source or the old server, as a replica. It copies a snapshot
// into VegaDB and then replays every write in the original order, until [Switch] performs the
// switch-over, which makes the source reject writes so that clients can move to VegaDB.
//
// A [Follower] replicates one server. A [Migration] runs a Follower for each shard, which is a
// standalone source or one primary of a source cluster. In this example, old and vega hold the
// addresses of the source and of VegaDB, and db is a Go client for VegaDB:
//
//	shards, err := follow.Shards(ctx, old)
//	m := follow.Migration{Options: follow.Options{Source: old, Target: vega, Client: db, Load: …, Logf: log}}
//	err = m.Run(ctx, shards)
//
// # How it works
//
//	source ──snapshot──▶ spool ──▶ loader ──▶ VegaDB     by key, in parallel
//	       ──commands──▶ spool ──▶ apply  ──▶ VegaDB     one pipeline, in order
//	                                 ▲           │ replies
//	                                 └─ repairs ◀┘ errors, lost replies, keys that may have expired
//
// The spool is a buffer that overflows to disk, because the source disconnects a replica that reads
// too slowly. An offset is a byte position in the replication stream. The Follower periodically
// saves its offset in a VegaDB key, called the saved state, so that it can resume after a restart.
//
// Package redis implements the replication protocol. The commands in the replication stream can
// almost always be forwarded unchanged: transactions remain transactions, expiration times are
// absolute, and a script arrives as the commands that it executed. For most commands, this package
// therefore needs to know only which keys they use.
//
// A command can fail in VegaDB, or its reply can be lost. Its keys are then stale, meaning that
// they may differ from the source, and so are the keys of any later command that uses them. All
// such cases are handled by the same mechanism, called a repair. The stale key is fetched from the
// source together with the current stream offset, and the fetched value is written to VegaDB when
// the replay reaches that offset (see the repairs type).
//
// # Invariants
//
//   - A key that VegaDB cannot store, or a keyless command that it cannot replay, is recorded as an
//     [Omission]. The saved state lists or counts all omissions up to its offset, and they make
//     [Switch] fail unless it is forced.
//   - Once everything up to an offset has been applied and no repairs are pending, VegaDB holds the
//     same data that the source held at that offset, apart from omissions.
//   - Nothing else is missing before the offset in the saved state (see state.go). When a new
//     Follower resumes from that offset, it repairs keys instead of replaying the commands that its
//     predecessor may already have executed.
//   - A full copy replaces VegaDB's function libraries (see libraries.go).
//   - The source never chooses a Follower in a failover, and does not wait for it to shut down.
//     A Follower never confirms a write for WAIT.
//   - A transaction on the source is applied atomically in VegaDB.
//
// # Goroutines
//
// The goroutine that calls Run owns the Follower. Three others work alongside it: one reads from
// the source (spool.fill), one sends acknowledgments to the source, and one reads VegaDB's replies
// (target.receive).
//
// # Limitations
//
// Slot migrations in a source cluster are not followed key by key. Instead, a [Migration] copies
// the affected primaries again.
package follow
