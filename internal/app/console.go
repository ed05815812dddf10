package app

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/memscan"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file connects the web console, the browser interface on a node's admin HTTP port, to the
// node. Package console implements the pages, and obtains its data through the callbacks defined
// here.

// newConsole creates the web console that is served on the admin port.
func (n *Node) newConsole() *console.Console {
	o := console.Options{
		Commands: types.Table(), Source: n, Access: n.consoleAccess, Connect: n.connectUser,
		Admin: n.server.Admin.Execute, SlowRequests: n.server.Admin.SlowRequests,
		Backup: n.backup, HotKeys: n.server.HotKeys, Logger: n.logger,
		QueryPeers: n.queryPeers, Audited: n.server.Access.Audited.Since, History: n.keyHistory,
		Top: n.server.Admin.Top, DisconnectClient: n.server.Admin.DisconnectClient,
		ScanMemory: n.scanMemory, ErrorTexts: n.server.Stats.Counters.ErrorTexts,
	}
	if !n.cfg.InMemory {
		o.FreeDisk = func() (uint64, error) { return vfs.OS().Free(n.cfg.DataDir) }
	}
	return console.New(o)
}

// keyHistory returns the most recent changes to a key, limited to what the console can display on
// one page.
func (n *Node) keyHistory(ctx context.Context, database int, key []byte) (any, error) {
	db, err := n.connectCluster(ctx, "console")
	if err != nil {
		return nil, err
	}
	defer db.Close()
	// Package undo reconstructs a key's earlier states from the history that the cluster retains.
	source, err := undo.OpenForKey(ctx, db)
	if err != nil {
		return nil, err
	}
	limits := undo.HistoryOptions{MaxChanges: 200, MaxArgBytes: 512}
	history, err := source.History(ctx, undo.Key{Database: database, Name: string(key)}, limits)
	if err != nil {
		return nil, err
	}
	return map[string]any{"changes": history.Changes, "notes": history.Notes()}, nil
}

// queryPeers sends a peers.CallReport request to all other nodes and returns their replies, keyed
// by node ID.
func (n *Node) queryPeers(ctx context.Context, request []byte) map[string][]byte {
	replies := map[string][]byte{}
	if !n.users.Known() {
		// Until the users are loaded, the caller is unauthenticated and must not see data such as
		// other nodes' hot keys.
		return replies
	}
	if network := n.node.Network(); network != nil && n.node.Ready() {
		for id, reply := range network.CallAll(ctx, peers.CallReport, request) {
			replies[id.String()] = reply
		}
	}
	return replies
}

// report handles a request that another node sent with queryPeers.
func (n *Node) report(_ context.Context, request []byte) ([]byte, error) {
	select {
	case <-n.ready:
		// The peer port opens before the console is created, so reply only once the node is ready.
		if string(request) == slowRequestsQuery {
			return json.Marshal(n.ownSlowRequests())
		}
		if n.console != nil {
			return n.console.Report(request)
		}
	default:
	}
	return nil, errors.New("statistics are unavailable: this node is still starting or has no admin-addr")
}

// consoleAccess returns the console's current access level. The console is disabled if clients
// authenticate only with certificates, because the admin port does not request a client certificate
// and so cannot identify them.
func (n *Node) consoleAccess() string {
	// If clients need no password but do need a certificate, the certificate is the only protection
	// for the data.
	if n.users.Anonymous(netip.Addr{}) != nil && n.cfg.TLSClientCA != "" {
		return config.ConsoleNone
	}
	return n.live.Current().Console
}

// connectUser returns an in-process connection to this node that is already authenticated as the
// given console user.
func (n *Node) connectUser(user *auth.User, from netip.AddrPort) net.Conn {
	clientEnd, serverEnd := net.Pipe()
	n.server.ServeUser(serverEnd, from, user)
	return clientEnd
}

// scanMemory implements console.Options.ScanMemory. It scans the keys that user may access and
// sends periodic progress reports. The scan is aborted if the user's permissions change while it
// runs.
func (n *Node) scanMemory(ctx context.Context, user *auth.User, req keystats.Request, send func(any) error) error {
	const maxListed, reportEvery = 25, 500 * time.Millisecond
	// A guest is a client that connected during startup, before its permissions could be known.
	if user.Guest {
		return auth.ErrLoading
	}
	db, err := n.connectCluster(ctx, "console")
	if err != nil {
		return err
	}
	defer db.Close()
	// The connection has full permissions, so send the user's rules along to restrict the scan.
	req.Rules = user.Delegation()
	scan := memscan.New(db, req)
	var lastSent time.Time
	for more := true; more && err == nil; {
		more = scan.Next(ctx)
		if current := n.users.Current(user); current == nil || current.Rules() != user.Rules() {
			return errors.New("your permissions have changed; restart the scan")
		}
		if !more || time.Since(lastSent) >= reportEvery {
			err = send(scan.Report(maxListed))
			lastSent = time.Now()
		}
	}
	return err
}
