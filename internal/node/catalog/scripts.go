package catalog

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Scripts stores the scripts that clients load with SCRIPT LOAD. It keeps them in the meta group,
// so that EVALSHA finds them on every node. It implements nodeapi.Scripts; see that interface for
// the contract of each method.
type Scripts struct {
	Meta *metagroup.Replica
	// Network is nil if the node has no meta group. No scripts are stored in that case.
	Network *peers.Network
}

var errScriptsUnconfirmed = wire.NewError(wire.Unavailable,
	"this node cannot reach a majority of the nodes that store the scripts")

// Source looks up a script by its digest in this node's replica of the meta group.
func (s *Scripts) Source(digest string) (source []byte, stored bool) {
	if view := s.Meta.View(); view != nil {
		if script := view.Scripts.Find(digest); script != nil {
			return script.Code, true
		}
	}
	return nil, false
}

// Flushes returns the number of script flushes that this node's replica has applied.
func (s *Scripts) Flushes() uint64 {
	if view := s.Meta.View(); view != nil {
		return view.Scripts.Flushes
	}
	return 0
}

// Sync performs a linearizable read of the meta group, which brings this node's replica up to date.
func (s *Scripts) Sync(ctx context.Context) error {
	if s.Network != nil && !s.Meta.Sync(ctx, peers.CallTimeout) {
		return errScriptsUnconfirmed
	}
	return nil
}

// Store adds a script to the meta group and reports whether it is stored there. It returns false
// without an error if the script exceeds meta.MaxScriptBytes or the node has no meta group.
//
// Store does not write a log entry for a script that is already stored, because many applications
// load their scripts on every connection.
func (s *Scripts) Store(ctx context.Context, digest string, source []byte) (stored bool, err error) {
	if len(source) > meta.MaxScriptBytes {
		return false, nil
	}
	// Catch up first, because a lagging replica could still list a script that has been flushed.
	if err := s.Sync(ctx); err != nil {
		return false, err
	}
	if _, known := s.Source(digest); known {
		return true, nil
	}
	return s.commit(ctx, &meta.AddScript{Name: digest, Code: source})
}

// StoreLate adds a script to the meta group, unless the number of flushes has changed. Like Store,
// it returns false without an error if the script is too large or the node has no meta group.
func (s *Scripts) StoreLate(ctx context.Context, digest string, source []byte, flushes uint64) (bool, error) {
	if len(source) > meta.MaxScriptBytes {
		return false, nil
	}
	return s.commit(ctx, &meta.AddLateScript{Script: meta.Library{Name: digest, Code: source}, Flushes: flushes})
}

// Flush removes all scripts. It writes a log entry even if no scripts are stored, because the nodes
// must also discard scripts that exist only in their caches.
func (s *Scripts) Flush(ctx context.Context) error {
	_, err := s.commit(ctx, &meta.FlushScripts{})
	return err
}

// commit commits op in the meta group and waits for the reachable peers to apply it. It does
// nothing on a node without a meta group.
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
