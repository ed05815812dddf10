package search

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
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
	// defaultTimeout applies to a search without a TIMEOUT argument. It is longer than a failover,
	// but shorter than a router's timeout.
	defaultTimeout = 4 * time.Second
	// maxTimeout limits how long one query can block other queries on its index. A limit is needed
	// because CLIENT KILL does not cancel the parts of a search that run on other nodes.
	maxTimeout = time.Minute
	// retryDelay is the delay before retrying a failed round, for example during an election.
	retryDelay = 10 * time.Millisecond
	// conflictsBeforePause is the number of conflicts after which a search pauses the transaction
	// coordinator. See errConflict.
	conflictsBeforePause = 2
)

// These errors abort the current round, after which the search starts another.
var (
	errRetry     error = wire.NewError(wire.Unavailable, "a partition cannot be searched now")
	errConflict        = errors.New("a cross-partition transaction has changed documents")
	errOtherPage       = errors.New("the cursor's page needs other documents")
	errDeclined        = errors.New("a node's index is not complete")
)

// errTimeout is returned to clients. It is shared and must not be modified.
var errTimeout = resp.Err("Timeout limit was reached: narrow the query, or raise TIMEOUT")

// search holds the state of one search command on the node that is serving its client. The command
// is executed as a series of attempts, called rounds. Each round assigns the partitions to nodes,
// sends each node a subquery, and merges the results. The subquery's action selects what the nodes
// return, such as result rows, term statistics, or the summary for FT.INFO.
//
// A round is repeated if a partition is unavailable, if a node's index is still being built, or if
// there is a conflict, which means that the results might include only part of a cross-partition
// transaction.
//
// To detect conflicts, a round starts by recording a committed log index (a position) for each
// partition. A node reports a conflict if such a transaction has changed one of its documents at a
// later index, because another partition may not have applied its part yet. After repeated
// conflicts, the search briefly pauses the coordinator, the node that runs all cross-partition
// transactions.
type search struct {
	*Service
	subquery // excludes the fields that are set per round
	command  *request.Request
	client   request.Client
	lease    *budget.Lease
	started  time.Time
	read     *cursorRead // nil except for FT.CURSOR

	routes routes

	w     *resp.Writer      // receives the reply for actionRows and actionSummary
	found request.Documents // the results of actionBarrier and actionKeys

	// useDefinitions, if not nil, receives the index definitions. The search then ends without
	// querying an index.
	useDefinitions func(definitions.Set)
}

func (s *Service) newSearch(r *request.Request, client request.Client, lease *budget.Lease, a action) *search {
	cmd := &r.Commands[0]
	q := subquery{
		action: a, database: r.Database, kind: kindOf(cmd.Spec),
		// Skip the command name and the index name.
		args: resp.Words(cmd.Args[min(2, len(cmd.Args)):]),
		// Keys are listed in order to delete them, and a write must not rely on a lease.
		useLease: a != actionKeys && s.data.LeaderLevel(r) == wire.Lease,
	}
	return &search{Service: s, subquery: q, command: r, client: client, lease: lease, started: time.Now()}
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

// Execute executes a command that has the command.QueriesIndex trait across the whole cluster. It
// blocks until the command has finished. The caller must have begun an attempt on out.W. If out.Lease
// is refused memory, the command has had no effect, and can be executed again.
func (s *Service) Execute(r *request.Request, client request.Client, out *request.Reply) error {
	c := s.newSearch(r, client, out.Lease, actionRows)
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

// Documents returns all documents in the index named by the command's first argument. It blocks until
// the list is complete.
func (s *Service) Documents(
	r *request.Request, client request.Client, lease *budget.Lease,
) (request.Documents, error) {
	// Both rounds are part of a write, so they use the settings of actionKeys.
	c := s.newSearch(r, client, lease, actionKeys)
	c.action = actionBarrier
	if err := c.run(defaultTimeout); err != nil {
		return request.Documents{}, err
	}
	found := c.found // a paused round passes another barrier
	c.action = actionKeys
	err := c.run(defaultTimeout)
	found.Keys = c.found.Keys
	return found, err
}

// Definitions returns the current index definitions of the request's database, wherever they are
// stored. The caller must not modify them.
func (s *Service) Definitions(
	r *request.Request, client request.Client, lease *budget.Lease,
) (set definitions.Set, err error) {
	c := s.newSearch(r, client, lease, actionBarrier)
	c.useDefinitions = func(current definitions.Set) { set = current }
	err = c.run(defaultTimeout)
	return set, err
}

// run executes rounds until one succeeds, one fails permanently, or the timeout expires.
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
		case c.lease.Err() != nil:
			return c.lease.Err()
		case err != nil && c.data.Ctx.Err() != nil:
			return dataset.ErrShuttingDown
		case err == errOtherPage, err == errDeclined:
			continue
		case err == errInDoubt:
			c.settles = true
		case err == errConflict:
			conflicts++
		case err == errRetry:
			c.routes.retries++
			timeutil.Sleep(c.data.Ctx, retryDelay)
		case isUnfinished(err): // every replica of some partition is still indexing
			c.routes.declined = nil
			conflicts = 0
			timeutil.Sleep(ctx, retryDelay)
		default:
			return err
		}
	}
	if c.routes.lackedMemory { // a proxy repeats the search, as it does after a wait on this node
		return budget.ErrWaited
	}
	return cmp.Or[error](c.routes.declineErr, request.ErrSearchIncomplete)
}

// pausedRound executes a round while the coordinator is paused, so that no new transaction can
// cause a conflict.
func (c *search) pausedRound(ctx context.Context) error {
	owner := c.lastID.Add(1)
	partitions := c.data.Slots.Load().Len()
	coordinator := c.data.Node.Transactions()
	defer coordinator.Resume(owner, partitions)
	if coordinator.Pause(ctx, owner, partitions) != nil {
		return errRetry
	}
	// Wait for the replicas to apply the most recent transactions first. Otherwise the round would
	// see those transactions as newer than its start, and report a conflict.
	if err := c.round(ctx, actionBarrier, 0); err != nil {
		return err
	}
	return c.round(ctx, c.action, owner)
}

// round sends the subquery to every partition once. If all the results are valid, it completes the
// search. pause identifies the owner of the coordinator's pause, or is 0 if the coordinator is not
// paused.
func (c *search) round(ctx context.Context, action action, pause uint64) error {
	r := c.newRound(ctx, c.subquery, c.lease)
	defer func() { c.lease.Shrink(r.charged) }()
	r.client = c.client.State()
	r.action = action
	r.pause = pause
	slots := c.data.Slots.Load()
	r.routes = &c.routes
	r.applied = make([]uint64, slots.Len())
	if err := r.assignPartitions(slots); err != nil {
		return err
	}
	if err := r.start(slots); err != nil {
		return err
	}
	fetched, err := r.fetchDefinitions(r.ctx, r.hasDefinitions())
	if err != nil {
		return err
	}
	set, err := r.definitionsOf(r.database, fetched)
	if err != nil {
		return err
	}
	if c.useDefinitions != nil {
		c.useDefinitions(set)
		return nil
	}
	if err := r.resolve(set, c.command); err != nil {
		return err
	}
	if action == actionRows && len(r.remote) > 0 && r.request.NeedsStatistics() {
		// Gather cluster-wide statistics first. BM25 scores from different nodes would not be
		// comparable if each node used its own statistics.
		r.action = actionStatistics
		if err := r.queryAll(); err != nil {
			return err
		}
		r.Statistics = &r.sum
		r.action = actionRows
	}
	if err := r.queryAll(); err != nil {
		return err
	}
	switch action {
	case actionRows, actionPage:
		var limit resp.Limit
		request.BeginLimit(c.w, &limit, r.limits.Reply)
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
		c.found.Keys = r.keys
	case actionBarrier:
		for _, at := range r.assigned {
			r.applied[at.partition] = c.data.Set.Reader.Applied(c.data.Partitions[at.partition])
		}
		c.found = request.Documents{Applied: r.applied, Slots: slots}
	}
	return nil
}

// resolve looks up the index definition in set, checks the user's permissions, and parses the
// command.
func (r *round) resolve(set definitions.Set, command *request.Request) (err error) {
	name := indexName(&command.Commands[0])
	r.definition = set.Find(name)
	if r.definition == nil {
		return definitions.Unknown(name)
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

// queryAll runs the subquery on this node and the other nodes concurrently, and collects the
// results. If it returns an error, the results must not be used.
func (r *round) queryAll() (err error) {
	if peers := int64(len(r.remote)); peers > 0 {
		r.awaited.Add(peers)
		defer r.awaited.Add(-peers)
		r.limitResults()
	}
	calls := make([]*exchange.Call, len(r.remote))
	for i, to := range r.remote {
		calls[i] = r.send(to)
		defer calls[i].Drop()
	}
	if len(r.assigned) > 0 {
		var body []byte
		body, err = r.runLocal()
		err = r.routes.recordDecline(r.self(), err, r.index.status.Load().searchable)
		if body != nil && err == nil {
			err = r.collect(body)
		}
	}
	for i, call := range calls {
		// Keep receiving after a conflict, because the next round needs the positions in the other
		// replies.
		if err == nil || err == errConflict {
			err = cmp.Or(r.receive(call, r.remote[i]), err)
		}
	}
	return err
}
