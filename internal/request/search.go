package request

import (
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file routes and authorizes the FT.* commands, which create and query search indexes as in
// RediSearch. An index covers the keys that start with certain prefixes, and calls them documents.
//
// FT.* commands name an index instead of keys, so they need special routing. Any node can execute a
// query. The other FT.* commands are routed as if they named the key that stores the selected
// database's index definitions.
//
// A proxy cannot authorize these commands, because only the index definition determines which keys
// they cover. It therefore sends the user's permissions along with the command.

// ErrSearchInMulti is returned for an FT.* command inside a transaction. It must not be modified.
var ErrSearchInMulti = resp.Err(
	"FT.* commands are not allowed inside a transaction (in redis-py, use pipeline(transaction=False))")

// ErrSearchIncomplete is returned if a search could not cover all partitions in time. It must not
// be modified.
var ErrSearchIncomplete = resp.Err(
	"Timeout limit was reached: the search could not cover all partitions; see vega-client cluster status")

// DeletesDocuments reports whether the command deletes an index's documents, which is the case for
// FT.DROPINDEX with DD and for FT.DROP without KEEPDOCS.
func (c *Command) DeletesDocuments() bool {
	switch c.Spec.Tag {
	case command.TagFTDropIndex:
		return len(c.Args) == 3 && resp.EqualFold(c.Args[2], "dd")
	case command.TagFTDrop: // older clients send an empty argument when they omit KEEPDOCS
		return len(c.Args) == 2 || (len(c.Args) == 3 && len(c.Args[2]) == 0)
	}
	return false
}

// Documents lists the documents that a command such as FT.DROPINDEX DD deletes.
type Documents struct {
	Keys [][]byte // with their database prefixes
	// Applied holds a log index for each partition in Slots. It was reached after the command had
	// begun, and before the keys were listed.
	Applied []uint64
	Slots   *ring.Table
}

// IsLaterWrite reports whether the given version of a key is newer than the command. A split does not
// affect the result, because the new partition continues the indexes of its parent.
func (d *Documents) IsLaterWrite(key []byte, version uint64) bool {
	return version > d.Applied[d.Slots.Of(key)]
}

// AuthorizeIndex returns an *auth.Denial unless the caller may run the request's FT.* command on an
// index with the given key prefixes. Even a count or a score reveals information about every
// document, so the caller must be allowed to read all keys that the index could contain.
func (r *Request) AuthorizeIndex(prefixes []string) error {
	cmd := &r.Commands[0]
	use := auth.UseRead
	if cmd.DeletesDocuments() {
		use |= auth.UseWrite
	}
	for _, prefix := range prefixes {
		if !r.Permissions().MayRunOnPrefix(cmd.Spec, cmd.Args, r.Database, []byte(prefix), use) {
			return r.User.DenyKey(cmd.Spec.Name, database.AppendKey(nil, r.Database, []byte(prefix+"*")))
		}
	}
	return nil
}
