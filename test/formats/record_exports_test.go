//go:build unix && (integration || long) && record

package formats

import (
	"slices"
	"testing"
)

func TestRecord_Exports(t *testing.T) {
	r := record(t, "exports")
	n := r.startNode(2)
	queries := r.writeBase(n)
	r.runClient(n, "dump", r.path("dump.jsonl"))
	r.runClient(n, "dump", r.path("dump.rdb"))
	r.runClient(n, "backup", r.path("backup"))
	r.save(n, "stopped", contents{Queries: queries})
	queries = slices.DeleteFunc(queries, func(q query) bool { return q.Args[0] == "AUTH" }) // users are not exported
	r.save(n, "exported", contents{Queries: queries})
	must(0, n.Terminate(t.Context()))
	r.keep(n, "stopped")
	r.pack()
}
