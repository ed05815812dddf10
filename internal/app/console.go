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
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/tools/memscan"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
	"github.com/prakashpandey/vegadb/internal/types"
)

// newConsole returns the page for people on the admin port.
func (n *Node) newConsole() *console.Console {
	o := console.Options{
		Commands: types.Table(), Source: n, Access: n.consoleAccess, Connect: n.connectUser, Admin: n.server.Admin,
		Backup: n.backup, HotKeys: n.server.HotKeys, SlowRequests: n.server.SlowRequests, Logger: n.logger,
		AskPeers: n.askPeers, Audited: n.server.Audited.Since, History: n.keyHistory,
		ScanMemory: n.scanMemory,
	}
	if !n.cfg.InMemory {
		o.FreeDisk = func() (uint64, error) { return vfs.OS().Free(n.cfg.DataDir) }
	}
	return console.New(o)
}

// keyHistory returns the newest changes of a key, as many as a page can show.
func (n *Node) keyHistory(ctx context.Context, database int, key []byte) (any, error) {
	db, err := n.connectCluster(ctx, "console")
	if err != nil {
		return nil, err
	}
	defer db.Close()
	past, err := undo.OpenForKey(ctx, db)
	if err != nil {
		return nil, err
	}
	limits := undo.HistoryOptions{MaxChanges: 200, MaxArgBytes: 512}
	history, err := past.History(ctx, undo.Key{Database: database, Name: string(key)}, limits)
	if err != nil {
		return nil, err
	}
	return map[string]any{"changes": history.Changes, "notes": history.Notes()}, nil
}

// askPeers returns the other nodes' replies to peers.CallReport, by node id.
func (n *Node) askPeers(ctx context.Context, request []byte) map[string][]byte {
	replies := map[string][]byte{}
	if !n.users.Known() {
		return replies // a guest must not see the hot keys of other nodes
	}
	if network := n.node.Network(); network != nil && n.node.Ready() {
		for id, reply := range network.CallAll(ctx, peers.CallReport, request) {
			replies[id.String()] = reply
		}
	}
	return replies
}

// report answers askPeers of another node.
func (n *Node) report(_ context.Context, request []byte) ([]byte, error) {
	select {
	case <-n.ready: // the peer port opens before the console exists
		if string(request) == askForSlow {
			return json.Marshal(n.ownSlowRequests())
		}
		if n.console != nil {
			return n.console.Report(request)
		}
	default:
	}
	return nil, errors.New("this node records no statistics: it is starting, or has no admin-addr")
}

// consoleAccess returns what the console may do now. If clients authenticate only with certificates, the console
// cannot identify them, because the admin port does not request certificates.
func (n *Node) consoleAccess() string {
	if n.users.Anonymous(netip.Addr{}) != nil && n.cfg.TLSClientCA != "" {
		return config.ConsoleNone
	}
	return n.live.Current().Console
}

// connectUser returns a connection to this node for a user of the console.
func (n *Node) connectUser(user *auth.User, from netip.AddrPort) net.Conn {
	here, there := net.Pipe()
	n.server.ServeUser(there, from, user)
	return here
}

// scanMemory is console.Options.ScanMemory.
func (n *Node) scanMemory(ctx context.Context, user *auth.User, wanted keystats.Request, send func(any) error) error {
	const listed, reportEvery = 25, 500 * time.Millisecond
	if user.Guest {
		return auth.ErrLoading
	}
	db, err := n.connectCluster(ctx, "console")
	if err != nil {
		return err
	}
	defer db.Close()
	wanted.Rules = user.Delegation()
	scan := memscan.New(db, wanted)
	var sent time.Time
	for more := true; more && err == nil; {
		more = scan.Next(ctx)
		if now := n.users.Current(user); now == nil || now.Rules() != user.Rules() {
			return errors.New("your rights have changed: scan again")
		}
		if !more || time.Since(sent) >= reportEvery {
			err = send(scan.Report(listed))
			sent = time.Now()
		}
	}
	return err
}
