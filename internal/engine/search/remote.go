package search

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/transactions"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/search/rows"
)

// This file implements the messages that nodes exchange during a search. In each attempt (a round),
// the client's node sends a subquery to every node that is to search some of the partitions, and
// merges the replies. Each reply also reports a position, or committed log index, for those
// partitions, which the next round uses to detect a partly applied transaction. For
// exchange.Cursor, see cursor_table.go.
//
//	exchange.Definitions   request   empty
//	                       reply     the encoded index definitions of each database
//	exchange.Search        request   ID, timeout in ns, subquery, optional cluster-wide statistics
//	                       reply     current positions of the partitions, outcome, body

// These are the possible outcomes of an exchange.Search request. An INDEXING error is followed by
// the numbers of the partitions that the node can still search.
const (
	outcomeResult   = iota // the body depends on the action
	outcomeConflict        // errConflict
	outcomeRetry           // errRetry
	outcomeError           // the body holds an error code and text for the client
	// The remaining outcomes are sent only in reply to a subquery with a resultLimit.
	outcomeTooLarge // the body holds the size of a result that exceeds the limit
	outcomeNoMemory // the node has waited for memory in vain
)

// These flags are added to the encoded action.
const (
	leaseFlag = 1 << 6 // subquery.useLease is true
	limitFlag = 1 << 7 // subquery.resultLimit is present
)

// spareDivisor is the fraction of the free memory that results may take without a reservation.
const spareDivisor = 8

// limitResults sets the size of the largest result that another node may send. A result is not charged
// while it is in transit, so a crowd of searches would otherwise fill the memory of both nodes, and
// time out behind each other's results. The limit is the memory that the search has reserved, or else
// a share of the free memory.
func (r *round) limitResults() {
	r.resultLimit = 0
	if !r.action.returnsRows() {
		return
	}
	r.resultLimit = max(r.lease.Spare(), freeBytes)
	if buffers := r.data.Buffers; buffers.Waiting() == 0 {
		share := buffers.Available() / spareDivisor / max(r.awaited.Load(), 1)
		r.resultLimit = max(r.resultLimit, int(share))
	}
}

// send sends the subquery to another node, for the partitions that have been assigned to it.
func (r *round) send(to assignment) *exchange.Call {
	deadline, _ := r.ctx.Deadline()
	timeout := max(time.Until(deadline)*9/10, 0) // leave time for an error to come back
	code := uint64(r.action)
	if r.useLease {
		code |= leaseFlag
	}
	if r.resultLimit > 0 {
		code |= limitFlag
	}
	var out exchange.Writer = varint.Append(nil, r.lastID.Add(1), uint64(timeout), code, uint64(r.database))
	out = r.definition.Append(out)
	out.Int(int(r.kind))
	out = varint.AppendStrings(out, r.args)
	out.Number(r.pause)
	out.Int(r.partitions)
	out = appendPositions(out, to.assigned)
	if r.kind == rows.Aggregate {
		out = varint.AppendStrings(out, r.documents)
	}
	if r.resultLimit > 0 {
		out.Number(uint64(r.resultLimit))
	}
	if r.Statistics != nil {
		out = r.Statistics.Append(out)
	}
	request := exchange.Request{Kind: exchange.Search, Partition: to.assigned[0].partition, Body: out}
	// A request without a destination follows the partition's leader if the leadership changes.
	if !to.isLeader {
		request.To = to.node
	}
	return r.data.Node.Transactions().Exchange.Start(request)
}

// decodeSubquery decodes a subquery that was encoded by round.send.
func decodeSubquery(in *exchange.Reader) subquery {
	code := in.Number()
	plain := code &^ (leaseFlag | limitFlag)
	if plain > uint64(actionPage) { // the highest action
		in.Fail()
	}
	q := subquery{
		action:     action(plain),
		useLease:   code&leaseFlag != 0,
		database:   int(in.AtMost(database.Max - 1)),
		definition: definitions.NewIndex(string(in.Bytes()), in.Strings()),
		kind:       rows.Command(in.AtMost(uint64(rows.TagValues))),
		args:       in.Strings(),
		pause:      in.Number(),
		partitions: in.Int(),
	}
	q.assigned = readPositions(in, q.partitions)
	if q.kind == rows.Aggregate {
		q.documents = in.Strings()
	}
	if code&limitFlag != 0 {
		q.resultLimit = int(in.AtMost(math.MaxInt))
	}
	return q
}

func appendPositions(out exchange.Writer, positions []position) exchange.Writer {
	out.Int(len(positions))
	for _, at := range positions {
		out.Int(at.partition)
		out.Number(at.index)
	}
	return out
}

// readPositions decodes a list of positions for a cluster with the given number of partitions.
func readPositions(in *exchange.Reader, partitions int) (positions []position) {
	for range in.Count() {
		positions = append(positions, position{int(in.AtMost(uint64(partitions - 1))), in.Number()})
	}
	return positions
}

// await waits for another node's reply. If the node is a follower, await gives up as soon as it
// becomes unreachable.
func (r *round) await(call *exchange.Call, from assignment) ([]byte, error) {
	if from.isLeader {
		return call.Wait(r.ctx)
	}
	for {
		ctx, cancel := context.WithTimeout(r.ctx, 10*retryDelay)
		body, err := call.Wait(ctx)
		cancel()
		mayReply := r.ctx.Err() == nil && r.data.Node.Transactions().Network.Reaches(from.node)
		if err != exchange.ErrNoReply || !mayReply {
			return body, err
		}
	}
}

// receive waits for another node's reply and merges it into the round's results.
func (r *round) receive(call *exchange.Call, from assignment) error {
	body, err := r.await(call, from)
	if err != nil {
		return errRetry
	}
	in := exchange.NewReader(body)
	positions := readPositions(in, r.partitions)
	outcome := in.Int()
	if err := in.Err(); err != nil {
		return err
	}
	for _, at := range positions {
		r.seen[at.partition].Store(at.index)
		r.applied[at.partition] = at.index
	}
	switch outcome {
	case outcomeResult:
		return r.collect(in.Rest())
	case outcomeConflict:
		return errConflict
	case outcomeRetry:
		return errRetry
	case outcomeTooLarge:
		r.lease.Lack(max(in.Int(), 1)) // the search obtains the memory, and starts over
		return r.lease.Err()
	case outcomeNoMemory:
		r.routes.lackedMemory = true
		return errRetry
	}
	code := string(in.Bytes())
	peerErr := resp.NewError(code, string(in.Bytes()))
	var searchable []int
	for in.More() {
		searchable = append(searchable, in.Int())
	}
	return r.routes.recordDecline(from.node, peerErr, searchable)
}

// subqueryID identifies a subquery received from another node.
type subqueryID struct {
	from   ring.NodeID
	number uint64
}

// serve is the exchange.Handler for requests from other nodes.
func (s *Service) serve(r exchange.Request, reply exchange.ReplyFunc) {
	work := func() {
		var body []byte
		handle := s.serveDefinitions
		in := exchange.NewReader(r.Body)
		if r.Kind == exchange.Search {
			// The sender retries a request that takes a long time. Ignore the duplicates, because
			// one reply satisfies all of them.
			id := subqueryID{r.From, in.Number()}
			if _, running := s.serving.LoadOrStore(id, nil); running {
				return
			}
			defer func() { s.endServing(id, len(body)) }()
			handle = s.serveSearch
		}
		if r.Kind == exchange.Cursor {
			handle = s.cursors.serve
		}
		body, err := handle(in)
		reply(body, transactions.WireError(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.startLocked(work) {
		reply(nil, dataset.ErrShuttingDown)
	}
}

// endServing lets the node execute a subquery again, in case its reply was lost. A large reply may
// spend a while in transit, and sending it once more for each retry would only delay it further.
func (s *Service) endServing(id subqueryID, replyBytes int) {
	if replyBytes <= freeBytes {
		s.serving.Delete(id)
		return
	}
	time.AfterFunc(largeReplyTransit, func() { s.serving.Delete(id) })
}

// largeReplyTransit is how long a large reply is assumed to be in transit. It leaves time for one retry
// within defaultTimeout.
const largeReplyTransit = 2 * time.Second

// serveSearch handles an exchange.Search request. A failed search is reported as an outcome in the
// reply, so an error is returned only for a malformed request.
func (s *Service) serveSearch(in *exchange.Reader) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.data.Ctx, time.Duration(in.Number()))
	defer cancel()
	var account budget.Account
	account.Open(s.data.Buffers)
	defer account.Close()
	lease := account.Lease()
	r := s.newRound(ctx, decodeSubquery(in), &lease)
	if in.More() {
		r.sum.Merge(&in.Reader)
		r.Statistics = &r.sum
	}
	if err := in.Err(); err != nil {
		return nil, err
	}
	body, err := r.runForPeer()
	for lease.Err() != nil || (err == errInDoubt && !r.settles) {
		lease.Shrink(r.charged)
		if lease.Err() == nil {
			r.settles = true
		} else if err = awaitMemory(ctx, &lease); err != nil {
			break
		}
		statistics := r.Statistics
		r = s.newRound(ctx, r.subquery, &lease)
		r.Statistics = statistics
		body, err = r.runForPeer()
	}

	var positions []position
	if err == nil || err == errConflict {
		for _, at := range r.assigned {
			positions = append(positions, position{at.partition, s.data.Partitions[at.partition].Raft().Visible()})
		}
	}
	out := appendPositions(nil, positions)
	respErr, isRespErr := errors.AsType[*resp.Error](err)
	switch hasLimit := r.resultLimit > 0; {
	case hasLimit && err == nil && len(body) > r.resultLimit:
		out.Int(outcomeTooLarge)
		out.Int(len(body))
	case hasLimit && err == budget.ErrWaited:
		out.Int(outcomeNoMemory)
	case err == nil:
		out.Int(outcomeResult)
		out = append(out, body...)
	case err == errConflict:
		out.Int(outcomeConflict)
	case isRespErr && s.data.Ctx.Err() == nil:
		out.Int(outcomeError)
		out.String(respErr.Code)
		out.String(respErr.Text)
		if isUnfinished(err) {
			for _, number := range r.index.status.Load().searchable {
				out.Int(number)
			}
		}
	default:
		out.Int(outcomeRetry)
	}
	return out, nil
}

// awaitMemory waits for the memory that a peer's subquery was refused. The wait is short, because the
// peer holds memory of its own meanwhile. If it fails, the peer frees that and starts another round.
func awaitMemory(ctx context.Context, lease *budget.Lease) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	err := lease.Wait(ctx, lease.Err().(budget.Short).Need)
	if errors.Is(err, budget.ErrTooLarge) {
		return request.RESPError(err)
	}
	if err == context.DeadlineExceeded {
		return budget.ErrWaited
	}
	return err
}

// runForPeer executes this node's part of a round that another node is coordinating, and returns
// the encoded result.
func (r *round) runForPeer() (body []byte, err error) {
	slots := r.data.Slots.Load()
	if slots.Len() != r.partitions {
		return nil, errRetry // one of the two nodes has not seen a split yet
	}
	if err := r.start(slots); err != nil {
		return nil, err
	}
	r.index, err = r.open(r.database, r.definition)
	if err != nil {
		return nil, err
	}
	if err := r.parse(); err != nil {
		return nil, err
	}
	body, err = r.runLocal()
	if err != nil {
		return nil, err
	}
	if r.action.returnsRows() {
		body = r.results[0].Append(nil)
		if r.limits.Reply > 0 && int64(len(body)) > r.limits.Reply {
			return nil, command.ErrReplyLimit
		}
	}
	r.Hold(len(body))
	return body, r.Err
}

// fetchDefinitions fetches the encoded index definitions of all databases from the leader of the
// partition that stores them. If isLocal is true, the local replica has the definitions, and
// fetchDefinitions returns nil.
func (s *Service) fetchDefinitions(ctx context.Context, isLocal bool) (values map[int][]byte, err error) {
	if isLocal {
		return nil, nil
	}
	r := exchange.Request{Kind: exchange.Definitions, Partition: partitionOfDefinitions(s.data.Slots.Load())}
	call := s.data.Node.Transactions().Exchange.Start(r)
	defer call.Drop()
	body, err := call.Wait(ctx)
	if err != nil {
		return nil, errRetry
	}
	in := exchange.NewReader(body)
	values = map[int][]byte{}
	for db := range database.Low {
		values[db] = in.Bytes()
	}
	for len(in.Unread) > 0 && in.Err() == nil {
		db := int(in.AtMost(database.Max - 1))
		values[db] = in.Bytes()
	}
	return values, in.Err()
}

// serveDefinitions handles an exchange.Definitions request. It passes a read barrier first, so that
// the reply includes every acknowledged change. The reply holds a value for each of the first 16
// databases, followed by the number and the value of each high database that has definitions.
func (s *Service) serveDefinitions(*exchange.Reader) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.data.Ctx, defaultTimeout)
	defer cancel()
	slots := s.data.Slots.Load()
	replicas := []position{{partition: partitionOfDefinitions(slots)}}
	if _, err := s.passBarrier(ctx, slots, replicas, false, false); err != nil {
		return nil, err
	}
	numbers, err := s.withDefinitions()
	if err != nil {
		return nil, err
	}
	for db := range database.Low {
		numbers = append(numbers, db)
	}
	var out exchange.Writer
	for _, db := range database.SetOf(numbers...).Numbers() {
		value, err := s.readDefinitions(db)
		if err != nil || s.data.Slots.Load() != slots {
			return nil, errRetry
		}
		if db >= database.Low {
			out.Number(uint64(db))
		}
		out.Bytes(value)
	}
	return out, nil
}
