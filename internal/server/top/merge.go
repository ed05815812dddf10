package top

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	maxClients = 50 // for each of the orders in rank
	maxKeys    = 100
)

// Unknown returns the answer of a server that gave none.
func Unknown(name string, router bool, why string) wire.TopAnswer {
	return wire.TopAnswer{Top: wire.Top{Servers: []wire.TopServer{{Name: name, Router: router, Unknown: why}}}}
}

// Named returns a server's answer under the name by which the asking node knows that server.
func Named(a wire.TopAnswer, name string, router bool) wire.TopAnswer {
	if len(a.Servers) != 1 {
		return Unknown(name, router, "it did not reply")
	}
	server := a.Servers[0]
	server.Name = name
	server.Router = router
	a.Servers = []wire.TopServer{server}
	return a
}

// Merge combines the named answers of several servers. It does not modify them.
func Merge(answers []wire.TopAnswer) wire.Top {
	t := wire.Top{Commands: []wire.TopCommand{}, Keys: []wire.TopKey{}}
	var all tally
	commands := map[string]int{} // indexes into t.Commands
	keys := map[string]int{}     // indexes into t.Keys
	for _, a := range answers {
		server := a.Servers[0]
		if a.Measuring {
			server.Unknown = "it has only just begun to measure"
		}
		t.Servers = append(t.Servers, server)
		t.MoreClients = t.MoreClients || a.MoreClients
		for _, c := range a.Clients {
			c.Servers = []string{server.Name}
			all.add(c, true)
		}
		for _, c := range a.Commands {
			if _, known := commands[c.Name]; !known {
				commands[c.Name] = len(t.Commands)
				t.Commands = append(t.Commands, wire.TopCommand{Name: c.Name})
			}
			addLoad(&t.Commands[commands[c.Name]].Load, c.Load)
		}
		for _, k := range a.Keys {
			if _, known := keys[string(k.Stored)]; !known {
				keys[string(k.Stored)] = len(t.Keys)
				t.Keys = append(t.Keys, wire.TopKey{Name: metrics.KeyName(k.Stored), Stored: k.Stored})
			}
			sum := &t.Keys[keys[string(k.Stored)]]
			sum.Reads += k.Reads
			sum.Writes += k.Writes
		}
	}
	t.Clients = all.clients
	rank(&t)
	for _, c := range t.Clients {
		slices.Sort(c.Servers)
	}
	return t
}

func addLoad(sum *wire.Load, l wire.Load) {
	if timed := sum.Timed + l.Timed; timed > 0 {
		sum.Latency = (sum.Latency*sum.Timed + l.Latency*l.Timed) / timed
	}
	sum.Calls += l.Calls
	sum.Errors += l.Errors
	sum.Timed += l.Timed
	sum.MaxLatency = max(sum.MaxLatency, l.MaxLatency)
}

func addTraffic(sum *wire.Traffic, t wire.Traffic) {
	sum.Connections += t.Connections
	sum.In += t.In
	sum.Out += t.Out
	sum.InputBacklog += t.InputBacklog
	sum.OutputBacklog += t.OutputBacklog
}

// rank sorts the lists of t, and truncates the clients. A client can do harm without sending many
// requests, so those with the most traffic or connections are kept as well.
func rank(t *wire.Top) {
	kept := map[wire.ClientGroup]bool{}
	for _, order := range []func(a, b wire.TopClient) int{
		func(a, b wire.TopClient) int { return cmp.Compare(b.In+b.Out, a.In+a.Out) },
		func(a, b wire.TopClient) int { return cmp.Compare(b.Connections, a.Connections) },
		busiestClient, // the last order remains
	} {
		slices.SortFunc(t.Clients, func(a, b wire.TopClient) int { return cmp.Or(order(a, b), byGroup(a, b)) })
		for _, c := range t.Clients[:min(len(t.Clients), maxClients)] {
			kept[c.ClientGroup] = true
		}
	}
	t.MoreClients = t.MoreClients || len(kept) < len(t.Clients)
	// Copy the clients, so that a sample does not retain the memory of the omitted ones.
	t.Clients = append([]wire.TopClient{},
		slices.DeleteFunc(t.Clients, func(c wire.TopClient) bool { return !kept[c.ClientGroup] })...)

	slices.SortFunc(t.Commands, func(a, b wire.TopCommand) int {
		return cmp.Or(busiest(a.Load, b.Load), strings.Compare(a.Name, b.Name))
	})
	slices.SortFunc(t.Keys, func(a, b wire.TopKey) int {
		return cmp.Or(cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes), bytes.Compare(a.Stored, b.Stored))
	})
	slices.SortFunc(t.Servers, func(a, b wire.TopServer) int {
		switch {
		case a.Router == b.Router:
			return strings.Compare(a.Name, b.Name)
		case a.Router:
			return 1
		}
		return -1
	})
}

func busiest(a, b wire.Load) int { return cmp.Compare(b.Calls+b.Errors, a.Calls+a.Errors) }

// busiestClient puts large backlogs first, because a stuck subscriber sends no requests at all.
func busiestClient(a, b wire.TopClient) int {
	if max(a.Backlog(), b.Backlog()) >= wire.LargeBacklog {
		return cmp.Compare(b.Backlog(), a.Backlog())
	}
	return busiest(a.Load, b.Load)
}

func byGroup(a, b wire.TopClient) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.User, b.User), strings.Compare(a.Host, b.Host))
}

// Restrict removes from a result of Merge what user may not see, and then truncates the keys.
func Restrict(t *wire.Top, user *auth.User) {
	if !user.May(auth.ListClients) {
		HideClients(t, "you need permission to run CLIENT LIST")
	}
	t.Keys = slices.DeleteFunc(t.Keys, func(k wire.TopKey) bool { return !user.SeesKey(k.Stored) })
	t.Keys = t.Keys[:min(len(t.Keys), maxKeys)]
}

// HideClients removes the clients from t, and records why.
func HideClients(t *wire.Top, why string) {
	t.Clients = []wire.TopClient{}
	t.MoreClients = false
	t.ClientsHidden = why
}
