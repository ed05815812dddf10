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

// This file has the part of Redis's replication that redis-cli --rdb uses:
//
//	REPLCONF capa eof      +OK
//	REPLCONF rdb-only 1    +OK
//	SYNC                   $EOF:MARK\r\n, a snapshot file, MARK; the server closes the connection
//
// MARK is 40 random characters. So the file is sent while it is made, and needs no disk. The session
// takes one piece at a time, when the client has read the earlier ones. If the transfer fails after
// its first piece, the connection ends without the mark, and the log has the reason.
//
// A client that wants the later writes too is refused: vega-client lead serves replicas.

const (
	// pieceBytes is the most that one step adds to the session's output.
	pieceBytes = 256 << 10
	unsentPoll = 2 * time.Millisecond
)

// errReplica refuses a bare SYNC. redis-cli --cluster backup sends that to every primary, and each file would
// have the whole cluster.
var errReplica = resp.Err("SYNC is only for redis-cli --rdb of version 6.2 or later. " +
	"Instead of --cluster backup, use --rdb at one node: its file has the whole cluster. " +
	"vega-client lead serves replicas")

// download is the state of one connection. Only the session's goroutine may use it.
type download struct {
	acceptsMark, fileOnly, functionsOnly bool // set by REPLCONF

	transfer *transfer // nil: none is in progress
}

type transfer struct {
	file   *io.PipeReader
	ctx    context.Context
	cancel context.CancelFunc
	mark   string
	piece  []byte
	begun  bool // the client has got the header
}

// Configure executes REPLCONF.
func (d *download) Configure(out *resp.Writer, args [][]byte) {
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

// Begin executes SYNC. Until Active is false, the front end must call Continue as its postponed request.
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

// Continue pauses the session, and adds the next piece to its output when that is made.
func (d *download) Continue(conn *session.Session) {
	t := d.transfer
	var n int
	var err error
	pending := conn.InBackground(func(context.Context, *resp.Writer) error {
		// The driver would buffer more and more for a client that reads nothing, as it must for a pipeline.
		for conn.Status.Activity.Unsent.Load() > pieceBytes && timeutil.Sleep(t.ctx, unsentPoll) {
		}
		n, err = t.file.Read(t.piece)
		return nil
	})
	pending.Then = func() { d.send(conn, t.piece[:n], err) }
	conn.Queue.Push(pending)
	conn.Paused = true
	conn.Postponed = true
}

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
	conn.Postponed = false
	switch {
	case !t.begun:
		out.Errf("%s", resp.OneLine(err.Error()))
	case err == io.EOF:
		out.Buf = append(out.Buf, t.mark...)
		conn.Closing = true
	default:
		conn.Fail(metrics.ClosedFailedSync, err)
	}
}

// Close ends a transfer, if there is one.
func (d *download) Close() {
	if d.transfer != nil {
		d.transfer.cancel()
		d.transfer = nil
	}
}
