package redis

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// clientEntry is a connection in CLIENT LIST and CLIENT INFO. Times are in unix ms.
type clientEntry struct {
	table                *command.Table
	ID                   uint64
	Remote, Local        netip.AddrPort
	OpenedAt, LastActive int64
	Protocol             metrics.Protocol
	Listening            bool // to channels
	Blocked, Monitor     bool
	*session.ClientInfo
	*session.ClientActivity
}

// clientTypes are the types of clients in CLIENT LIST and CLIENT KILL. No client is a master or a replica.
var clientTypes = map[string]string{
	"normal":  "normal",
	"master":  "master",
	"replica": "replica",
	"slave":   "replica",
	"pubsub":  "pubsub",
}

// kind returns the client's type.
func (c *clientEntry) kind() string {
	if c.Listening {
		return "pubsub"
	}
	return "normal"
}

// flags returns the client's flags as in Redis.
func (c *clientEntry) flags() string {
	flags := ""
	for _, f := range []struct {
		is   bool
		flag string
	}{{c.Monitor, "O"}, {c.Listening, "P"}, {c.Queued.Load() >= 0, "x"}, {c.Blocked, "b"}, {c.Tracking, "t"}} {
		if f.is {
			flags += f.flag
		}
	}
	return cmp.Or(flags, "N")
}

// line returns the client's line, including the line end. It has the fields of Redis and Valkey in
// their order. Buffers for reading and writing belong to the server and not to a client, so those
// fields are 0.
func (c *clientEntry) line(now int64) string {
	name := "NULL"
	if id := c.Command.Load(); id > 0 {
		name = c.table.ByID(uint16(id - 1)).FullName()
	}
	unread := c.Unread.Load()
	unsent := c.Unsent.Load()
	transaction := c.Transaction.Load()
	chunks := 0
	if unsent > 0 {
		chunks = 1
	}
	return fmt.Sprintf(
		"id=%d addr=%s laddr=%s fd=-1 name=%s age=%d idle=%d flags=%s "+
			"capa= db=%d sub=%d psub=%d ssub=%d multi=%d watch=%d "+
			"qbuf=%d qbuf-free=0 argv-mem=0 multi-mem=%d rbs=0 rbp=0 obl=0 oll=%d "+
			"omem=%d tot-mem=%d events=r cmd=%s user=%s redir=%d resp=%d "+
			"lib-name=%s lib-ver=%s tot-net-in=%d tot-net-out=%d tot-cmds=%d protocol=%s\n",
		c.ID, session.FormatAddr(c.Remote), session.FormatAddr(c.Local), c.Name,
		(now-c.OpenedAt)/1000, max(now-c.LastActive, 0)/1000, c.flags(), c.Database,
		c.Subscriptions[pubsub.Channel], c.Subscriptions[pubsub.Pattern],
		c.Subscriptions[pubsub.Sharded], c.Queued.Load(), c.Watched.Load(),
		unread, transaction, chunks, unsent, unread+unsent+transaction, name, c.User, c.Redirect, c.RESP,
		c.LibName, c.LibVersion, c.In.Load(), c.Out.Load(), c.Calls.Load(), c.Protocol)
}

// writeClientInfo answers CLIENT INFO.
func writeClientInfo(w *resp.Writer, c clientEntry, now int64) { w.Verbatim("txt", c.line(now)) }

// writeClientList answers CLIENT LIST. all returns the open connections in any order.
func writeClientList(w *resp.Writer, args [][]byte, x clientFilterContext, all func() []clientEntry) {
	filter, err := x.parse(args[2:])
	if err != nil {
		w.Error(err)
		return
	}
	clients := all()
	slices.SortFunc(clients, func(a, b clientEntry) int { return cmp.Compare(a.ID, b.ID) })
	var text strings.Builder
	for i := range clients {
		if filter.matches(&clients[i]) {
			text.WriteString(clients[i].line(x.now))
		}
	}
	w.Verbatim("txt", text.String())
}

// clientFilter chooses connections. Every condition must hold.
type clientFilter struct {
	conditions []func(c *clientEntry) bool
	skipMe     string // yes, no or "" if it is not said
}

func (f *clientFilter) add(condition func(c *clientEntry) bool) {
	f.conditions = append(f.conditions, condition)
}

func (f *clientFilter) matches(c *clientEntry) bool {
	for _, condition := range f.conditions {
		if !condition(c) {
			return false
		}
	}
	return true
}

// clientFilterContext is what the conditions of CLIENT LIST and CLIENT KILL refer to.
type clientFilterContext struct {
	now     int64 // unix ms
	self    uint64
	hasUser func(name string) bool
	badID   *resp.Error
}

func (s *frontEnd) clientFilterContext() clientFilterContext {
	return clientFilterContext{now: s.shared.NowMs(), self: s.conn.ID, hasUser: s.service.hasUser, badID: errListedID}
}

var (
	errListedID = &resp.Error{Code: "ERR", Text: "Invalid client ID"}
	errKilledID = &resp.Error{Code: "ERR", Text: "client-id should be greater than 0"}
)

// parse parses conditions, which are the same for CLIENT LIST and CLIENT KILL.
func (x *clientFilterContext) parse(args [][]byte) (f clientFilter, err *resp.Error) {
	for len(args) > 0 && err == nil {
		if len(args) == 1 {
			return f, request.ErrSyntax
		}
		value := string(args[1])
		took := 2
		switch strings.ToLower(string(args[0])) {
		case "id":
			took, err = x.parseIDs(&f, args)
		case "type":
			kind, known := clientTypes[strings.ToLower(value)]
			if !known {
				return f, resp.Errorf("ERR", "Unknown client type '%s'", value)
			}
			f.add(func(c *clientEntry) bool { return c.kind() == kind })
		case "addr":
			f.add(func(c *clientEntry) bool { return session.FormatAddr(c.Remote) == value })
		case "laddr":
			f.add(func(c *clientEntry) bool { return session.FormatAddr(c.Local) == value })
		case "user":
			if !x.hasUser(value) {
				return f, resp.Errorf("ERR", "No such user '%s'", value)
			}
			f.add(func(c *clientEntry) bool { return c.User == value })
		case "maxage":
			seconds, ok := resp.ParseInt(args[1])
			if !ok {
				return f, resp.Errorf("ERR", "maxage is not an integer or out of range")
			}
			if seconds < 1 {
				return f, resp.Errorf("ERR", "maxage should be greater than 0")
			}
			f.add(func(c *clientEntry) bool { return (x.now-c.OpenedAt)/1000 >= seconds })
		case "skipme":
			f.skipMe = strings.ToLower(value)
			if f.skipMe != "yes" && f.skipMe != "no" {
				return f, request.ErrSyntax
			}
			if f.skipMe == "yes" {
				f.add(func(c *clientEntry) bool { return c.ID != x.self })
			}
		default:
			return f, request.ErrSyntax
		}
		args = args[took:]
	}
	return f, err
}

// parseIDs parses ID and the numbers after it.
func (x *clientFilterContext) parseIDs(f *clientFilter, args [][]byte) (took int, err *resp.Error) {
	wanted := map[uint64]bool{}
	for took = 1; took < len(args); took++ {
		id, ok := resp.ParseInt(args[took])
		if took > 1 && (!ok || x.badID == errKilledID) { // CLIENT KILL takes one
			break
		}
		if !ok || id < 1 {
			return 0, x.badID
		}
		wanted[uint64(id)] = true
	}
	f.add(func(c *clientEntry) bool { return wanted[c.ID] })
	return took, nil
}
