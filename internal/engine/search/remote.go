package search

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/transactions"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// The messages between nodes. Both need cluster version 2, like the commands that cause them.
//
//	exchange.Definitions   request   empty
//	                       answer    for each database, the value of its key with the definitions
//	exchange.Search        request   id, timeout in ns, question
//	                       answer    the current positions of the partitions, outcome, and its body

// The outcomes of an exchange.Search.
const (
	outcomeAnswer   = iota // the body depends on the action
	outcomeConflict        // errConflict
	outcomeRetry           // errRetry
	outcomeRefusal         // the body has the code and text of an error for the client
)

// send asks the leader of the first of some partitions about all of them.
func (s *Service) send(ctx context.Context, q question, noted []position) *exchange.Call {
	deadline, _ := ctx.Deadline()
	var out exchange.Writer
	out.Number(s.lastID.Add(1))
	out.Number(uint64(max(time.Until(deadline)*9/10, 0))) // leaves time for an error to come back
	q.noted = noted
	q.encode(&out)
	r := exchange.Request{Kind: exchange.Search, Partition: noted[0].partition, Body: out}
	return s.data.Node.Transactions().Exchange.Start(r)
}

// receive waits for the answer of another node.
func (s *Service) receive(call *exchange.Call, q *question, m *meter) (a answer, err error) {
	body, err := call.Wait(m.ctx)
	if err != nil {
		return a, errRetry
	}
	in := exchange.NewReader(body)
	positions := readPositions(in, q.partitions)
	outcome := in.Int()
	if err := in.Err(); err != nil {
		return a, err
	}
	for _, at := range positions {
		s.seen[at.partition].Store(at.index)
	}
	switch {
	case outcome == outcomeConflict:
		return a, errConflict
	case outcome == outcomeRetry:
		return a, errRetry
	case outcome != outcomeAnswer:
		return a, resp.NewError(string(in.Bytes()), string(in.Bytes()))
	case q.action == actionRows:
		a.result, err = q.request.DecodeResult(in.Rest(), m.charge)
		return a, err
	}
	return answer{body: in.Rest()}, m.charge(len(body))
}

// questionID identifies a question of another node.
type questionID struct {
	from   ring.NodeID
	number uint64
}

// serve is the exchange.Handler for the requests of other nodes.
func (s *Service) serve(r exchange.Request, reply exchange.Answer) {
	work := func() {
		answer := s.serveDefinitions
		in := exchange.NewReader(r.Body)
		if r.Kind == exchange.Search {
			// The sender repeats a request that takes long. One answer serves all copies.
			id := questionID{r.From, in.Number()}
			if _, running := s.serving.LoadOrStore(id, nil); running {
				return
			}
			defer s.serving.Delete(id)
			answer = s.serveSearch
		}
		body, err := answer(in)
		reply(body, transactions.WireError(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.startLocked(work) {
		reply(nil, dataset.ErrShuttingDown)
	}
}

func (s *Service) serveSearch(in *exchange.Reader) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.data.Ctx, time.Duration(in.Number()))
	defer cancel()
	q := decodeQuestion(in)
	if err := in.Err(); err != nil {
		return nil, err
	}
	var account budget.Account
	account.Open(s.data.Buffers)
	defer account.Close()
	m := &meter{ctx: ctx, limits: s.data.ReadLimits(), account: &account}
	body, err := s.answerPeer(q, m)

	var positions []position
	if err == nil || err == errConflict {
		for _, at := range q.noted {
			positions = append(positions, position{at.partition, s.data.Partitions[at.partition].Raft().Visible()})
		}
	}
	var out exchange.Writer
	writePositions(&out, positions)
	refusal, isRefused := errors.AsType[*resp.Error](err)
	switch {
	case err == nil:
		out.Int(outcomeAnswer)
		out = append(out, body...)
	case err == errConflict:
		out.Int(outcomeConflict)
	case isRefused && s.data.Ctx.Err() == nil:
		out.Int(outcomeRefusal)
		out.String(refusal.Code)
		out.String(refusal.Text)
	default:
		out.Int(outcomeRetry)
	}
	return out, nil
}

// answerPeer is this node's part of another node's round. It returns the encoded answer.
func (s *Service) answerPeer(q *question, m *meter) ([]byte, error) {
	slots := s.data.Slots.Load()
	if slots.Len() != q.partitions {
		return nil, errRetry // one of the two nodes has not heard of a split yet
	}
	b, err := s.passBarrier(m.ctx, slots, q.noted)
	if err != nil {
		return nil, err
	}
	q.index, err = s.open(q.database, q.definition)
	if err != nil {
		return nil, err
	}
	if err := q.parse(); err != nil {
		return nil, err
	}
	a, err := s.answer(q, b, m)
	if err != nil || a.result == nil {
		return a.body, err
	}
	body := a.result.Append(nil)
	if m.limits.Reply > 0 && int64(len(body)) > m.limits.Reply {
		return nil, command.ErrReplyLimit
	}
	return body, m.charge(len(body))
}

// fetchDefinitions reads the definitions of all databases from the leader of their partition.
func (s *Service) fetchDefinitions(ctx context.Context) (values [database.Count][]byte, err error) {
	r := exchange.Request{Kind: exchange.Definitions, Partition: partitionOfDefinitions(s.data.Slots.Load())}
	call := s.data.Node.Transactions().Exchange.Start(r)
	defer call.Drop()
	body, err := call.Wait(ctx)
	if err != nil {
		return values, errRetry
	}
	in := exchange.NewReader(body)
	for db := range values {
		values[db] = in.Bytes()
	}
	return values, in.Err()
}

func (s *Service) serveDefinitions(*exchange.Reader) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.data.Ctx, defaultTimeout)
	defer cancel()
	slots := s.data.Slots.Load()
	if _, err := s.passBarrier(ctx, slots, []position{{partition: partitionOfDefinitions(slots)}}); err != nil {
		return nil, err
	}
	var out exchange.Writer
	for db := range database.Count {
		value, err := s.readDefinitions(db)
		if err != nil || s.data.Slots.Load() != slots {
			return nil, errRetry
		}
		out.Bytes(value)
	}
	return out, nil
}
