package redis

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// This file sends CONFIG SET and CONFIG GET to the nodes of a cluster.
//
// Each node has its own settings. Because the client port and the router present the cluster as one
// server, they send CONFIG SET to all nodes and reply with OK only if every node does. As in Redis,
// the change is lost when a node restarts.
//
// The exception is notify-keyspace-events. Applications typically set it once at startup, and would
// silently lose events after a single node restarted. It is therefore also stored in the cluster,
// so that it reaches nodes that are down, restart or join later. The cluster stores the number of
// databases too, because it must be the same everywhere.

// A settingsSender sends one process's setting changes to the nodes, one change at a time so that
// they arrive in order.
type settingsSender struct {
	service *Service
	sending longlock.Mutex // held while a change is being sent
}

// Send applies the changes on all nodes. It skips Redis's tuning parameters, which are accepted for
// compatibility but have no effect.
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
			// Use the short form, because the cluster limits the length of stored values.
			p = config.Pair{Name: eventsSetting, Value: config.ShortKeyspaceEvents(p.Value)}
			pairs[i] = p
		}
		args = append(args, []byte(p.Name), []byte(p.Value))
	}
	if len(pairs) == 1 && isRequirePass(pairs[0]) {
		// The password is already stored with the users, so a best effort is enough. The nodes need
		// the setting itself only for CONFIG REWRITE and ACL LOAD.
		return x.execute(ctx, args, bestEffort)
	}
	if count := requestedDatabases(pairs); count > database.Low {
		if err := x.service.process.Cluster.StoreSetting(ctx, databasesSetting, strconv.Itoa(count)); err != nil {
			return x.sendError(proxy.RESPError(err))
		}
		// Let the client use the new databases immediately. A failure here only delays that.
		defer func() { _ = x.service.awaitDatabase(ctx, count-1) }()
	}
	eventsIndex := slices.IndexFunc(pairs, isEventsSetting)
	if eventsIndex < 0 {
		return x.setUntilEqual(ctx, args, pairs)
	}
	// Send the other settings first. If the nodes reject one of them, nothing must be stored in the
	// cluster.
	if len(pairs) > 1 {
		if err := x.setUntilEqual(ctx, args, pairs); err != nil {
			return err
		}
	}
	if err := x.service.process.Cluster.StoreSetting(ctx, "keyspace-events", pairs[eventsIndex].Value); err != nil {
		return x.sendError(proxy.RESPError(err))
	}
	return x.execute(ctx, resp.Args("config", "set", eventsSetting, pairs[eventsIndex].Value), bestEffort)
}

// maxRounds is the maximum number of times that setUntilEqual sends a change.
const maxRounds = 8

// maxRoundPause is the longest random pause between two rounds. Without the pause, two processes
// could collide in every round.
const maxRoundPause = 10 * time.Millisecond

var errContended = resp.Errf(
	"the nodes have different values because other clients are changing the same setting; retry the command")

// setUntilEqual sends the CONFIG SET in args to all nodes, and retries until they all have the same
// values. Concurrent changes from two processes can reach the nodes in different orders and leave
// them inconsistent. Each process therefore reads the values back after writing them, so that the
// last one to finish notices any difference.
func (x *settingsSender) setUntilEqual(ctx context.Context, args [][]byte, pairs []config.Pair) *resp.Error {
	get := resp.Args("config", "get")
	for _, p := range pairs {
		// Skip eventsSetting, whose changes the cluster already orders, and derived parameters,
		// which depend on each node's other settings. The same goes for the number of databases.
		isOrdered := isEventsSetting(p) || isRequirePass(p) || strings.EqualFold(p.Name, databasesSetting)
		if config.Lookup(p.Name) != nil && !isOrdered {
			get = append(get, []byte(p.Name))
		}
	}
	for range maxRounds {
		// If get is still just "CONFIG GET", there are no values to read back.
		if err := x.execute(ctx, args, evenIfDown); err != nil || len(get) == 2 {
			return err
		}
		values, err := x.service.sendToAll(ctx, 2, get, nodesOnly|evenIfDown)
		switch {
		case err != nil && err.Code == "NOPERM":
			return nil // the router's user may set values but not read them
		case err != nil:
			return err
		// All nodes returned the same values.
		case len(slices.CompactFunc(values, bytes.Equal)) == 1:
			return nil
		}
		timeutil.Sleep(ctx, rand.N(maxRoundPause))
	}
	return errContended
}

// execute sends a CONFIG SET to the nodes. The flags in to determine which nodes must confirm it.
// With evenIfDown, all of them must, including those that are down. With bestEffort, nodes that do
// not reply are ignored.
func (x *settingsSender) execute(ctx context.Context, args [][]byte, to reach) *resp.Error {
	// The 2 requests replies in RESP2, and nodesOnly excludes routers.
	replies, err := x.service.sendToAll(ctx, 2, args, to|nodesOnly)
	if len(replies) == 0 {
		return x.sendError(err)
	}
	return err
}

// sendError returns the error for a change that no node has confirmed. A node applies a change to
// itself before it sends it to the others, so on a node the error must not suggest that nothing
// happened.
func (x *settingsSender) sendError(cause *resp.Error) *resp.Error {
	if !x.service.process.HasNode() {
		return cause
	}
	return resp.Errf("some nodes may have executed the command, but the request to the others failed (%s)",
		cause.Text)
}

// errorOfReply parses an encoded error reply, such as "-ERR text\r\n".
func errorOfReply(reply []byte) *resp.Error {
	code, text, _ := strings.Cut(strings.TrimSpace(string(reply[1:])), " ")
	return resp.NewError(code, text)
}

// Get sends a CONFIG GET to the nodes and returns the settings from one of the replies.
func (x *settingsSender) Get(ctx context.Context, args [][]byte) (pairs []config.Pair, _ *resp.Error) {
	replies, err := x.service.sendToAll(ctx, 2, args, nodesOnly|bestEffort)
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
