package session

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/top"
)

// This file connects the sessions to package top, which finds the busiest clients.

// isRealClient reports whether the peer is neither the console, a node nor a router.
func (s *Session) isRealClient() bool { return s.Meter.ServesClient() && !s.IsForwarder() }

// Usage returns where to count the session's requests for package top, or nil if they are not being
// measured. It is safe for concurrent use.
func (m *Meter) Usage() *metrics.Usage {
	if s := m.session; !s.Shared.Stats.sampler.Measuring() || !s.isRealClient() {
		return nil
	}
	return &m.account.Usage
}

// describeForTop is safe for concurrent use.
func (s *Session) describeForTop() top.Connection {
	info := s.Status.Info.Load()
	activity := &s.Status.Activity
	group := wire.ClientGroup{Name: printable(info.Name), User: printable(info.User)}
	group.Host = s.RemoteAddr.Addr().String()
	if s.RemoteAddr == UnixPeer() {
		group.Host = "Unix socket"
	}
	return top.Connection{
		Group: group, Account: &s.Meter.account, In: activity.In.Load(), Out: activity.Out.Load(),
		InputBacklog: activity.Unread.Load(), OutputBacklog: s.Backlog(),
	}
}

func printable(name string) string {
	if name == "" {
		return ""
	}
	return resp.OneLine(name)
}

// AnswerTop returns this server's answer to a query.
func (ad *Admin) AnswerTop(q wire.TopQuery) (a wire.TopAnswer) {
	clients := func() []*Session {
		return slices.DeleteFunc(ad.connections.Clients(), func(ses *Session) bool { return !ses.isRealClient() })
	}
	if q.Disconnect != nil {
		a.Servers = []wire.TopServer{{}}
		for _, ses := range clients() {
			if ses.describeForTop().Group == *q.Disconnect {
				ad.connections.Disconnect(ses, metrics.ClosedKilled, "disconnected from the console")
				a.Disconnected++
			}
		}
		return a
	}
	sample, ready := ad.stats.sampler.Sample(func() (open []top.Connection) {
		for _, ses := range clients() {
			open = append(open, ses.describeForTop())
		}
		return open
	}, &ad.stats.Counters)
	a = wire.TopAnswer{Top: sample, Measuring: !ready}
	if ad.process.HasNode() {
		for _, k := range ad.stats.HotKeySampler.Top(ad.process.NowMs()) {
			a.Keys = append(a.Keys, wire.TopKey{Stored: k.Key, Reads: k.Reads, Writes: k.Writes})
		}
	}
	return a
}

// topTimeout limits one round of queries. Two rounds and top.WarmUp fit into the default timeouts of
// routers and of vega-client, so that a server that hangs does not hide the others.
const topTimeout = 1500 * time.Millisecond

func (ad *Admin) queryAll(ctx context.Context, q wire.TopQuery) []wire.TopAnswer {
	ctx, cancel := context.WithTimeout(ctx, topTimeout)
	defer cancel()
	return ad.process.QueryTop(ctx, q)
}

// Top returns the busiest clients, commands and keys of the cluster, without those that user may not
// see. It takes a second if nobody has asked recently.
func (ad *Admin) Top(ctx context.Context, user *auth.User) (t wire.Top, err error) {
	switch {
	case !user.May(auth.Statistics) && !user.May(auth.ListClients):
		return t, wire.NewError(wire.PermissionDenied, "top requires permission to run INFO or CLIENT LIST")
	case ad.process.QueryTop != nil:
		answers := ad.queryAll(ctx, wire.TopQuery{})
		measuring := slices.ContainsFunc(answers, func(a wire.TopAnswer) bool { return a.Measuring })
		if measuring && timeutil.Sleep(ctx, top.WarmUp) {
			answers = ad.queryAll(ctx, wire.TopQuery{})
		}
		t = top.Merge(answers)
	case ad.process.Cluster == nil:
		return t, wire.ErrAdminOp
	default:
		body, err := ad.process.Cluster.Admin(ctx, wire.AdminRequest{Op: wire.AdminTop})
		if err == nil {
			err = json.Unmarshal(body, &t)
		}
		if err != nil {
			return t, err
		}
	}
	top.Restrict(&t, user)
	return t, nil
}

// DisconnectClient closes a client's connections to all nodes and routers. It returns their number,
// and the servers that did not confirm. The caller must have checked the user's permissions.
func (ad *Admin) DisconnectClient(ctx context.Context, client wire.ClientGroup) (closed int, missed []wire.TopServer) {
	for _, a := range ad.queryAll(ctx, wire.TopQuery{Disconnect: &client}) {
		closed += a.Disconnected
		if a.Servers[0].Unknown != "" {
			missed = append(missed, a.Servers[0])
		}
	}
	return closed, missed
}
