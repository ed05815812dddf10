package clients

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// Entry describes one connection for CLIENT LIST and CLIENT INFO. Times are in Unix milliseconds.
type Entry struct {
	Table                *command.Table
	ID                   uint64
	Remote, Local        netip.AddrPort
	OpenedAt, LastActive int64
	Protocol             metrics.Protocol
	Subscribed           bool // subscribed to channels
	Blocked, Monitor     bool
	Backlog              int64 // see session.Session.Backlog
	*session.ClientInfo
	*session.ClientActivity
}

// clientTypes maps the type names that CLIENT LIST and CLIENT KILL accept to their canonical form.
// The types "master" and "replica" are accepted but never match a client.
var clientTypes = map[string]string{
	"normal":  "normal",
	"master":  "master",
	"primary": "master",
	"replica": "replica",
	"slave":   "replica",
	"pubsub":  "pubsub",
}

// kind returns the client's type, which is "pubsub" or "normal".
func (c *Entry) kind() string {
	if c.Subscribed {
		return "pubsub"
	}
	return "normal"
}

// flags returns the client's flags, using the same letters as Redis. It returns "N" if no flag is
// set.
func (c *Entry) flags() string {
	flags := ""
	for _, f := range []struct {
		is   bool
		flag string
	}{
		// Queued is -1 outside of a transaction, so "x" means that the client has sent MULTI.
		{c.Monitor, "O"}, {c.Subscribed, "P"}, {c.Queued.Load() >= 0, "x"}, {c.Blocked, "b"}, {c.Tracking, "t"},
		{c.Broadcast, "B"}, {c.Remote == session.UnixPeer(), "U"}, {c.NoTouch, "T"},
	} {
		if f.is {
			flags += f.flag
		}
	}
	return cmp.Or(flags, "N")
}

// capabilities returns the client's capabilities, using the same letters as Valkey.
func (c *Entry) capabilities() string {
	if c.FollowsRedirects {
		return "r"
	}
	return ""
}

// Line returns the client's line in CLIENT LIST, including the trailing newline. The fields and
// their order match Redis and Valkey. The fields that describe read and write buffers are always 0,
// because those buffers belong to the server rather than to a client.
func (c *Entry) Line(now int64) string {
	name := "NULL"
	// Command holds the last command's ID plus one, or 0 if the client has not sent any.
	if id := c.Command.Load(); id > 0 {
		name = c.Table.ByID(uint16(id - 1)).FullName()
	}
	unread := c.Unread.Load()
	transaction := c.Transaction.Load()
	// Redis reports the length of its output list as "oll". Any unsent output counts as one
	// element.
	chunks := 0
	if c.Backlog > 0 {
		chunks = 1
	}
	// Unlike the other fields, a user name may contain characters that control a terminal.
	user := c.User
	if user != "" {
		user = resp.OneLine(user)
	}
	return fmt.Sprintf(
		"id=%d addr=%s laddr=%s fd=-1 name=%s age=%d idle=%d flags=%s "+
			"capa=%s db=%d sub=%d psub=%d ssub=%d multi=%d watch=%d "+
			"qbuf=%d qbuf-free=0 argv-mem=0 multi-mem=%d rbs=0 rbp=0 obl=0 oll=%d "+
			"omem=%d tot-mem=%d events=r cmd=%s user=%s redir=%d resp=%d "+
			"lib-name=%s lib-ver=%s tot-net-in=%d tot-net-out=%d tot-cmds=%d protocol=%s\n",
		c.ID, session.FormatAddr(c.Remote), session.FormatAddr(c.Local), c.Name,
		(now-c.OpenedAt)/1000, max(now-c.LastActive, 0)/1000, c.flags(), c.capabilities(), c.Database,
		c.Subscriptions[pubsub.Channel], c.Subscriptions[pubsub.Pattern],
		c.Subscriptions[pubsub.Sharded], c.Queued.Load(), c.Watched.Load(),
		unread, transaction, chunks, c.Backlog, unread+c.Backlog+transaction, name, user, c.Redirect, c.RESP,
		c.LibName, c.LibVersion, c.In.Load(), c.Out.Load(), c.Calls.Load(), c.Protocol)
}

// ParseList parses the arguments that follow CLIENT LIST.
func ParseList(args [][]byte, x Scope) (Filter, *resp.Error) {
	x.badID = errListInvalidID
	return x.parse(args)
}

// WriteList writes the reply to CLIENT LIST. It sorts the clients slice in place by ID.
func WriteList(w *resp.Writer, args [][]byte, x Scope, clients []Entry) {
	filter, err := ParseList(args[2:], x)
	if err != nil {
		w.Error(err)
		return
	}
	slices.SortFunc(clients, func(a, b Entry) int { return cmp.Compare(a.ID, b.ID) })
	var text strings.Builder
	for i := range clients {
		if filter.Matches(&clients[i]) {
			text.WriteString(clients[i].Line(x.Now))
		}
	}
	w.Verbatim("txt", text.String())
}
