package follow

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// The definitions of search indexes are not copied from the snapshot, so their later changes are not repeated
// either. Each index is an omission, which the switch-over names.

// indexChange returns "create", "alter", "alias" or "drop" if the command changes an index, and otherwise "". The
// old server logs these commands under names such as FT._CREATEIFNX and _FT._DROPINDEXIFX.
func (r *request) indexChange() string {
	name := r.args[0]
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

// noteIndex updates the omissions for a command with an indexChange. If the old server deletes the documents of an
// index, it logs a DEL for each of them.
func (f *Follower) noteIndex(r *request) {
	switch index := rdb.DescribeIndex(r.args[1]); r.indexChange() {
	case "create":
		f.omitOther("%s", index)
	case "drop":
		delete(f.omitted.others, index)
		f.omitted.text = ""
	}
}
