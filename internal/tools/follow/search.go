package follow

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// This file handles the commands that modify search indexes on the source, the Redis server being
// migrated. Index definitions are not copied from the source's snapshot, so later changes to them
// are not replayed either. Instead, each index is recorded as an Omission, a piece of data that is
// missing from VegaDB. Omissions are reported to the user before clients are switched over to
// VegaDB.

// indexChange returns "create", "alter", "alias" or "drop" if the command modifies a search index,
// and "" otherwise. The source replicates these commands under internal names such as
// FT._CREATEIFNX and _FT._DROPINDEXIFX.
func (r *request) indexChange() string {
	name := r.args[0]
	// This runs for every command, so first check cheaply for the dot in "FT." or "_FT.".
	mayBeSearch := len(name) >= len("ft.drop") && (name[2] == '.' || name[3] == '.')
	if !mayBeSearch || len(r.args) < 2 {
		return ""
	}
	plain := strings.ReplaceAll(strings.ToLower(string(name)), "_", "")
	for _, change := range []string{"create", "alter", "alias", "drop"} {
		if strings.HasPrefix(plain, "ft."+change) {
			return change
		}
	}
	return ""
}

// trackIndex records an omission when an index is created, and removes it when the index is
// dropped. The omission is keyed by the index's description. Dropping an index along with its
// documents needs no special handling, because the source replicates a DEL for each document.
func (f *Follower) trackIndex(r *request) {
	switch index := rdb.DescribeIndex(r.args[1]); r.indexChange() {
	case "create":
		f.omitOther("%s", index)
	case "drop":
		delete(f.omitted.others, index)
		f.omitted.text = ""
	}
}
