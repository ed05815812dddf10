package search

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/rows"
)

// action says what a node does with its index. The numbers are part of the peer protocol.
type action int

const (
	actionBarrier    action = iota // nothing: only pass the barrier
	actionStatistics               // answer with index.Statistics
	actionRows                     // with a rows.Result
	actionSummary                  // with the progress and an index.Summary
	actionKeys                     // with the keys of all documents
)

// question asks one node about some partitions.
type question struct {
	action     action
	database   int
	definition *definitions.Index
	aggregate  bool              // the command is FT.AGGREGATE
	args       [][]byte          // those after the name of the index
	statistics *index.Statistics // of the whole cluster; nil: the node's own
	pause      uint64            // the owner of the coordinator's pause; 0: there is none
	partitions int               // how many the cluster has, which identifies the table of slots
	noted      []position        // the partitions to search, with the highest mark that each may have

	// Each node derives these from the fields above.
	index   *localIndex
	request *rows.Request
}

// answer is what one node has found.
type answer struct {
	result *rows.Result // for actionRows
	body   []byte       // for the other actions
}

// summaryTimeout is how long FT.INFO waits for the index to catch up. Then it reports the progress instead.
const summaryTimeout = 100 * time.Millisecond

// answer runs a question on the local replicas, which have passed a barrier.
func (s *Service) answer(q *question, b *barrier, m *meter) (a answer, err error) {
	x := q.index
	scope := x.scope(b, m)
	scope.Statistics = q.statistics
	switch q.action {
	case actionBarrier:
		return a, nil
	case actionSummary:
		a.body, err = x.summary(m.ctx, b, scope)
	default:
		err = x.query(m.ctx, b, func() (err error) {
			a, err = s.answerAtCut(q, scope, m)
			return err
		})
	}
	if _, isHere := b.times[partitionOfDefinitions(b.slots)]; isHere && err == nil {
		err = s.checkDefinition(q)
	}
	return a, err
}

func (s *Service) answerAtCut(q *question, scope index.Scope, m *meter) (a answer, err error) {
	x := q.index
	if q.action == actionStatistics { // these sums only weigh the words, so they need not be of one moment
		statistics, err := q.request.Statistics(x.index, scope)
		return answer{body: statistics.Append(nil)}, err
	}
	if q.pause != 0 {
		s.data.Node.Transactions().Resume(q.pause, len(q.noted))
	}
	for _, noted := range q.noted {
		if x.replicas[noted.partition].markAtCut > noted.index {
			return a, errConflict // another partition may still lack its part of that transaction
		}
	}
	if q.action == actionRows {
		a.result, err = q.request.Run(x.index, scope, m.charge)
		return a, cmp.Or(err, m.err)
	}
	var keys exchange.Writer
	for _, key := range x.index.Keys(scope.Slots) {
		if !x.index.Has(key) {
			continue // as in Redis, DD keeps the documents that do not fit the schema
		}
		keys.Bytes(x.storedKey(key))
	}
	return answer{body: keys}, m.charge(len(keys))
}

// checkDefinition fails if the definition has changed since the search has read it. For example, the cut may show
// the documents of another database after SWAPDB.
func (s *Service) checkDefinition(q *question) error {
	set, err := s.localDefinitions(q.database)
	if err != nil {
		return err
	}
	if current := set.Find(q.definition.Name); current == nil || !current.Equal(q.definition) {
		return errRetry
	}
	return nil
}

// summary returns the answer for FT.INFO. It is exact if the index catches up quickly.
func (x *localIndex) summary(ctx context.Context, b *barrier, scope index.Scope) (body []byte, err error) {
	encode := func(progress float64) {
		summary := x.index.Summary(scope.Slots)
		body = summary.Append(binary.AppendUvarint(nil, math.Float64bits(progress)))
	}
	ctx, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()
	err = x.query(ctx, b, func() error {
		encode(1)
		return nil
	})
	if _, isLate := err.(*resp.Error); !isLate {
		return body, err
	}
	x.mu.RLock()
	defer x.endRead()
	if x.index == nil {
		return nil, errRetry
	}
	const almostDone = 0.99
	encode(min(x.status.Load().Progress, almostDone))
	return body, nil
}

// encode appends the question to the body of an exchange.Search.
func (q *question) encode(out *exchange.Writer) {
	out.Int(int(q.action))
	out.Int(q.database)
	writeDefinition(out, q.definition)
	out.Bool(q.aggregate)
	writeList(out, q.args)
	out.Number(q.pause)
	out.Int(q.partitions)
	writePositions(out, q.noted)
	if q.statistics != nil {
		*out = q.statistics.Append(*out)
	}
}

func decodeQuestion(in *exchange.Reader) *question {
	q := &question{
		action:     action(in.AtMost(uint64(actionKeys))),
		database:   int(in.AtMost(database.Count - 1)),
		definition: &definitions.Index{Name: string(in.Bytes()), Args: readList(in)},
		aggregate:  in.Bool(),
		args:       readList(in),
		pause:      in.Number(),
		partitions: in.Int(),
	}
	q.noted = readPositions(in, q.partitions)
	if in.More() {
		q.statistics = new(index.DecodeStatistics(&in.Reader))
	}
	return q
}

func writeDefinition(out *exchange.Writer, d *definitions.Index) {
	out.String(d.Name)
	writeList(out, d.Args)
}

func writeList(out *exchange.Writer, list [][]byte) {
	out.Int(len(list))
	for _, item := range list {
		out.Bytes(item)
	}
}

func readList(in *exchange.Reader) (list [][]byte) {
	for range in.Count() {
		list = append(list, in.Bytes())
	}
	return list
}

func writePositions(out *exchange.Writer, positions []position) {
	out.Int(len(positions))
	for _, at := range positions {
		out.Int(at.partition)
		out.Number(at.index)
	}
}

// readPositions reads positions in a cluster with so many partitions.
func readPositions(in *exchange.Reader, partitions int) (positions []position) {
	for range in.Count() {
		positions = append(positions, position{int(in.AtMost(uint64(partitions - 1))), in.Number()})
	}
	return positions
}
