package direct

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// SHORTCUT: This file executes a single native op, such as PUT, on a standalone node. It builds the
// same entry and reply as a write does, without the bookkeeping for several items and entries.
//
// Such an op cannot be part of a run. It usually has a session, whose state decides whether the op is
// executed and must therefore change in log order.

// An opWrite holds the entry of a single native op, and receives its result.
type opWrite struct {
	item  item
	out   *request.Reply
	parts [1]partition.Part
}

// writeOp is like Write, for a request.SingleOp whose reply is not deferred.
func (writer *Writer) writeOp(r *request.Request, route *dataset.Route, out *request.Reply) error {
	data := writer.data
	op := &r.Ops[0]
	receipt := dataset.Receipt{Partition: writer.partitionOf(op, route), Start: dataset.TimingStart(r)}
	if err := writer.checkOpSize(op); err != nil {
		return err
	}
	if err := writer.admitOp(r, op, receipt.Partition); err != nil {
		return err
	}
	if writer.op == nil {
		writer.op = new(opWrite)
	}
	w := writer.op
	w.item.code = op.Code
	w.item.flags = op.Flags
	w.out = out
	part := &w.parts[0]
	part.Partition = receipt.Partition
	part.Sink = w
	part.Entry = writer.appendOp(writer.beginEntry(part.Entry, r), op, r.Now)
	position, err := data.Commit(&dataset.Submission{Now: r.Now, Parts: w.parts[:]})
	part.Entry = buffers.Reset(part.Entry, buffers.Small)
	if err == nil {
		out.Position = position
		data.AddReceipt(&r.Options, out, receipt)
	} else if errors.Is(err, memory.ErrLimit) {
		data.Limiter.Rejected.Add(1)
	}
	return err
}

// Result implements partition.Waiter. Like sink.Result, it ignores any further stored results.
func (w *opWrite) Result(i int, r *command.Result) {
	if i == 0 {
		w.item.reply(w.out, r)
	}
}

// Done and Failed implement partition.Waiter. A standalone node never calls them.
func (*opWrite) Done()        {}
func (*opWrite) Failed(error) {}
