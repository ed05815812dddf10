package clients

import (
	"bytes"
	"fmt"
	"net/netip"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// The test lists three clients that differ only in their IDs, which are supplied out of order. The
// command is sent by client 7 at time 5000 ms, so each client is 4 seconds old and has been idle
// for 2 seconds.
func TestWriteList_FiltersAndSortsByID(t *testing.T) {
	addr := netip.MustParseAddrPort("127.0.0.1:9")
	newEntries := func() []Entry {
		info := &session.ClientInfo{Name: "me", LibName: "lib", LibVersion: "1", User: "ann", RESP: 3, Redirect: -1}
		var list []Entry
		for _, id := range []uint64{7, 3, 11} {
			activity := &session.ClientActivity{}
			// The client is not in a transaction (multi=-1), and has 5 bytes of unsent output
			// (oll=1 omem=5 tot-mem=5).
			activity.Queued.Store(-1)
			list = append(list, Entry{ID: id, Remote: addr, Local: addr, OpenedAt: 1000, Backlog: 5,
				LastActive: 3000, Protocol: metrics.ProtocolRESP, ClientInfo: info, ClientActivity: activity})
		}
		return list
	}
	// line returns the expected line for the client with the given ID.
	line := func(id int) string {
		return fmt.Sprintf("id=%d addr=127.0.0.1:9 laddr=127.0.0.1:9 fd=-1 name=me age=4 idle=2 flags=N capa= db=0 sub=0 psub=0 ssub=0 multi=-1 watch=0 "+
			"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=1 omem=5 tot-mem=5 events=r cmd=NULL user=ann redir=-1 resp=3 "+
			"lib-name=lib lib-ver=1 tot-net-in=0 tot-net-out=0 tot-cmds=0 protocol=resp\n", id)
	}

	// The table maps each command to its expected RESP reply.
	for args, want := range map[string]string{
		"CLIENT LIST":             resptest.Bulk(line(3) + line(7) + line(11)),
		"CLIENT LIST TYPE normal": resptest.Bulk(line(3) + line(7) + line(11)),
		"CLIENT LIST TYPE pubsub": resptest.Bulk(""),
		// There is no client 4, which is not an error. The result is sorted by ID.
		"CLIENT LIST ID 11 3 4": resptest.Bulk(line(3) + line(11)),
		"CLIENT LIST ID 0":      "-ERR Invalid client ID\r\n",
		"CLIENT LIST TYPE odd":  "-ERR Unknown client type 'odd'\r\n",
		"CLIENT LIST ID":        "-ERR syntax error\r\n",

		// SKIPME excludes client 7, which sent the command.
		"CLIENT LIST ID 7 11 SKIPME yes": resptest.Bulk(line(11)),
		// Despite its name, MAXAGE n selects the clients that are at least n seconds old.
		"CLIENT LIST USER ann MAXAGE 4": resptest.Bulk(line(3) + line(7) + line(11)),
		"CLIENT LIST MAXAGE 5":          resptest.Bulk(""),
		// All conditions must hold, and here the local address does not match.
		"CLIENT LIST ADDR 127.0.0.1:9 LADDR 10.0.0.1:9": resptest.Bulk(""),
		"CLIENT LIST USER bob":                          "-ERR No such user 'bob'\r\n",
		"CLIENT LIST MAXAGE 0":                          "-ERR maxage should be greater than 0\r\n",
		"CLIENT LIST SKIPME perhaps":                    "-ERR syntax error\r\n",
	} {
		scope := Scope{Now: 5000, Self: 7, HasUser: func(name string) bool { return name == "ann" }}
		w := resp.Writer{Proto: 2}
		WriteList(&w, bytes.Fields([]byte(args)), scope, newEntries())
		if got := string(w.Buf); got != want {
			t.Errorf("WriteList(%q):\ngot  %q\nwant %q", args, got, want)
		}
	}
}
