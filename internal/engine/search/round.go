package search

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/rows"
)

const (
	// defaultTimeout is for a search without TIMEOUT. It outlasts a failover, and ends before a router gives up.
	defaultTimeout = 4 * time.Second
	// maxTimeout limits how long one query can hold up the others on its index. CLIENT KILL does not reach the
	// parts of a search that run on other nodes.
	maxTimeout = time.Minute
	// retryDelay is the pause after a round that has failed, for example during an election.
	retryDelay = 10 * time.Millisecond
	// conflictsBeforePause is the number of conflicts after which a search pauses the coordinator.
	conflictsBeforePause = 2
)

// These errors end a round, but not the search.
var (
	errRetry    error = wire.NewError(wire.Unavailable, "a partition cannot be searched now")
	errConflict       = errors.New("a transaction across partitions has changed documents")
)

// These errors are for clients. Never change them.
var (
	errTimeout    = resp.Err("Timeout limit was reached: narrow the query, or raise TIMEOUT")
	errIncomplete = resp.NewError("TRYAGAIN", "the search could not cover all partitions before its timeout")
)

// search is one command on the node that has its client.
type search struct {
	*Service
	command *request.Request
	client  request.Client
	action  action

	atLeaders bool // do not use this node's followers
	// finish gets the answers of all nodes, after their cuts have ended.
	finish func(q *question, answers []answer, m *meter) error
}

// Execute executes FT.SEARCH, FT.AGGREGATE or FT.INFO for the whole cluster. It blocks.
func (s *Service) Execute(r *request.Request, client request.Client, out *request.Reply) error {
	defer func() { out.Position = s.data.LatestPosition() }()
	c := &search{Service: s, command: r, client: client, action: actionRows}
	c.finish = func(q *question, answers []answer, m *meter) error { return writeRows(out.W, q, answers, m) }
	cmd := &r.Commands[0]
	if cmd.Spec.Name == "ft.info" {
		c.action = actionSummary
		c.finish = func(q *question, answers []answer, _ *meter) error { return writeInfo(out.W, q, answers) }
	}
	timeout := rows.Timeout(cmd.Spec.Name == "ft.aggregate", cmd.Args[2:])
	return c.run(min(cmp.Or(timeout, defaultTimeout), maxTimeout))
}

// Keys returns the stored keys of all documents of the index that a command names in its first argument. It blocks.
func (s *Service) Keys(r *request.Request, client request.Client) (keys [][]byte, err error) {
	c := &search{Service: s, command: r, client: client, action: actionKeys}
	c.finish = func(_ *question, answers []answer, _ *meter) error {
		for _, a := range answers {
			for in := exchange.NewReader(a.body); in.More(); {
				keys = append(keys, in.Bytes())
			}
		}
		return nil
	}
	err = c.run(defaultTimeout)
	return keys, err
}

func writeRows(w *resp.Writer, q *question, answers []answer, m *meter) error {
	results := make([]*rows.Result, len(answers))
	for i, a := range answers {
		results[i] = a.result
	}
	var limit resp.Limit
	request.BeginLimit(w, &limit, m.limits.Reply, m.account)
	defer request.EndLimit(w, &limit)
	return q.request.Reply(w, results, m.spend, m.charge)
}

func writeInfo(w *resp.Writer, q *question, answers []answer) error {
	var summary index.Summary
	progress := 1.0
	for _, a := range answers {
		in := exchange.NewReader(a.body)
		progress = min(progress, math.Float64frombits(in.Number()))
		summary.Add(index.DecodeSummary(&in.Reader))
		if err := in.Err(); err != nil {
			return err
		}
	}
	rows.WriteInfo(w, q.definition.Name, q.index.schema, summary, progress)
	return nil
}

// run repeats rounds until one is complete, or the time is up.
func (c *search) run(timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.data.Ctx, timeout)
	defer cancel()
	for conflicts := 0; ctx.Err() != context.DeadlineExceeded && !c.client.State().Closed.Load(); {
		var err error
		if conflicts < conflictsBeforePause {
			err = c.round(ctx, c.action, 0)
		} else {
			err = c.pausedRound(ctx)
		}
		switch {
		case err != nil && c.data.Ctx.Err() != nil:
			return dataset.ErrShuttingDown
		case err == errConflict:
			conflicts++
		case err == errRetry:
			c.atLeaders = true
			timeutil.Sleep(c.data.Ctx, retryDelay)
		default:
			return err
		}
	}
	return errIncomplete
}

// pausedRound is a round during which the coordinator starts no transaction.
func (c *search) pausedRound(ctx context.Context) error {
	owner := c.lastID.Add(1)
	partitions := c.data.Slots.Load().Len()
	coordinator := c.data.Node.Transactions()
	defer coordinator.Resume(owner, partitions)
	if coordinator.Pause(ctx, owner, partitions) != nil {
		return errRetry
	}
	// The replicas must apply the last transactions first, or the round would note positions before their marks.
	if err := c.round(ctx, actionBarrier, 0); err != nil {
		return err
	}
	return c.round(ctx, c.action, owner)
}

// round asks about each partition once, and finishes the search if all answers are valid.
func (c *search) round(ctx context.Context, action action, pause uint64) error {
	slots := c.data.Slots.Load()
	local, remote := c.notePositions(slots)
	b, err := c.passBarrier(ctx, slots, local)
	if err != nil {
		return err
	}
	q := &question{action: action, database: c.command.Database, pause: pause, partitions: slots.Len(), noted: local}
	if err := c.resolve(ctx, q, b); err != nil {
		return err
	}
	m := &meter{ctx: ctx, limits: c.data.ReadLimits(), account: c.client, client: c.client.State()}
	defer m.release()
	if action == actionRows && len(remote) > 0 && q.request.NeedsStatistics() {
		q.statistics, err = c.collectStatistics(*q, b, remote, m)
		if err != nil {
			return err
		}
	}
	answers, err := c.askAll(q, b, remote, m)
	if err != nil || action == actionBarrier {
		return err
	}
	return c.finish(q, answers, m)
}

// notePositions assigns each partition to this node, or else to its leader's.
func (c *search) notePositions(slots *ring.Table) (local []position, remote [][]position) {
	places := map[ring.NodeID]int{} // in remote
	for _, p := range c.data.Partitions[:slots.Len()] {
		at := position{p.Number, c.seen[p.Number].Load()}
		if p.Leads() || (!c.atLeaders && c.data.Set.Reader.Follows(p)) {
			at.index = max(at.index, p.Raft().Visible())
			local = append(local, at)
			continue
		}
		leader := c.data.Node.Transactions().Leader(p.Number)
		if _, known := places[leader]; !known {
			places[leader] = len(remote)
			remote = append(remote, nil)
		}
		remote[places[leader]] = append(remote[places[leader]], at)
	}
	return local, remote
}

// resolve finds the current definition of the index, checks the user's rights, and parses the command.
func (c *search) resolve(ctx context.Context, q *question, b *barrier) error {
	_, isHere := b.times[partitionOfDefinitions(b.slots)]
	set, err := c.definitionsFrom(ctx, isHere)(q.database)
	if err != nil {
		return err
	}
	cmd := &c.command.Commands[0]
	name := string(cmd.Args[1])
	q.definition = set.Find(name)
	if q.definition == nil {
		return definitions.Unknown(name)
	}
	q.aggregate = cmd.Spec.Name == "ft.aggregate"
	q.args = cmd.Args[2:]
	q.index, err = c.open(q.database, q.definition)
	if err != nil {
		return err
	}
	if err := c.command.AuthorizeIndex(q.index.schema.Prefixes); err != nil {
		return err
	}
	return q.parse()
}

// parse sets the request, if the action needs one.
func (q *question) parse() (err error) {
	q.index.used.Store(true)
	if q.action == actionRows || q.action == actionStatistics {
		q.request, err = rows.Parse(q.aggregate, q.args, q.index.schema)
	}
	return err
}

// collectStatistics adds up what BM25 needs to know about all documents. With each node's own statistics, the
// scores of different nodes could not be compared.
func (c *search) collectStatistics(q question, b *barrier, remote [][]position, m *meter) (*index.Statistics, error) {
	q.action = actionStatistics
	answers, err := c.askAll(&q, b, remote, m)
	sum := new(index.Statistics)
	for _, a := range answers {
		in := exchange.NewReader(a.body)
		sum.Add(index.DecodeStatistics(&in.Reader))
		err = cmp.Or(err, in.Err())
	}
	return sum, err
}

// askAll puts a question to this node and the others at the same time. After an error, the answers are
// meaningless.
func (c *search) askAll(q *question, b *barrier, remote [][]position, m *meter) (answers []answer, err error) {
	calls := make([]*exchange.Call, len(remote))
	for i, noted := range remote {
		calls[i] = c.send(m.ctx, *q, noted)
		defer calls[i].Drop()
	}
	if len(q.noted) > 0 {
		var a answer
		a, err = c.answer(q, b, m)
		answers = append(answers, a)
	}
	for _, call := range calls {
		// After a conflict, the next round needs the positions that the other answers bring.
		if err != nil && err != errConflict {
			break
		}
		a, failure := c.receive(call, q, m)
		answers = append(answers, a)
		err = cmp.Or(failure, err)
	}
	return answers, err
}
