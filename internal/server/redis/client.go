package redis

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/redis/clients"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// finishNaming ends a command that sets the client's name, or reports its error.
func finishNaming(s *frontEnd, err *resp.Error) {
	s.publishInfo()
	writeOKOr(s.out, err)
}

// publishInfo updates the client's data for CLIENT LIST, when something of it has changed.
func (s *frontEnd) publishInfo() {
	info := session.ClientInfo{
		Name: s.names.Name, LibName: s.names.LibName, LibVersion: s.names.LibVersion,
		Database: s.Database, Tracking: s.tracker != nil, Redirect: s.tracker.Redirect(),
		Broadcast:        s.tracker.Broadcasts(),
		FollowsRedirects: s.followsRedirects,
	}
	if u := s.subscriber.Load(); u != nil {
		for kind := range info.Subscriptions {
			info.Subscriptions[kind] = u.client.Count(pubsub.Kind(kind))
		}
	}
	s.conn.PublishInfo(info)
}

// publishWork updates what CLIENT LIST says about the client's requests. It is called after each
// batch of them, so it writes only what has changed.
func (s *frontEnd) publishWork() {
	m := &s.conn.Status.Activity
	t := &s.transaction
	queued := int64(-1)
	if t.open {
		queued = int64(len(t.queue))
	}
	set := func(to *atomic.Int64, v int64) {
		if to.Load() != v {
			to.Store(v)
		}
	}
	set(&m.Queued, queued)
	set(&m.Watched, int64(len(t.watched)))
	set(&m.Transaction, int64(t.bytes))
	set(&m.Command, int64(s.last))
	set(&m.Calls, s.calls)
}

// Describe returns the session for CLIENT LIST. It is safe for concurrent use.
func Describe(conn *session.Session) clients.Entry {
	meta := &conn.Status
	c := clients.Entry{
		Table: conn.Shared.Table,
		ID:    conn.ID, Remote: conn.RemoteAddr, Local: conn.LocalAddr,
		OpenedAt: meta.OpenedAt, LastActive: meta.LastActive.Load(),
		Protocol: metrics.Protocol(meta.Protocol.Load()), Listening: meta.Subscribed.Load(),
		ClientInfo: meta.Info.Load(), ClientActivity: &meta.Activity,
	}
	if front := frontEndOf(conn); front != nil {
		c.Blocked = front.blocked.Load() != nil || front.copyWait.Load() != nil
		c.Monitor = front.monitoring.Load()
	}
	return c
}

// clientScope returns what the conditions of a command refer to. self is the ID of its client; 0: none.
func (s *Service) clientScope(self uint64) clients.Scope {
	return clients.Scope{Now: s.NowMs(), Self: self, HasUser: s.hasUser}
}

// exceptCaller adds a condition to CLIENT LIST or CLIENT KILL that excludes the client itself. The
// processes that execute a broadcast do not know whose command it is.
func (s *frontEnd) exceptCaller(args [][]byte) [][]byte {
	return slices.Concat(args, resp.Args("not-id", strconv.FormatUint(s.conn.ID, 10)))
}

func handleClientList(s *frontEnd, cmd call) {
	s.publishWork()
	filter, err := clients.ParseList(cmd.args[2:], s.service.clientScope(s.conn.ID))
	if err != nil {
		s.out.Error(err)
		return
	}
	if !filter.Matches(new(Describe(s.conn))) {
		cmd.args = s.exceptCaller(cmd.args)
	}
	handleBroadcast(s, cmd)
}

// listClients executes CLIENT LIST for this process.
func listClients(s *Service, w *resp.Writer, _ *command.Spec, args [][]byte) {
	var all []clients.Entry
	for _, conn := range s.Clients() {
		all = append(all, Describe(conn))
	}
	clients.WriteList(w, args, s.clientScope(0), all)
}

// unblockClient executes CLIENT UNBLOCK for this process.
func unblockClient(s *Service, w *resp.Writer, _ *command.Spec, args [][]byte) {
	event := uint32(eventLate)
	if len(args) > 3 {
		switch {
		case len(args) > 4, !resp.EqualFold(args[3], "timeout") && !resp.EqualFold(args[3], "error"):
			w.Error(errUnblockReason)
			return
		case resp.EqualFold(args[3], "error"):
			event = eventUnblocked
		}
	}
	id, ok := resp.ParseInt(args[2])
	if !ok {
		w.Error(request.ErrNotInteger)
		return
	}
	n := int64(0)
	for _, other := range s.Clients() {
		if front := frontEndOf(other); other.ID == uint64(id) && front != nil && front.signalBlocked(event) {
			n = 1
		}
	}
	w.Int(n)
}

var errUnblockReason = resp.Err("CLIENT UNBLOCK reason should be TIMEOUT or ERROR")

// clientNames holds the names that a client has set for itself and its library.
type clientNames struct{ Name, LibName, LibVersion string }

// MaxNameBytes limits the names of a client and its library. SLOWLOG and ACL LOG keep copies.
const MaxNameBytes = 1 << 10

var ErrLongName = resp.Errf("a name may have at most %d bytes", MaxNameBytes)

// validName reports whether every byte is a visible ASCII character.
func validName(name []byte) bool {
	return !slices.ContainsFunc(name, func(b byte) bool { return b < '!' || b > '~' })
}

// SetName executes CLIENT SETNAME.
func (n *clientNames) SetName(args [][]byte) *resp.Error {
	if !validName(args[2]) {
		return errClientName
	}
	if len(args[2]) > MaxNameBytes {
		return ErrLongName
	}
	n.Name = string(args[2])
	return nil
}

// WriteName answers CLIENT GETNAME.
func (n *clientNames) WriteName(w *resp.Writer) {
	if n.Name == "" {
		w.Null()
		return
	}
	w.BulkString(n.Name)
}

// SetInfo executes CLIENT SETINFO.
func (n *clientNames) SetInfo(args [][]byte) *resp.Error {
	attribute := strings.ToLower(string(args[2]))
	switch {
	case attribute != "lib-name" && attribute != "lib-ver":
		return resp.Errf("Unrecognized option '%s'", args[2])
	case !validName(args[3]):
		return resp.Errf("%s cannot contain spaces, newlines or special characters.", attribute)
	case len(args[3]) > MaxNameBytes:
		return ErrLongName
	case attribute == "lib-name":
		n.LibName = string(args[3])
	default:
		n.LibVersion = string(args[3])
	}
	return nil
}
