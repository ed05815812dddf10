package search

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/search/rows"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file implements FT.CURSOR and the first page of FT.AGGREGATE WITHCURSOR. The node that ran
// the aggregation saves the remaining rows (cursor_table.go), but any node can read the next page.
// It fetches the saved rows from that node, loads their documents in a round (one attempt to query
// all partitions), and only then advances the cursor. A failed round therefore skips no rows.

// cursorTimeout is how long FT.CURSOR waits for the node that holds the cursor.
const cursorTimeout = 2 * time.Second

// These errors are returned to clients. They are shared and must not be modified.
var (
	errCursorRead   = resp.NewError("Cursor", "not found")
	errCursorDelete = resp.NewError("Cursor", "does not exist")
	errCursorNode   = resp.NewError("Cursor", "not found: its node is not responding, so run the query again")
)

// cursorRead holds the state of one FT.CURSOR command.
type cursorRead struct {
	cursorRequest
	index definitions.Index // the definition when the cursor was opened
	saved []string          // the saved rows for this page
}

// indexName returns the index name from a command's arguments.
func indexName(cmd *request.Command) string {
	if cmd.Spec.Tag == command.TagFTCursor {
		// In FT.CURSOR, the index name follows the subcommand.
		return string(cmd.Args[2])
	}
	return string(cmd.Args[1])
}

// cursorOwner returns a string that identifies the command's database and user. A cursor can be
// used only by the owner that opened it.
func (c *search) cursorOwner() string {
	user := c.command.Permissions().Name
	if origin := c.command.OnBehalfOf; origin != nil && origin.IsTrusted {
		user = origin.User
	}
	return fmt.Sprintf("%d %s", c.database, user)
}

// localRequest returns the request to run on this node's index.
func (r *round) localRequest() *rows.Request {
	switch {
	case r.action == actionPage:
		return r.request.Reloading(r.documents)
	case len(r.documents) > 0:
		return r.request.Preloading(r.documents)
	}
	return r.request
}

// writeFirstPage writes the reply to an FT.AGGREGATE with WITHCURSOR, and opens a cursor for the
// remaining rows. As in Redis, a cursor ends only with a page that is not full. If the page needs
// documents that have not been loaded, writeFirstPage returns errOtherPage to request another
// round.
func (c *search) writeFirstPage(r *round) error {
	page, saved, preload := r.request.FirstPage(r.results, &r.Scope)
	if err := r.Flush(); err != nil {
		return err
	}
	if preload != nil {
		c.documents = append(c.documents, preload...)
		return errOtherPage
	}
	if page.Len() < r.request.Cursor.Count {
		r.request.WritePage(c.w, page, 0)
		return nil
	}
	var self ring.NodeID
	if t := c.data.Node.Transactions(); t != nil {
		self = t.Leaders.Self()
	}
	opened := &cursor{CursorOptions: r.request.Cursor, owner: c.cursorOwner(), saved: saved}
	opened.query = varint.AppendStrings(r.definition.Append(nil), c.args)
	id, err := c.cursors.open(opened, self)
	if err != nil {
		return err
	}
	r.request.WritePage(c.w, page, int64(id))
	if !c.securePage() { // the client will never receive the ID
		_, _ = c.callCursor(cursorDelete, &cursorRequest{id: id, owner: opened.owner})
	}
	return nil
}

// securePage reports whether the page that has been written will reach the client. It ends the
// Writer's attempt, which could otherwise be refused memory after the cursor has moved.
func (c *search) securePage() bool {
	if c.w.Exceeded() {
		return false
	}
	defer c.w.Begin(c.lease)
	return c.w.End() == nil
}

// executeCursor executes FT.CURSOR READ or DEL.
func (c *search) executeCursor() error {
	isDelete, err := c.parseCursor()
	if err != nil {
		return err
	}
	if !isDelete {
		if err = c.fetchPage(); err == nil {
			c.action = actionPage
			c.kind = rows.Aggregate
			return c.run(c.timeout())
		}
	}
	if err == errCursorNode {
		return err
	}
	// Run a round first, because an unknown index or a missing permission is a more useful error
	// than an unknown cursor.
	c.action = actionBarrier
	if err = cmp.Or(c.run(defaultTimeout), err); err != nil {
		return err
	}
	_, err = c.callCursor(cursorDelete, &c.read.cursorRequest)
	switch err {
	case nil:
		c.w.OK()
	case errCursorRead:
		return errCursorDelete
	}
	return err
}

// parseCursor parses the arguments of FT.CURSOR into c.read, and reports whether the subcommand is
// DEL.
func (c *search) parseCursor() (isDelete bool, err error) {
	a := schema.Arguments{Unread: resp.Words(c.command.Commands[0].Args[1:])}
	isDelete = a.Accept("DEL")
	if !isDelete && !a.Accept("READ") {
		a.Failf("FT.CURSOR needs READ or DEL")
	}
	a.Next("the index")
	r := cursorRequest{owner: c.cursorOwner(), key: rand.Text()}
	if id := c.command.ReadID; id != 0 {
		r.key = strconv.FormatUint(id, 16)
	}
	r.id, err = strconv.ParseUint(a.Next("the cursor"), 10, 64)
	if err != nil {
		a.Failf("Bad cursor ID")
	}
	for a.More() {
		switch option := a.Keyword(""); option {
		case "COUNT":
			r.count = a.Int(option, 0, math.MaxInt32)
		case "MAXIDLE":
			// redis-py may send this option. As in Redis, it is ignored, and only the MAXIDLE of
			// FT.AGGREGATE applies.
			a.Int(option, 0, math.MaxInt32)
		default:
			a.Failf("Unknown argument `%.100s`", option)
		}
	}
	c.read = &cursorRead{cursorRequest: r}
	return isDelete, a.Err
}

// fetchPage fetches the cursor's query and next rows in preparation for the next round.
func (c *search) fetchPage() error {
	read := c.read
	in, err := c.callCursor(cursorFetch, &read.cursorRequest)
	if err != nil {
		return err
	}
	read.start = in.Int()
	read.count = in.Int()
	read.index = *definitions.NewIndex(string(in.Bytes()), in.Strings())
	c.args = in.Strings()
	read.saved = in.Strings()
	c.documents = rows.KeysOf(read.saved)
	return in.Err()
}

// writeNextPage writes the reply to an FT.CURSOR READ and advances the cursor.
func (c *search) writeNextPage(r *round) error {
	read := c.read
	// Permissions were checked against the current definition, so it must match the cursor's
	// definition, apart from any fields added by FT.ALTER.
	if r.definition.Name != read.index.Name || !startsWith(r.definition.Args(), read.index.Args()) {
		return errCursorRead
	}
	page := r.request.NextPage(read.saved, r.results, &r.Scope)
	if err := r.Flush(); err != nil {
		return err
	}
	id := int64(read.id)
	switch start := read.start; {
	// A page that is not full is the last one, which the reply indicates with cursor ID 0.
	case len(read.saved) < read.count:
		id = 0
	case page.Len() == 0:
		// A client could mistake an empty page for the end of the results, so skip to the next
		// page.
		read.skip += read.count
		if err := c.fetchPage(); err != nil || read.start == start {
			return cmp.Or(err, errOtherPage)
		}
		return c.restartRead()
	}
	length := len(c.w.Buf)
	r.request.WritePage(c.w, page, id)
	// A router discards a large reply for which it has no memory, and asks again. The cursor must
	// outlive such a page, so the page counts as full, and an empty one follows.
	if id == 0 && c.command.ReadID != 0 && len(c.w.Buf)-length > budget.Prompt && !c.w.Exceeded() {
		read.count = len(read.saved)
		c.w.Truncate(length)
		r.request.WritePage(c.w, page, int64(read.id))
	}
	if !c.securePage() {
		return nil // the command waits for memory, or the client can retry with a lower COUNT
	}
	in, err := c.callCursor(cursorAdvance, &read.cursorRequest)
	// The reply is false if a concurrent read has advanced the cursor first. In that case, discard
	// the page that was just written.
	if err == nil && in.Bool() {
		return nil
	}
	c.w.Truncate(length)
	if err != nil {
		return err
	}
	return c.restartRead()
}

// restartRead fetches the page again after a concurrent read has consumed its rows. If that
// succeeds, it returns errOtherPage, which starts another round.
func (c *search) restartRead() error {
	c.read.skip = 0
	return cmp.Or(c.fetchPage(), errOtherPage)
}

// callCursor sends a request to the node that holds the cursor and returns the reply. It tries this
// node first, and then each member whose hash matches the one in the cursor ID. An empty reply
// means that a node does not have the cursor.
func (s *Service) callCursor(operation int, r *cursorRequest) (*exchange.Reader, error) {
	body := r.encode(operation)
	if reply, err := s.cursors.serve(exchange.NewReader(body)); len(reply) > 0 {
		return exchange.NewReader(reply), err
	}
	failure := errCursorRead
	t := s.data.Node.Transactions()
	if t == nil || t.Meta.View() == nil {
		return nil, failure
	}
	for _, member := range t.Meta.View().Members {
		// The high bits of a cursor ID are a hash of its node's ID.
		if hashOfNode(member.ID) != r.id>>randomBits {
			continue
		}
		ctx, cancel := context.WithTimeout(s.data.Ctx, cursorTimeout)
		call := t.Exchange.Start(exchange.Request{Kind: exchange.Cursor, To: member.ID, Body: body})
		reply, err := call.Wait(ctx)
		call.Drop()
		cancel()
		if len(reply) > 0 {
			return exchange.NewReader(reply), nil
		}
		if err != nil {
			failure = errCursorNode
		}
	}
	return nil, failure
}
