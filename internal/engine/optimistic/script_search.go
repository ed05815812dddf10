package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
)

// This file implements FT.INFO and FT._LIST inside scripts. A script copies the key that holds the
// index definitions like any other key, so the set of indexes is atomic with the rest of the script.
// The statistics in FT.INFO come from the search service, and do not include the script's own writes.

// A Searcher is the search service. Its methods block, and may wait for other nodes.
type Searcher interface {
	// Execute executes a command that queries an index.
	Execute(r *request.Request, client request.Client, out *request.Reply) error
	// Definitions returns the index definitions of the request's database.
	Definitions(r *request.Request, client request.Client, lease *budget.Lease) (definitions.Set, error)
}

// describeIndexes executes FT.INFO or FT._LIST for a script.
func (ws *workspace) describeIndexes(w *resp.Writer, cmd request.Command) error {
	r := ws.requestFor(cmd)
	set, err := ws.definitionsInScript(r)
	if err != nil {
		return err
	}
	if cmd.Spec.Tag == command.TagFTList {
		listIndexes(w, set, indexCheck(r))
		return nil
	}
	if name := string(cmd.Args[1]); set.Find(name) == nil {
		return definitions.Unknown(name)
	}
	return ws.useSearcher(func(s Searcher, client request.Client) error {
		return ws.reportDenial(s.Execute(r, client, &request.Reply{W: w, Lease: ws.job.memory.lease}))
	})
}

// definitionsInScript returns the index definitions that the running script sees.
func (ws *workspace) definitionsInScript(r *request.Request) (set definitions.Set, err error) {
	// On the Redis Cluster port, a script cannot copy a key from another partition.
	if r.RedisCluster {
		err = ws.useSearcher(func(s Searcher, client request.Client) (err error) {
			set, err = s.Definitions(r, client, ws.job.memory.lease)
			return err
		})
		return set, err
	}
	value, _, err := ws.findDefinitions(database.IndexKey(r.Database))
	if err != nil {
		return nil, err
	}
	return definitions.Decode(value)
}

// useSearcher calls use once the job may wait for the Searcher. The job must leave its lane first, so
// that it does not delay other jobs. That also commits the jobs before it, one of which may have
// created the index.
func (ws *workspace) useSearcher(use func(Searcher, request.Client) error) error {
	if !ws.supervisor.MayContinue(slowSteps) {
		return ws.abortErr
	}
	err := use(ws.runner.search, ws.job.conn.client)
	// The Searcher may have seen writes that are not durable yet.
	ws.job.position = max(ws.job.position, ws.runner.LatestPosition())
	return err
}
