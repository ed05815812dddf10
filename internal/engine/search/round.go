package search

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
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
	errRetry     error = wire.NewError(wire.Unavailable, "a partition cannot be searched now")
	errConflict        = errors.New("a transaction across partitions has changed documents")
	errOtherPage       = errors.New("the page of a cursor needs other documents")
	errDeclined        = errors.New("the index of a node is not complete")
)

// errTimeout is for clients. Never change it.
var errTimeout = resp.Err("Timeout limit was reached: narrow the query, or raise TIMEOUT")

// search is one command on the node that has its client.
type search struct {
	*Service
	question // without the fields that each round sets
	command  *request.Request
	client   request.Client
	started  time.Time
	read     *cursorRead // of FT.CURSOR

	routes routes

	w    *resp.Writer // gets the reply of actionRows and actionSummary
	keys [][]byte     // the result of actionKeys
}

func (s *Service) newSearch(r *request.Request, client request.Client, a action) *search {
	cmd := &r.Commands[0]
	q := question{
		action: a, database: r.Database, kind: kindOf(cmd.Spec),
		args:     resp.Words(cmd.Args[2:]),
		useLease: a != actionKeys && s.data.LeaderLevel(r) == wire.Lease, // the keys are listed to delete them
	}
	return &search{Service: s, question: q, command: r, client: client, started: time.Now()}
}

func kindOf(spec *command.Spec) rows.Command {
	switch spec.Tag {
	case command.TagFTHybrid:
		return rows.Hybrid
	case command.TagFTTagValues:
		return rows.TagValues
	case command.TagFTAggregate:
		return rows.Aggregate
	}
	return rows.Search
}

func (c *search) timeout() time.Duration {
	return min(cmp.Or(rows.Timeout(c.kind, c.args), defaultTimeout), maxTimeout)
}

// Execute executes a command with the trait command.QueriesIndex for the whole cluster. It blocks.
func (s *Service) Execute(r *request.Request, client request.Client, out *request.Reply) error {
	c := s.newSearch(r, client, actionRows)
	c.w = out.W
	if r.FirstSpec().Tag == command.TagFTInfo {
		c.action = actionSummary
	}
	var err error
	if r.FirstSpec().Tag == command.TagFTCursor {
		err = c.executeCursor()
	} else {
		err = c.run(c.timeout())
	}
	out.Position = s.data.LatestPosition()
	return err
}

// Keys returns the stored keys of all documents of the index that a command names in its first argument. It blocks.
func (s *Service) Keys(r *request.Request, client request.Client) ([][]byte, error) {
	c := s.newSearch(r, client, actionKeys)
	err := c.run(defaultTimeout)
	return c.keys, err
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
		case err == errOtherPage, err == errDeclined:
			continue
		case err == errConflict:
			conflicts++
		case err == errRetry:
			c.routes.retries++
			timeutil.Sleep(c.data.Ctx, retryDelay)
		case isUnfinished(err): // on all nodes of a partition
			c.routes.declined = nil
			conflicts = 0
			timeutil.Sleep(ctx, retryDelay)
		default:
			return err
		}
	}
	return cmp.Or[error](c.routes.refusal, request.ErrSearchIncomplete)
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

// round puts the question to each partition once, and finishes the search if all answers are valid.
func (c *search) round(ctx context.Context, action action, pause uint64) error {
	r := c.newRound(ctx, c.question, c.client)
	defer func() { r.account.Give(r.charged) }()
	r.client = c.client.State()
	r.action = action
	r.pause = pause
	slots := c.data.Slots.Load()
	r.routes = &c.routes
	if err := r.notePositions(slots); err != nil {
		return err
	}
	if err := r.start(slots); err != nil {
		return err
	}
	if err := r.resolve(c.command); err != nil {
		return err
	}
	if action == actionRows && len(r.remote) > 0 && r.request.NeedsStatistics() {
		// With each node's own statistics, the BM25 scores of different nodes could not be compared.
		r.action = actionStatistics
		if err := r.askAll(); err != nil {
			return err
		}
		r.Statistics = &r.sum
		r.action = actionRows
	}
	if err := r.askAll(); err != nil {
		return err
	}
	switch action {
	case actionRows, actionPage:
		var limit resp.Limit
		request.BeginLimit(c.w, &limit, r.limits.Reply, r.account)
		defer request.EndLimit(c.w, &limit)
		if action == actionPage {
			return c.writeNextPage(r)
		}
		if r.request.Cursor.Count > 0 {
			return c.writeFirstPage(r)
		}
		return r.request.Reply(c.w, r.results, &r.Scope, time.Since(c.started))
	case actionSummary:
		rows.WriteInfo(c.w, r.definition.Name, r.index.schema, r.summary, r.progress)
	case actionKeys:
		c.keys = r.keys
	}
	return nil
}

// resolve finds the current definition of the index, checks the user's rights, and parses the command.
func (r *round) resolve(command *request.Request) error {
	fetched, err := r.fetchDefinitions(r.ctx, r.hasDefinitions())
	if err != nil {
		return err
	}
	set, err := r.definitionsOf(r.database, fetched)
	name := indexName(&command.Commands[0])
	r.definition = set.Find(name)
	if r.definition == nil {
		return cmp.Or(err, definitions.Unknown(name))
	}
	r.index, err = r.open(r.database, r.definition)
	if err != nil {
		return err
	}
	if err := command.AuthorizeIndex(r.index.schema.Prefixes); err != nil {
		return err
	}
	return r.parse()
}

// askAll puts the question to this node and the others at the same time, and collects the answers. After an error,
// they are meaningless.
func (r *round) askAll() (err error) {
	calls := make([]*exchange.Call, len(r.remote))
	for i, to := range r.remote {
		calls[i] = r.send(to)
		defer calls[i].Drop()
	}
	if len(r.noted) > 0 {
		var body []byte
		body, err = r.answer()
		err = r.routes.check(r.self(), err, r.index.status.Load().searchable)
		if body != nil && err == nil {
			err = r.collect(body)
		}
	}
	for i, call := range calls {
		// After a conflict, the next round needs the positions that the other answers bring.
		if err == nil || err == errConflict {
			err = cmp.Or(r.receive(call, r.remote[i]), err)
		}
	}
	return err
}
