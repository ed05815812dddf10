package catalog

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Scripts keeps the scripts of SCRIPT LOAD in the meta group. It implements nodeapi.Scripts, which describes
// the methods.
type Scripts struct {
	Meta    *metagroup.Replica
	Network *peers.Network // nil: the node has no meta group, and stores nothing
}

var errScriptsUnconfirmed = wire.NewError(wire.Unavailable,
	"this node cannot reach a majority of the nodes, which keep the scripts")

// Source reads this node's replica.
func (s *Scripts) Source(digest string) (source []byte, stored bool) {
	if view := s.Meta.View(); view != nil {
		if script := view.Scripts.Find(digest); script != nil {
			return script.Code, true
		}
	}
	return nil, false
}

// Flushes reads this node's replica.
func (s *Scripts) Flushes() uint64 {
	if view := s.Meta.View(); view != nil {
		return view.Scripts.Flushes
	}
	return 0
}

// Sync is a linearizable read of the meta group.
func (s *Scripts) Sync(ctx context.Context) error {
	if s.Network != nil && !s.Meta.Sync(ctx, peers.CallTimeout) {
		return errScriptsUnconfirmed
	}
	return nil
}

// Store needs no log entry for a known script. Many applications load their scripts on each connection.
func (s *Scripts) Store(ctx context.Context, digest string, source []byte) (stored bool, err error) {
	if len(source) > meta.MaxScriptBytes {
		return false, nil
	}
	if err := s.Sync(ctx); err != nil {
		return false, err
	}
	if _, known := s.Source(digest); known {
		return true, nil
	}
	return s.commit(ctx, &meta.AddScript{Name: digest, Code: source})
}

// Flush always needs a log entry, because the nodes must also drop the scripts that only their caches have.
func (s *Scripts) Flush(ctx context.Context) error {
	_, err := s.commit(ctx, &meta.FlushScripts{})
	return err
}

func (s *Scripts) commit(ctx context.Context, op meta.Op) (stored bool, err error) {
	if s.Network == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	if _, err := s.Meta.Commit(ctx, op); err != nil {
		return false, err
	}
	s.Network.AwaitPeers(ctx)
	return true, nil
}
