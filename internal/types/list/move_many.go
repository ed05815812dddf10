package list

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

const (
	moveSyntax        = "source:key destination:key wherefrom:(LEFT | RIGHT) whereto:(LEFT | RIGHT)"
	moveOptionsSyntax = " how-many:[selector:(COUNT count | EXACTLY exactly:integer) ordering:(OBO | BULK)]"
)

// moveOptions holds the options of LMOVEM and BLMOVEM, the variants of LMOVE that move multiple
// elements. The options specify how many elements to move and in what order.
type moveOptions struct {
	count   int64
	exactly bool // move nothing if the source has fewer than count elements
	// oneByOne (the OBO option) is true if the elements are pushed in the order in which they were
	// popped, as a series of LMOVE commands would do. Otherwise (BULK), they keep the order that
	// they had in the source.
	oneByOne bool
}

// parseMoveOptions parses the optional arguments of LMOVEM, such as COUNT 3 BULK. Without them, the
// command moves a single element.
func parseMoveOptions(args [][]byte) (opts moveOptions, err *resp.Error) {
	if len(args) == 0 {
		return moveOptions{count: 1}, nil
	}
	if len(args) != 3 {
		return opts, command.ErrSyntax
	}
	// Choice returns the 1-based position of the matching word, or 0 if none matches.
	selector := parse.Choice(args[0], "exactly", "count")
	ordering := parse.Choice(args[2], "obo", "bulk")
	if selector == 0 || ordering == 0 {
		return opts, command.ErrSyntax
	}
	opts.exactly = selector == 1
	opts.oneByOne = ordering == 1
	opts.count, err = parse.PositiveCount(args[1])
	return opts, err
}

// moveMany executes LMOVEM and BLMOVEM. The reply lists the moved elements in the order in which
// they appear in the destination.
//
// For example, if src is [a b c] and dst is [x], then LMOVEM src dst LEFT LEFT COUNT 2 BULK leaves
// dst as [a b x]. With OBO instead of BULK, a is pushed first and b after it, which gives [b a x].
func moveMany(c *command.Call, options [][]byte) {
	from, fromErr := parseListEnd(c.Args[3])
	to, toErr := parseListEnd(c.Args[4])
	opts, err := parseMoveOptions(options)
	if c.ReplyIfError(cmp.Or(fromErr, toErr, err)) {
		return
	}
	source := openList(c)
	if source == nil {
		return
	}
	n := int(min(opts.count, int64(source.Len())))
	if n == 0 || (opts.exactly && int64(n) < opts.count) {
		c.W.NullArray()
		return
	}
	destination := c.Open(c.Args[2], store.KindList)
	if destination == nil {
		return
	}
	// A nil result means that the command exceeded its limits and has already been rejected.
	values := from.take(c, source, n)
	if values == nil {
		return
	}
	// Moving elements one by one reverses their order if both lists use the same end.
	if opts.oneByOne && from == to {
		slices.Reverse(values)
	}
	c.W.Array(n)
	for _, value := range values {
		c.W.Bulk(value)
	}
	// Pushing onto the head reverses the order, so push the last element first.
	if to == left {
		slices.Reverse(values)
	}
	for _, value := range values {
		to.push(destination, value)
	}
	orderMoveEvents(c, from, to)
	// The change log is the node's record of recent changes, from which the change feed reads.
	// Record the move there as two single-key commands, a pop and a push.
	if c.RecordsSteps() {
		c.RecordRemoval(from.popCommand(), c.Args[1], int64(n))
		c.RecordCommand(c.Args[2], append([][]byte{[]byte(to.pushCommand()), c.Args[2]}, values...))
	}
}

// take removes n elements from this end of the list and returns copies of them, ordered from left
// to right. If the command would exceed its limits, take removes nothing and returns nil.
func (end listEnd) take(c *command.Call, list *store.Collection, n int) (values [][]byte) {
	from, to := end.positions(list, n)
	for e := range collection.Range(list, from, to, false) {
		if size := command.ElementBytes(e); !c.MayReply(size) || !c.MayBorrow(size) {
			return nil
		}
		values = append(values, bytes.Clone(e.Value))
	}
	list.Cut(from, to)
	return values
}
