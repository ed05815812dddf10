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

// This file routes and authorizes the FT.* commands, which create and query search indexes as in
// RediSearch. An index covers the keys that start with certain prefixes, and calls them documents.
//
// FT.* commands name an index instead of keys, so they need special routing. Any node can execute a
// query. The other FT.* commands are routed as if they named the key that stores the selected
// database's index definitions.
//
// A proxy (a server that forwards a request to another node) cannot authorize these commands,
// because only the index definition determines which keys they cover. It therefore wraps the
// command in VEGA AS, an internal command that runs another one with a given user's permissions:
//
//	VEGA AS rules 3 shop 10.0.0.7:50112 "~shop:* +@search" SELECT 3 FT.SEARCH products *
//
// Here, "rules 3" announces three words: the user's name, the client's address and the user's ACL
// rules. SELECT 3 names the database, and the client's command follows.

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

// CursorReadID is the name of an option that a proxy adds to FT.CURSOR to pass an idempotency key.
// If a reply is lost and the proxy retries the read, the key ensures that it receives the same page
// again.
const CursorReadID = "READID"

// WrapSearch returns the VEGA AS envelope for the request's FT.* command. address is the client's
// address.
func (r *Request) WrapSearch(address string) [][]byte {
	selection := resp.Args("select", strconv.Itoa(r.Database))
	args := slices.Concat(selection, r.Commands[0].Args)
	if r.FirstSpec().Tag == command.TagFTCursor {
		args = append(args, resp.Args(CursorReadID, rand.Text())...)
	}
	return WrapPermissions(r.Permissions(), address, args)
}
