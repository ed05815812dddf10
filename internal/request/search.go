package request

import (
	"crypto/rand"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// The FT.* commands name an index instead of keys. Any node can execute a query. The other commands run where the
// definitions of the selected database are, as if they named that key. Only the definition of an index tells which
// keys a command is about, so a proxy sends the user's rights along, and the database:
//
//	VEGA AS rules 3 shop 10.0.0.7:50112 "~shop:* +@search" SELECT 3 FT.SEARCH products *

// ErrSearchInMulti is shared, so never change it.
var ErrSearchInMulti = resp.Err(
	"FT.* commands are not allowed inside a transaction (in redis-py, use pipeline(transaction=False))")

// ErrSearchIncomplete is shared, too.
var ErrSearchIncomplete = resp.Err(
	"Timeout limit was reached: the search could not cover all partitions; see vega-client cluster status")

// DeletesDocuments reports whether a command is FT.DROPINDEX with DD, or FT.DROP without KEEPDOCS.
func (c *Command) DeletesDocuments() bool {
	switch c.Spec.Tag {
	case command.TagFTDropIndex:
		return len(c.Args) == 3 && resp.EqualFold(c.Args[2], "dd")
	case command.TagFTDrop: // old clients send an empty argument in place of KEEPDOCS
		return len(c.Args) == 2 || (len(c.Args) == 3 && len(c.Args[2]) == 0)
	}
	return false
}

// AuthorizeIndex returns an *auth.Denial unless the caller may run the request's FT.* command on an index with
// these prefixes. A count or a score reveals something about every document, so the caller must be allowed to read
// all keys that the index could contain.
func (r *Request) AuthorizeIndex(prefixes []string) error {
	cmd := &r.Commands[0]
	use := auth.UseRead
	if cmd.DeletesDocuments() {
		use |= auth.UseWrite
	}
	for _, prefix := range prefixes {
		if !r.Rights().MayRunOnPrefix(cmd.Spec, cmd.Args, r.Database, []byte(prefix), use) {
			return r.User.DenyKey(cmd.Spec.Name, database.AppendKey(nil, r.Database, []byte(prefix+"*")))
		}
	}
	return nil
}

// CursorReadID is an option that a proxy adds to FT.CURSOR, with an idempotency key. The proxy repeats a read whose
// reply is lost, and must then get the same page again.
const CursorReadID = "READID"

// WrapSearch returns the envelope of an FT.* command. address is that of the client.
func (r *Request) WrapSearch(address string) [][]byte {
	selection := resp.Args("select", strconv.Itoa(r.Database))
	args := slices.Concat(selection, r.Commands[0].Args)
	if r.FirstSpec().Tag == command.TagFTCursor {
		args = append(args, resp.Args(CursorReadID, rand.Text())...)
	}
	return WrapRights(r.Rights(), address, args)
}
