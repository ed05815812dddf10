package redis

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file implements the subset of Redis's replication protocol that redis-cli --rdb uses to
// download a snapshot:
//
//	REPLCONF capa eof      +OK
//	REPLCONF rdb-only 1    +OK
//	SYNC                   $EOF:MARK\r\n, a snapshot file, MARK; the server closes the connection
//
// MARK is a string of 40 random characters that delimits the file. The size therefore need not be
// known in advance, and the file is streamed as it is generated, without touching the disk. The
// session sends one piece at a time, once the client has read the earlier pieces. If the transfer
// fails after the first piece, the connection is closed without the final mark and the reason is
// logged.
//
// A client that also wants to receive later writes is rejected. Redis replicas are served by
// vega-client lead instead.

const (
	// pieceBytes is the maximum number of bytes added to the session's output in one step.
	pieceBytes = 256 << 10
	// unsentPoll is how often a transfer checks whether the client has read the earlier pieces.
	unsentPoll = 2 * time.Millisecond
)

// errReplica is the reply to a plain SYNC. redis-cli --cluster backup sends that command to every
// primary, and each of the resulting files would contain the whole cluster's data.
var errReplica = resp.Err("SYNC is supported only for redis-cli --rdb, version 6.2 or later. Instead of " +
	"--cluster backup, run --rdb against one node, since its file contains the whole cluster. To serve " +
	"replicas, use vega-client lead")

// download holds a connection's snapshot download state. Only the session's goroutine may use it.
type download struct {
	acceptsMark, fileOnly, functionsOnly bool // set by REPLCONF

	transfer *transfer // nil unless a transfer is in progress
}

// A transfer is a snapshot file that is being streamed to the client.
type transfer struct {
	file   *io.PipeReader
	ctx    context.Context
	cancel context.CancelFunc
	mark   string
	piece  []byte
	begun  bool // whether the header has been sent
}

// Configure executes REPLCONF.
func (d *download) Configure(out *resp.Writer, args [][]byte) {
	// The command name must be followed by name-value pairs.
	if len(args)%2 == 0 {
		out.Error(request.ErrSyntax)
		return
	}
	for pairs := args[1:]; len(pairs) > 0; pairs = pairs[2:] {
		name := pairs[0]
		value := pairs[1]
		switch {
		case resp.EqualFold(name, "capa"):
			d.acceptsMark = d.acceptsMark || resp.EqualFold(value, "eof")
		case resp.EqualFold(name, "rdb-only"):
			d.fileOnly = string(value) == "1"
		case resp.EqualFold(name, "rdb-filter-only") && resp.EqualFold(value, "functions"):
			d.functionsOnly = true
		default:
			out.Errf("Unrecognized REPLCONF option: %.40s", resp.OneLine(name))
			return
		}
	}
	out.OK()
}

// Begin executes SYNC. For as long as Active returns true, the front end must call Continue in
// place of running a postponed command.
func (d *download) Begin(conn *session.Session) {
	if !d.acceptsMark || !d.fileOnly {
		conn.Out.Error(errReplica)
		return
	}

	ctx, cancel := context.WithCancel(conn.Shared.Ctx)
	in, out := io.Pipe()
	context.AfterFunc(ctx, func() { out.CloseWithError(ctx.Err()) })
	entries := !d.functionsOnly
	conn.Shared.Background.Go(func() { out.CloseWithError(conn.Shared.WriteRDB(ctx, out, entries)) })
	d.transfer = &transfer{
		file: in, ctx: ctx, cancel: cancel, mark: session.RandomHex(40), piece: make([]byte, pieceBytes),
	}
	d.Continue(conn)
}

// Active reports whether a file is being sent.
func (d *download) Active() bool { return d.transfer != nil }

// Continue pauses the session until the next piece of the file has been generated, and then appends
// it to the output.
func (d *download) Continue(conn *session.Session) {
	t := d.transfer
	var n int
	var err error
	pending := conn.InBackground(func(context.Context, *resp.Writer) error {
		// Wait for the client to catch up. The driver would otherwise keep buffering output for a
		// client that is not reading, as it must for pipelines.
		for conn.Status.Activity.Unsent.Load() > pieceBytes && timeutil.Sleep(t.ctx, unsentPoll) {
		}
		n, err = t.file.Read(t.piece)
		return nil
	})
	pending.Then = func() { d.send(conn, t.piece[:n], err) }
	conn.Queue.Push(pending)
	conn.Postpone()
}

// send appends a piece of the file to the output, preceded by the header if it is the first. A
// non-nil err ends the transfer: io.EOF completes the file with the final mark, and any other error
// aborts it.
func (d *download) send(conn *session.Session, piece []byte, err error) {
	t := d.transfer
	out := &conn.Out
	if err == nil {
		if !t.begun {
			out.Buf = fmt.Appendf(out.Buf, "$EOF:%s\r\n", t.mark)
		}
		t.begun = true
		out.Raw(piece)
		return
	}
	d.Close()
	conn.EndPostponement()
	switch {
	// Nothing has been sent yet, so the failure can still be reported as an ordinary error reply.
	case !t.begun:
		out.Errf("%s", resp.OneLine(err.Error()))
	case err == io.EOF:
		out.Buf = append(out.Buf, t.mark...)
		conn.CloseAfterReplies()
	default:
		conn.Fail(metrics.ClosedFailedSync, err)
	}
}

// Close aborts the transfer, if one is in progress.
func (d *download) Close() {
	if d.transfer != nil {
		d.transfer.cancel()
		d.transfer = nil
	}
}
