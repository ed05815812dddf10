package server

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

func clientHandlers() map[string]handler {
	return map[string]handler{
		"client|setname": func(s *respSession, _ *command.Spec, args [][]byte) { s.named(s.names.SetName(args)) },
		"client|setinfo": func(s *respSession, _ *command.Spec, args [][]byte) { s.named(s.names.SetInfo(args)) },
		"client|getname": func(s *respSession, _ *command.Spec, _ [][]byte) { s.names.WriteName(&s.w) },
		"client|id":      func(s *respSession, _ *command.Spec, _ [][]byte) { s.w.Int(int64(s.id)) },
		"client|info": func(s *respSession, _ *command.Spec, _ [][]byte) {
			s.publishWork()
			writeClientInfo(&s.w, s.describe(), s.srv.nowMs())
		},
		"client|list":    handleClientList,
		"client|unblock": handleClientUnblock,
	}
}

// named ends a command that sets the client's name, or reports its error.
func (s *respSession) named(err *resp.Error) {
	if err != nil {
		s.w.Error(err)
		return
	}
	s.publishInfo()
	s.w.OK()
}

// publishInfo updates the client's data for CLIENT LIST, when something of it has changed.
func (s *Session) publishInfo() {
	info := &clientInfo{clientNames: s.resp.names, RESP: s.w.Proto, Database: s.resp.Database}
	if s.login.user != nil {
		info.User = s.login.user.Name
	}
	if u := s.meta.subscriber.Load(); u != nil {
		for kind := range info.Subscriptions {
			info.Subscriptions[kind] = u.client.Count(pubsub.Kind(kind))
		}
	}
	info.Tracking = s.resp.tracker != nil
	info.Redirect = s.resp.tracker.Redirect()
	s.meta.info.Store(info)
}

// publishWork updates what CLIENT LIST says about the client's requests. It is called after each batch of them, so it writes only what
// has changed.
func (s *Session) publishWork() {
	m, t := &s.meta.work, &s.resp.transaction
	queued := int64(-1)
	if t.open {
		queued = int64(len(t.queue))
	}
	set := func(to *atomic.Int64, v int64) {
		if to.Load() != v {
			to.Store(v)
		}
	}
	set(&m.queued, queued)
	set(&m.watched, int64(len(t.watched)))
	set(&m.transaction, int64(t.bytes))
	set(&m.unread, int64(len(s.input.buf)-s.input.off))
	set(&m.command, int64(s.resp.last))
	set(&m.calls, s.resp.calls)
}

// describe returns the session for CLIENT LIST. It is safe for concurrent use.
func (s *Session) describe() clientEntry {
	return clientEntry{
		table: s.srv.table,
		ID:    s.id, Remote: s.remote, Local: s.local, OpenedAt: s.meta.openedAt, LastActive: s.meta.lastActive.Load(),
		Protocol: metrics.Protocol(s.meta.proto.Load()), Listening: s.meta.listening.Load(), clientInfo: s.meta.info.Load(),
		Blocked: s.meta.blocked.Load() != nil, Monitor: s.meta.monitor.Load(), clientWork: &s.meta.work,
	}
}

func handleClientList(s *respSession, _ *command.Spec, args [][]byte) {
	s.publishWork()
	writeClientList(&s.w, args, s.clientFilterContext(), func() (all []clientEntry) {
		for _, o := range s.srv.door.Open() {
			if !o.cut.Load() { // its driver is about to close it
				all = append(all, o.describe())
			}
		}
		return all
	})
}

// handleClientUnblock executes CLIENT UNBLOCK.
func handleClientUnblock(s *respSession, _ *command.Spec, args [][]byte) {
	event := uint32(eventLate)
	if len(args) > 3 {
		switch {
		case len(args) > 4, !resp.EqualFold(args[3], "timeout") && !resp.EqualFold(args[3], "error"):
			s.w.Error(errUnblockReason)
			return
		case resp.EqualFold(args[3], "error"):
			event = eventUnblocked
		}
	}
	id, ok := resp.ParseInt(args[2])
	if !ok {
		s.w.Error(request.ErrNotInteger)
		return
	}
	n := int64(0)
	for _, other := range s.srv.door.Open() {
		if other.id == uint64(id) && other.signalBlocked(event) {
			n = 1
		}
	}
	s.w.Int(n)
}

var errUnblockReason = &resp.Error{Code: "ERR", Text: "CLIENT UNBLOCK reason should be TIMEOUT or ERROR"}

// clientNames holds the names that a client has set for itself and its library.
type clientNames struct{ Name, LibName, LibVersion string }

// maxNameBytes limits the names of a client and its library. SLOWLOG and ACL LOG keep copies.
const maxNameBytes = 1 << 10

var errLongName = resp.Errorf("ERR", "a name may have at most %d bytes", maxNameBytes)

// validName reports whether every byte is a visible ASCII character.
func validName(name []byte) bool {
	return !slices.ContainsFunc(name, func(b byte) bool { return b < '!' || b > '~' })
}

// SetName executes CLIENT SETNAME.
func (n *clientNames) SetName(args [][]byte) *resp.Error {
	if !validName(args[2]) {
		return errClientName
	}
	if len(args[2]) > maxNameBytes {
		return errLongName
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
		return resp.Errorf("ERR", "Unrecognized option '%s'", args[2])
	case !validName(args[3]):
		return resp.Errorf("ERR", "%s cannot contain spaces, newlines or special characters.", attribute)
	case len(args[3]) > maxNameBytes:
		return errLongName
	case attribute == "lib-name":
		n.LibName = string(args[3])
	default:
		n.LibVersion = string(args[3])
	}
	return nil
}
