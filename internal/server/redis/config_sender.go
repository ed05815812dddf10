package redis

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// This file sends CONFIG SET and CONFIG GET to the nodes of a cluster.
//
// Each node has its own settings. The client port and the router look like one server, so they send
// CONFIG SET to all nodes, and answer OK only if each node has. A restart undoes the change, as in Redis.
//
// Applications set notify-keyspace-events once, at their start, and would lose events after a restart of
// one node. So that setting is also stored in the cluster, for nodes that are down, restart or join later.

// settingsSender keeps the changes of one process in their order on the way to the nodes.
type settingsSender struct {
	service *Service
	sending longlock.Mutex // held while changes are sent
}

// Send changes settings on all nodes.
func (x *settingsSender) Send(ctx context.Context, pairs []config.Pair) *resp.Error {
	x.sending.Lock()
	defer x.sending.Unlock()
	pairs = slices.DeleteFunc(slices.Clone(pairs), func(p config.Pair) bool { return config.IsTuning(p.Name) })
	if len(pairs) == 0 {
		return nil
	}
	args := resp.Args("config", "set")
	for i, p := range pairs {
		if isEventsSetting(p) {
			// The cluster stores only short values.
			p = config.Pair{Name: eventsSetting, Value: config.ShortKeyspaceEvents(p.Value)}
			pairs[i] = p
		}
		args = append(args, []byte(p.Name), []byte(p.Value))
	}
	if len(pairs) == 1 && isRequirePass(pairs[0]) {
		// The password is already stored with the users. The nodes need the setting for CONFIG REWRITE
		// and ACL LOAD.
		return x.execute(ctx, args, bestEffort)
	}
	events := slices.IndexFunc(pairs, isEventsSetting)
	if events < 0 {
		return x.setUntilEqual(ctx, args, pairs)
	}
	if len(pairs) > 1 { // the nodes may refuse another value, and then nothing may be stored
		if err := x.setUntilEqual(ctx, args, pairs); err != nil {
			return err
		}
	}
	if err := x.service.Cluster.StoreSetting(ctx, "keyspace-events", pairs[events].Value); err != nil {
		return x.sendError(proxy.RESPError(err))
	}
	return x.execute(ctx, resp.Args("config", "set", eventsSetting, pairs[events].Value), bestEffort)
}

// maxRounds limits how often setUntilEqual sends a change.
const maxRounds = 8

// maxRoundPause limits the random pause between two rounds, without which two processes could collide each time.
const maxRoundPause = 10 * time.Millisecond

var errContended = resp.Errf(
	"the nodes have different values, because other clients change the same setting; repeat the command")

// setUntilEqual sends the CONFIG SET in args to all nodes. The changes of two processes can reach the
// nodes in different orders. So each process then reads the values, and the last one sees a difference.
func (x *settingsSender) setUntilEqual(ctx context.Context, args [][]byte, pairs []config.Pair) *resp.Error {
	get := resp.Args("config", "get")
	for _, p := range pairs {
		// The cluster orders the changes of eventsSetting. Derived parameters depend on each node's other settings.
		if config.Lookup(p.Name) != nil && !isEventsSetting(p) && !isRequirePass(p) {
			get = append(get, []byte(p.Name))
		}
	}
	for range maxRounds {
		if err := x.execute(ctx, args, evenIfDown); err != nil || len(get) == 2 {
			return err
		}
		values, err := x.service.askAll(ctx, 2, get, nodesOnly|evenIfDown)
		switch {
		case err != nil && err.Code == "NOPERM":
			return nil // the user of a router may set, but not read
		case err != nil:
			return err
		case len(slices.CompactFunc(values, bytes.Equal)) == 1:
			return nil
		}
		timeutil.Sleep(ctx, rand.N(maxRoundPause))
	}
	return errContended
}

// execute sends a CONFIG SET to the nodes.
func (x *settingsSender) execute(ctx context.Context, args [][]byte, to reach) *resp.Error {
	replies, err := x.service.askAll(ctx, 2, args, to|nodesOnly)
	if len(replies) == 0 {
		return x.sendError(err)
	}
	return err
}

// sendError returns the error of a change that has reached no node. A node changes its own settings before it
// sends them, so the error must not only say that nothing was done.
func (x *settingsSender) sendError(cause *resp.Error) *resp.Error {
	if !x.service.HasNode() {
		return cause
	}
	return resp.Errf("some nodes may have executed the command, but a request to the others has failed (%s)",
		cause.Text)
}

// errorOfReply returns the error in a reply, such as "-ERR text\r\n".
func errorOfReply(reply []byte) *resp.Error {
	code, text, _ := strings.Cut(strings.TrimSpace(string(reply[1:])), " ")
	return resp.NewError(code, text)
}

// Get returns the reply of one node to a CONFIG GET.
func (x *settingsSender) Get(ctx context.Context, args [][]byte) (pairs []config.Pair, _ *resp.Error) {
	replies, err := x.service.askAll(ctx, 2, args, nodesOnly|bestEffort)
	if err != nil {
		return nil, err
	}
	elements, ok := request.Elements(replies[0], -1)
	if !ok {
		return nil, errorOfReply(replies[0])
	}
	for i := 0; i+1 < len(elements); i += 2 {
		pairs = append(pairs, config.Pair{
			Name: string(proxy.BulkText(elements[i])), Value: string(proxy.BulkText(elements[i+1])),
		})
	}
	return pairs, nil
}
