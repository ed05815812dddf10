// Package search connects the indexes implemented in internal/search to the data of a node or
// cluster. It executes FT.SEARCH, FT.AGGREGATE, FT.HYBRID, FT.TAGVALS, FT.CURSOR and FT.INFO.
//
//	service := search.New(data)
//	err := service.Execute(&r, client, &reply) // blocks
//	service.Close()
//
// An index is derived entirely from its definition and the tables, like a cache. It is never
// logged, stored on disk or sent to another node. For each definition, a node maintains one index
// over all its replicas, whether they are leaders or followers, so no index has to be rebuilt after
// a failover.
//
// Indexing is asynchronous. A write only records its key in a store.Tracker, and the index catches
// up later:
//
//	any write ─▶ store.Tracker records the key          the writer does nothing else
//	                   │ cut
//	                   ▼
//	             refresh(key) ─▶ index                  in the background, or by the next search
//	                               ▲
//	FT.SEARCH ─▶ read barrier ─▶ cut ─▶ query ─▶ merge ─▶ reply
//	          └▶ the same on other nodes, for partitions that are not local ─┘
//
// # Cuts
//
// A cut is the point at which an index is brought up to date, and it serves as the snapshot that a
// query reads. Making a cut collects the recorded keys from the trackers and reindexes their
// documents (local.go). Until the next cut, the first write to each document pins the document's
// old value. A query therefore sees the index and the documents as of the same point in time,
// without holding any lock that a writer needs. Searches for which the latest cut is recent enough
// share it and run in parallel.
//
// A slow query could delay the next cut. To avoid that, it copies the columns that it needs from
// the index, forks the trackers, and unlocks the index (cut.go). This is possible only after it has
// found and scored its matches. Before that point, other searches overtake it by building a small,
// separate index of the documents that have changed (overtake.go).
//
// # Builds
//
// An index is built by scanning the tables (replica.go). The same mechanism handles a new index, a
// restart, a flush, a database swap, a received snapshot, and a tracker that has fallen too far
// behind. A partition split usually does not require a scan (split.go), and indexes that are built
// at the same time share one (scan.go).
//
// During a build, the index declines searches with an INDEXING error (build.go). The node that is
// serving the client then tries the other replicas (routes.go). If they all decline, it starts
// over, until the search times out. When a complete index is scanning a replica that has just moved
// to its node, it usually declines searches only for that partition.
//
// After FT.ALTER, or when deletions have left an index mostly empty, a new index is built alongside
// the old one (watch.go). In the meantime, the old index is used as a fallback for requests that
// need only its fields (see also added_text.go).
//
// # Memory
//
// Because indexing is asynchronous, an index grows after the writes have been accepted. It reports
// its expected growth to a memory.Backlog, which delays writes before memory runs out. That figure
// is only an estimate, so the index also enforces limits itself:
//
//   - A document that would take the node above memory-limit is postponed until the backlog of
//     changed keys is empty, because the deletions and evictions in the backlog may free memory.
//   - Postponed documents may then use memory up to memory.Ceiling. If one of them still does not
//     fit, searches fail with an OOM error.
//   - A new index must stay below memory-limit. If it does not fit, it is freed and then rebuilt
//     when more memory is available. An index that has never been complete is still treated as new
//     after a restart (unproven.go).
//
// FT.DROPINDEX with the DD option needs only the keys, so it finishes the scan even if memory is
// short. It validates the postponed documents without indexing them, and lists the valid ones.
//
// # Panics
//
// Every node indexes the same documents, so a panic in the indexing code or in one of its libraries
// must not stop the process. It frees that index, whose searches fail until a later build succeeds
// (localIndex.abandon). A panic in a query fails only that query.
//
// # Cross-partition transactions
//
// In a cluster, each partition applies its part of a transaction independently, so a cut may
// include only some of the parts. To detect this, each replica has a mark: the log index of the
// latest cross-partition transaction that modified a document in the index. One attempt at a search
// is called a round (round.go), and consists of these steps:
//
//  1. Record a committed log index for each partition, taken from the local replica or from an
//     earlier reply.
//  2. Pass a read barrier for each partition, and wait for its prepared transaction, if any, to
//     finish.
//  3. Make a cut. If any mark is higher than the partition's recorded index, start over.
//
// If no mark is higher, every transaction that is visible to the search was committed before step 2.
// All its participants had therefore prepared it before their barriers, and have applied it by step 3.
//
// Ordinary writes never cause such a conflict. After two conflicts, the search asks the transaction
// coordinator to pause new transactions until the cuts have been made. The pause only ensures
// progress, and correctness still depends on the marks.
//
// # Cursors
//
// The node that ran FT.AGGREGATE retains the remaining rows (cursor_table.go), and the cursor's ID
// identifies that node. Any node can read the next page (cursor.go). It fetches the saved rows,
// loads their documents in an ordinary round, and only then advances the cursor. As a result, every
// read checks the user's permissions, and a failed round does not skip any rows.
//
// # Invariants
//
//   - A search sees every write that was acknowledged before it started, and does not see anything
//     that had expired by then. A document or field that it has seen expire does not come back (expiry.go).
//   - A search sees either all of a transaction or none of it. On a standalone node, it reflects a
//     single point in time. In a cluster, each partition is read at its own point in time during
//     the search.
//   - A search either covers every partition exactly once or returns an error.
//   - The index definition is the same before and after the cuts.
//
// # Goroutines and locks
//
// One goroutine watches the definitions in order to build and free indexes, and another writes the
// list of unproven indexes to disk. Each index has a goroutine that keeps it up to date, and each
// request from another node runs on its own goroutine. Close waits for all of them.
//
// Locks are acquired in this order: localIndex.turn, localIndex.mu, and then the tables' lock
// stripes. Service.mu is never held together with any of them.
//
// See docs/design/search.md for the alternatives that were considered.
package search
