package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// gapWait is how long a historyReader waits for an unresponsive node that may hold missing records
// before it reports a gap.
const gapWait = 20 * time.Second

// historyReader reads a cluster's change log, the record of committed writes from which change
// feeds are served, through the native HISTORY operation. It implements changelog.History and is
// safe for concurrent use.
//
// Each partition has its own log of changes, which is read one page at a time. A large page is
// transferred in several pieces. A position holds one cursor for each partition.
//
// Reading from a position can fail in two ways. There is a gap if no node retains the records that
// follow the position. There is a fork if the cluster has lost writes that precede the position,
// for example in a rollback, and has reused their log indexes for other writes. To make forks
// detectable, each branch of a partition's history has an ID, called its timeline.
type historyReader struct {
	changelog.HistoryOptions
	c *Client

	mu      sync.Mutex
	cluster string // guarded by mu; leading digits of the cluster ID, or "" until known
}

// history returns a new reader for the change log.
func (c *Client) history(o changelog.HistoryOptions) changelog.History {
	return &historyReader{HistoryOptions: o, c: c}
}

// FormatPosition formats p as text. The text identifies the cluster that h has been reading from.
func (h *historyReader) FormatPosition(p changelog.Position) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return p.Text(h.cluster)
}

// ParsePosition parses a position that was returned by FormatPosition. It also binds h to the
// cluster named in the position, so that replies from any other cluster are rejected.
func (h *historyReader) ParsePosition(text string) (changelog.Position, error) {
	cluster, p, err := changelog.ParsePosition(text)
	if err != nil {
		return nil, changeLogError(wire.InvalidArgument, err.Error())
	}
	return p, h.bindCluster(cluster)
}

func changeLogError(status wire.Status, message string) *Error {
	return &Error{Op: wire.OpHistory.Name(), Status: Status(status), Message: message}
}

// bindCluster binds h to the given cluster if it is not bound yet. It returns an error if h is
// already bound to a different cluster.
func (h *historyReader) bindCluster(cluster string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cluster = cmp.Or(h.cluster, cluster)
	if cluster != h.cluster {
		return changeLogError(wire.InvalidArgument, "the position is from cluster "+h.cluster+
			", but this is cluster "+cluster)
	}
	return nil
}

// Read returns the page of the partition's records that follows the log index given by after. It
// implements changelog.Source. An error that reports a gap in the log also matches ErrCompacted.
func (h *historyReader) Read(ctx context.Context, partition int, after uint64) (page changelog.Page, err error) {
	page, err = h.readPage(ctx, wire.HistoryBody{
		Partition: uint32(partition), WaitMs: uint32(h.WaitMs), After: after, Search: string(h.Search),
	})
	// Only the leader is guaranteed to know the partition's timeline history, which is also needed
	// to distinguish a fork from a gap. Fetch it if the page does not include it.
	if len(page.Timelines) == 0 && (err == nil || errors.Is(err, ErrCompacted)) {
		ends, endsErr := h.EndsOf(ctx, []int{partition})
		page.Timelines = ends[0].Timelines
		err = cmp.Or(endsErr, err)
	}
	return page, err
}

// Ends returns the current end of every partition's log. Each end follows all writes that were
// acknowledged before the call.
//
// The ends are read independently, so the combined position may fall in the middle of a later
// cross-partition write. Use Newest to obtain a position between transactions.
func (h *historyReader) Ends(ctx context.Context) (changelog.Position, error) {
	return h.EndsAfter(ctx, nil)
}

// EndsAfter is like Ends, but also checks that the cluster can resume from the position from,
// unless from is nil. A reader must make this check before consuming any changes, because one
// partition may have new writes to offer even though another has lost old ones.
func (h *historyReader) EndsAfter(ctx context.Context, from changelog.Position) (changelog.Position, error) {
	t, err := h.c.Topology(ctx)
	for from != nil && isTransient(err) && timeutil.Sleep(ctx, watchRetryPause) { // wait for the cluster
		t, err = h.c.Topology(ctx)
	}
	if err != nil {
		return nil, err
	}
	var pending []int
	for partition := range t.Partitions {
		pending = append(pending, partition)
	}
	var all []changelog.End
	// An end lists the partitions that were split off its partition (Children). Keep querying until
	// no reply names a partition that the topology did not include.
	for len(pending) > 0 {
		ends, err := h.EndsOf(ctx, pending)
		if err != nil {
			return nil, err
		}
		all = append(all, ends...)
		pending = nil
		for _, end := range ends {
			for _, child := range end.Children {
				if child.Partition >= len(t.Partitions) { // the topology predates the split
					pending = append(pending, child.Partition)
				}
			}
		}
	}
	var newest changelog.Position
	for _, end := range all {
		newest = append(newest, end.Cursor)
	}
	slices.SortFunc(newest, func(a, b changelog.Cursor) int { return a.Partition - b.Partition })
	if from == nil {
		return newest, nil
	}
	if err := from.Check(all); err != nil {
		return nil, positionError(err)
	}
	return newest, nil
}

// positionError returns the error for a position from which the cluster cannot resume.
func positionError(cause error) error {
	status := wire.InvalidArgument
	if _, forked := errors.AsType[*changelog.TimelineError](cause); forked {
		status = wire.OtherTimeline
	}
	return &Error{Op: wire.OpHistory.Name(), Status: Status(status), Cause: cause}
}

// EndsOf queries the given partitions concurrently and returns the end of each one's log, in the
// same order. It implements changelog.History.
func (h *historyReader) EndsOf(ctx context.Context, partitions []int) ([]changelog.End, error) {
	return Gather(ctx, partitions, func(ctx context.Context, number int) (changelog.End, error) {
		encoded, err := h.pieces(ctx, wire.HistoryEnd, wire.HistoryBody{Partition: uint32(number)}).all()
		if err != nil {
			return changelog.End{}, err
		}
		return changelog.DecodeEnd(encoded)
	})
}

// errReached is returned from a callback to stop changelog.Follow at the desired position.
var errReached = errors.New("reached the target position")

// Newest returns a position that does not split any transaction. The position follows all writes
// that were acknowledged before the call, and precedes all writes that begin after it returns.
func (h *historyReader) Newest(ctx context.Context) (changelog.Position, error) {
	first, err := h.Ends(ctx)
	if err != nil {
		return nil, err
	}
	// The first ends may cut a transaction in two. For example, if T writes to partitions 0 and 1,
	// the end of 1 may have been read before T and the end of 0 after it. However, if any part of a
	// cross-partition write precedes the first set of ends, then all of its parts precede the
	// second set. The merger consumes the partitions' logs one whole transaction at a time, so
	// running it from the first set to the second arrives at a transaction boundary.
	second, err := h.Ends(ctx)
	if err != nil {
		return nil, err
	}
	m := changelog.NewMerger(first)
	skip := func(*changelog.Transaction) error { return nil }
	err = changelog.Follow(ctx, h, m, skip, func() error {
		if m.Reached(second) {
			return errReached
		}
		return nil
	})
	if err != errReached {
		return nil, err
	}
	return m.Position(), nil
}

// readPage fetches and decodes one page. If h.Lazy is set, it fetches only the first piece, and the
// rest is fetched as the page is read.
func (h *historyReader) readPage(ctx context.Context, body wire.HistoryBody) (changelog.Page, error) {
	pieces := h.pieces(ctx, h.Flags, body)
	if !h.Lazy {
		encoded, err := pieces.all()
		if err != nil {
			return changelog.Page{}, err
		}
		return changelog.DecodePage(encoded)
	}
	first, err := pieces.first()
	if err != nil {
		return changelog.Page{}, err
	}
	if uint64(len(first.Data)) >= first.Size {
		return changelog.DecodePage(first.Data)
	}
	page := &remotePage{pieces: pieces, size: first.Size, piece: first.Data}
	return changelog.DecodePageLazily(page, 0, int64(first.Size))
}

// pieces returns the source of the reply to a HISTORY request. The source checks that each piece
// came from the expected cluster.
func (h *historyReader) pieces(ctx context.Context, flags uint8, body wire.HistoryBody) pieceSource {
	return func(offset uint64) (piece wire.HistoryPiece, err error) {
		body.Offset = offset
		reply, err := h.query(ctx, flags, body)
		if err != nil {
			return piece, err
		}
		if err := piece.Decode(reply); err != nil {
			return piece, malformedPiece()
		}
		// A position includes only the first ClusterDigits hexadecimal digits of the cluster ID, and
		// each byte encodes two digits.
		return piece, h.bindCluster(hex.EncodeToString(piece.Cluster[:changelog.ClusterDigits/2]))
	}
}

// query sends a HISTORY request to the partition's leader and returns the reply body, retrying
// after transient errors.
//
// If the leader no longer has the records, query tries all other nodes, because an older replica or
// a replica that has been removed may still have them. It reports a gap once every node has replied
// without them, the gap is already known, or gapWait has passed.
func (h *historyReader) query(ctx context.Context, flags uint8, body wire.HistoryBody) ([]byte, error) {
	var missingSince time.Time
	for {
		reply, err := h.queryLeader(ctx, flags, body)
		rejection, _ := errors.AsType[*Error](err)
		switch {
		case errors.Is(err, ErrCompacted):
			unfiltered := body
			unfiltered.Search = "" // the only node with the records may not support searching
			reply, allReplied := h.queryAll(ctx, flags, unfiltered)
			if reply != nil {
				return reply, nil
			}
			if missingSince.IsZero() {
				missingSince = time.Now()
			}
			known := h.KnownGap != nil && h.KnownGap(int(body.Partition), body.After)
			if allReplied || known || time.Since(missingSince) > gapWait {
				rejection.Cause = &changelog.GapError{Partition: int(body.Partition), After: body.After}
				return nil, rejection
			}
		case !isTransient(err):
			return reply, err
		}
		if !timeutil.Sleep(ctx, watchRetryPause) {
			return nil, &Error{Op: wire.OpHistory.Name(), Status: statusCanceled, Cause: errors.Join(ctx.Err(), err)}
		}
	}
}

func (h *historyReader) timeout() time.Duration { return max(h.c.nodes.Timeout(), watchTimeout) }

// queryLeader sends a HISTORY request to the partition's leader and returns the reply body. The
// timeout includes the time for which the leader may wait for new records.
func (h *historyReader) queryLeader(ctx context.Context, flags uint8, body wire.HistoryBody) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(h.WaitMs)*time.Millisecond+h.timeout())
	defer cancel()
	h.c.nodes.SearchPartition(ctx, int(body.Partition)) // the partition may have just been split off
	var reply wire.Response
	req := wire.Request{Op: wire.OpHistory, OpFlags: flags, Body: body.Append(nil)}
	if err := h.c.nodes.Forward(ctx, int(body.Partition), &req, &reply); err != nil {
		return nil, err
	}
	if reply.Status != wire.OK {
		return nil, changeLogError(reply.Status, string(reply.Body))
	}
	return reply.Body, nil
}

// queryAll sends a HISTORY request to all nodes and returns the reply of one that has the records,
// or nil if none does. It also reports whether every node gave a definitive reply.
func (h *historyReader) queryAll(
	ctx context.Context, flags uint8, body wire.HistoryBody,
) (reply []byte, allReplied bool) {
	c := h.c
	ctx, cancel := context.WithTimeout(ctx, h.timeout())
	defer cancel()
	calls := c.nodes.CallsToAll(ctx, wire.OpHistory, flags|wire.HistoryHere, body.Append(nil))
	r := c.nodes.Routes()
	allReplied = r == nil || len(calls) >= r.Members()
	for i, err := range c.nodes.DoAll(ctx, calls) {
		if err == nil && reply == nil {
			reply = slices.Clone(calls[i].Dst)
		}
		allReplied = allReplied && !isTransient(err)
		c.nodes.Release(calls[i])
	}
	return reply, allReplied
}
