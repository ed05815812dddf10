package console

import (
	"net/http"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/top"
)

// clients serves /console/clients. It responds with the same data that vega-client top shows.
func (c *Console) clients(w http.ResponseWriter, r *http.Request) {
	t, err := c.opts.Top(r.Context(), userOf(r))
	if c.opts.Access() == config.ConsoleNone {
		top.HideClients(&t, errStatisticsOnly.Error())
		t.Keys = []wire.TopKey{}
		t.KeysHidden = errStatisticsOnly.Error()
	}
	respond(w, t, err)
}

// disconnect serves /console/disconnect. It closes the connections of the client in the request, on
// all nodes and routers.
func (c *Console) disconnect(w http.ResponseWriter, r *http.Request) {
	var client wire.ClientGroup
	if !readJSON(w, r, &client, maxRequestBytes) {
		return
	}
	user := userOf(r)
	var denial error
	switch {
	case !user.MayAdmin():
		denial = user.Deny(r.URL.Path, auth.Administer)
	case !user.May(auth.KillClients):
		denial = user.Deny(r.URL.Path, auth.KillClients)
	case c.opts.Access() != config.ConsoleWrite:
		denial = c.readOnlyError()
	}
	if denial != nil {
		http.Error(w, denial.Error(), http.StatusForbidden)
		return
	}
	closed, missed := c.opts.DisconnectClient(r.Context(), client)
	c.opts.Logger.Info("client disconnected from the console", "client_name", client.Name,
		"client_user", client.User, "client_host", client.Host, "connections", closed,
		"user", user.Name, "remote", r.RemoteAddr)
	// Record an event only if there was such a client, which limits the length of the subject.
	if closed > 0 {
		c.recorder.events.Add(metrics.Event{
			At: c.opts.Clock().UnixMilli(), Kind: "command", Text: "disconnect",
			Subject: client.Name + " " + client.User + "@" + client.Host, User: user.Name, Remote: r.RemoteAddr,
		})
	}
	writeJSON(w, map[string]any{"closed": closed, "missed": missed})
}
