package redis

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/redis/clients"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file implements the CLIENT subcommands that list, name and unblock clients. A front end's
// state is confined to its own goroutine, so it publishes a copy in the session's Status, where
// other connections can read it.

// publishInfo publishes the client's names, flags and subscription counts for CLIENT LIST. It must
// be called whenever one of them changes.
func (s *frontEnd) publishInfo() {
	info := session.ClientInfo{
		Name: s.names.Name, LibName: s.names.LibName, LibVersion: s.names.LibVersion,
		Database: s.Database, Tracking: s.tracker != nil, Redirect: s.tracker.Redirect(),
		Broadcast:        s.tracker.Broadcasts(),
		FollowsRedirects: s.followsRedirects, NoTouch: s.noTouch,
	}
	if u := s.subscriber.Load(); u != nil {
		for kind := range info.Subscriptions {
			info.Subscriptions[kind] = u.client.Count(pubsub.Kind(kind))
		}
	}
	s.conn.PublishInfo(info)
}

// publishActivity publishes the client's command and transaction statistics for CLIENT LIST. It is
// called after every batch of commands, so it writes only the values that have changed.
func (s *frontEnd) publishActivity() {
	m := &s.conn.Status.Activity
	t := &s.transaction
	// As in Redis, -1 means that no transaction is open.
	queued := int64(-1)
	if t.open {
		queued = int64(len(t.queue))
	}
	m.Queued.Set(queued)
	m.Watched.Set(int64(len(t.watched)))
	m.Transaction.Set(int64(t.bytes))
	m.Command.Set(int64(s.lastCommand))
	m.Calls.Set(s.calls)
}

// Describe returns a session's CLIENT LIST entry. It is safe for concurrent use.
func Describe(conn *session.Session) clients.Entry {
	status := &conn.Status
	c := clients.Entry{
		Table: conn.Shared.Commands,
		ID:    conn.ID, Remote: conn.RemoteAddr, Local: conn.LocalAddr,
		OpenedAt: status.OpenedAt, LastActive: status.LastActive.Load(),
		Protocol: metrics.Protocol(status.Protocol.Load()), Subscribed: status.Subscribed.Load(),
		ClientInfo: status.Info.Load(), ClientActivity: &status.Activity, Backlog: conn.Backlog(),
	}
	if front := frontEndOf(conn); front != nil {
		c.Blocked = front.blocked.Load() != nil || front.copyWait.Load() != nil
		c.Monitor = front.monitoring.Load()
	}
	return c
}

// clientScope returns the context in which the filters of CLIENT LIST and CLIENT KILL are
// evaluated. self is the ID of the calling client, or 0 if there is none.
func (s *Service) clientScope(self uint64) clients.Scope {
	return clients.Scope{Now: s.process.NowMs(), Self: self, HasUser: s.hasUser, Databases: s.process.Databases}
}

// exceptCaller appends a filter to a CLIENT LIST or CLIENT KILL command that excludes the calling
// client. This is necessary because the recipients of a broadcast do not know who issued it.
func (s *frontEnd) exceptCaller(args [][]byte) [][]byte {
	return slices.Concat(args, resp.Args("not-id", strconv.FormatUint(s.conn.ID, 10)))
}

// handleClientList executes CLIENT LIST as a broadcast to all servers. It evaluates the filter for
// the calling client itself, because only this server knows which client that is.
func handleClientList(s *frontEnd, cmd call) {
	s.publishActivity()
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

// listClients executes CLIENT LIST in this process.
func listClients(s *Service, w *resp.Writer, args [][]byte) {
	var all []clients.Entry
	for _, conn := range s.connections.Clients() {
		all = append(all, Describe(conn))
	}
	clients.WriteList(w, args, s.clientScope(0), all)
}

// unblockClient executes CLIENT UNBLOCK in this process.
func unblockClient(s *Service, w *resp.Writer, args [][]byte) {
	var event uint32
	// The syntax is CLIENT UNBLOCK id [TIMEOUT | ERROR], and TIMEOUT is the default.
	switch reason := strings.ToLower(string(args[len(args)-1])); {
	case len(args) == 3, len(args) == 4 && reason == "timeout":
		event = eventTimeout
	case len(args) == 4 && reason == "error":
		event = eventUnblocked
	default:
		w.Errf("CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	}
	id, ok := resp.ParseInt(args[2])
	if !ok {
		w.Error(request.ErrNotInteger)
		return
	}
	var n int64
	for _, conn := range s.connections.Clients() {
		if front := frontEndOf(conn); conn.ID == uint64(id) && front != nil && front.signalBlocked(event) {
			n = 1
		}
	}
	w.Int(n)
}

// clientNames holds the names that a client has set for itself and its library.
type clientNames struct{ Name, LibName, LibVersion string }

// MaxNameBytes is the maximum length of a client or library name. It is limited because SLOWLOG and
// ACL LOG entries hold copies of these names.
const MaxNameBytes = 1 << 10

var ErrLongName = resp.Errf("a name may be at most %d bytes long; nothing was changed", MaxNameBytes)

// checkName returns an error if name is too long or contains anything but visible ASCII characters.
// what describes the name in the error message.
func checkName(what string, name []byte) *resp.Error {
	if slices.ContainsFunc(name, func(b byte) bool { return b < '!' || b > '~' }) {
		return resp.Errf("%s cannot contain spaces, newlines or special characters.", what)
	}
	if len(name) > MaxNameBytes {
		return ErrLongName
	}
	return nil
}

// setName validates name, stores it in *field, and writes the reply.
func (s *frontEnd) setName(field *string, what string, name []byte) {
	err := checkName(what, name)
	if err == nil {
		*field = string(name)
	}
	s.publishInfo()
	writeOKOr(s.out, err)
}

func handleSetName(s *frontEnd, cmd call) { s.setName(&s.names.Name, "Client names", cmd.args[2]) }

func handleGetName(s *frontEnd, _ call) {
	if s.names.Name == "" {
		s.out.Null()
		return
	}
	s.out.BulkString(s.names.Name)
}

func handleSetInfo(s *frontEnd, cmd call) {
	switch attribute := strings.ToLower(string(cmd.args[2])); attribute {
	case "lib-name":
		s.setName(&s.names.LibName, attribute, cmd.args[3])
	case "lib-ver":
		s.setName(&s.names.LibVersion, attribute, cmd.args[3])
	default:
		s.out.Errf("Unrecognized option '%s'", cmd.args[2])
	}
}
