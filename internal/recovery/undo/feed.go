package undo

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/types"
)

// feedWaitMs is how long each feed request waits for the next record.
const feedWaitMs = 5000

// Feed returns the change feed, the stream of the cluster's writes, starting just after the earlier
// state that the plan restores. The feed therefore lists the writes that the state does not
// include.
//
// The change log stores writes in a binary form (ops), which the nodes normally convert to Redis
// commands. Unlike client.Client.Feed, this feed converts them locally, because a node at its
// memory limit may be unable to convert a large command.
func (p *Plan) Feed() (*client.Feed, error) {
	cluster, ok := p.past.Source.(*liveSource)
	if !ok {
		return nil, errors.New("a change feed needs a running server")
	}
	source := changelog.OpenHistory(cluster.db, changelog.HistoryOptions{Flags: wire.HistoryUndo, WaitMs: feedWaitMs})
	after, err := source.ParsePosition(p.Cut.Text(p.past.ClusterID)) // also binds source to this cluster
	if err != nil {
		return nil, err
	}
	return changelog.OpenFeed(cluster.db, commandSource{source}, after), nil
}

// commandSource converts the ops of each page to commands.
type commandSource struct{ changelog.History }

func (s commandSource) Read(ctx context.Context, partition int, after uint64) (changelog.Page, error) {
	page, err := s.History.Read(ctx, partition, after)
	if err == nil {
		err = redo.AsCommands(types.Table(), &page)
	}
	return page, err
}
