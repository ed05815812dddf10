// Package search connects the indexes of internal/search to the data of a cluster. It executes FT.SEARCH,
// FT.AGGREGATE, FT.HYBRID, FT.TAGVALS, FT.CURSOR and FT.INFO.
//
//	service := search.New(data)
//	err := service.Execute(&r, client, &reply) // blocks
//	service.Close()
//
// An index is a cache of its definition and the tables. It is never logged, stored or sent to another node. Each
// node has one index for all its replicas, leaders and followers alike, so a failover rebuilds nothing.
//
//	any write ─▶ store.Tracker notes the key            the writer does nothing else
//	                   │ cut
//	                   ▼
//	             refresh(key) ─▶ index                  a goroutine, or the next search
//	                               ▲
//	FT.SEARCH ─▶ read barrier ─▶ cut ─▶ query ─▶ merge ─▶ reply
//	          └▶ the same on other nodes, for the partitions that this node lacks ─┘
//
// # Cuts
//
// A cut takes the noted keys from the trackers, and reads them into the index (local.go). Until the next cut, the
// first write to a document pins its old value. So a query sees the index and the documents at the same moment, and
// holds no lock that a writer needs. Searches share a cut if it is new enough for them, and then run in parallel.
// When a slow query holds up the next cut, it copies its columns from the index, forks the trackers, and
// unlocks the index (cut.go). It can do so only after it has found and scored its matches. Until then, other
// searches overtake it with a small index of the changed documents (overtake.go).
//
// # Builds
//
// A new index, a restart, a flush, a swap, a received snapshot, and a tracker that has fallen too far behind are all
// handled in the same way: the table is scanned (replica.go). A split usually needs no scan (split.go). Meanwhile, the
// index declines searches with INDEXING (build.go). The node with the client then asks the other replicas
// (routes.go). If they all decline, it starts again until its time runs out. While a complete index scans a replica
// that has moved to its node, it usually declines only that partition.
//
// After FT.ALTER, and when deletions have left an index mostly empty, a new index is built beside the old one
// (watch.go). The old one stands in for the requests that need only its fields (see also added_text.go).
//
// # Memory
//
// An index grows after the writes. It reports the expected growth to a memory.Backlog, which makes writes wait in
// time. That is only an estimate, so the index also limits itself. A document that would take
// the node above memory-limit is postponed until the backlog is empty, because deletions and evictions free memory.
// Postponed documents may then use up to memory.Ceiling. If one does not fit, searches fail with OOM.
// A new index must stay below the limit. Otherwise it is freed, and tries again when there is more room.
// It stays new across restarts (unproven.go).
// FT.DROPINDEX with DD only needs the keys, so it finishes the scan regardless, and lists the postponed ones too.
//
// # Transactions across partitions
//
// In a cluster, each partition applies its part of a transaction on its own, so a cut may contain only some parts.
// The mark of a replica is the last log index at which such a transaction has changed a document of the index. One
// round of a search (round.go) has these steps:
//
//  1. Note a committed log index of each partition: from the local replica, or from an earlier answer.
//  2. Pass a read barrier for each partition, and wait for the end of its pending batch.
//  3. Cut. If a mark is above its noted index, start again.
//
// If no mark is above, every transaction that the search can see was committed before step 2. Then all its
// participants had prepared it before their barriers, and have applied it by step 3.
//
// Ordinary writes never cause a conflict. After two conflicts, the search asks the coordinator to pause new batches
// until the cuts are made. The pause only ensures progress: the marks still decide.
//
// # Cursors
//
// The node that has run FT.AGGREGATE keeps the remaining rows (cursor_table.go), and the cursor's id names that node.
// Any node can read a page (cursor.go): it fetches the saved rows, loads their documents in an ordinary round, and
// only then advances the cursor. So each read checks the user's rights, and a failed round skips no rows.
//
// # Invariants
//
//   - A search sees every write that was acknowledged before it started, and nothing that had expired by then.
//   - It sees all of a transaction or none of it. A standalone node shows one moment. In a cluster, each partition
//     shows its own moment during the search.
//   - The answer covers every partition exactly once, or it is an error.
//   - The definition of the index was the same before and after the cuts.
//
// # Goroutines and locks
//
// One goroutine reads the definitions, to build and free indexes, and one writes to disk. Each index has one that
// keeps it close to the tables, and each request of another node has a goroutine. Close waits for all of them.
//
// The lock order is localIndex.turn, localIndex.mu, and then the stripes. Service.mu is never held with any of them.
//
// See docs/decisions/0114 and 0132 for the alternatives.
package search
