package redis

import (
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements WATCH, and ensures that a connection with watched keys is never redirected.
//
// After MOVED, TRYAGAIN or CLUSTERDOWN, cluster clients retry the rest of the transaction on the
// new leader. That node never saw the WATCH, so it could overwrite another client's update. To
// prevent this, the Redis Cluster port forwards the transaction instead of redirecting it, along
// with any commands on the partitions of the watched keys (see session.Session.Admit). If
// forwarding fails, EXEC replies with nil, as if a watched key had changed, and the client starts
// over with WATCH.

// errWatchLost replaces a redirection for a command between WATCH and MULTI. It uses an error code
// that no client retries automatically.
var errWatchLost = resp.Err(
	"the leader of the watched keys has changed, and nothing was executed: start again with WATCH")

// redirects reports whether an error code causes cluster clients to retry the request
// automatically.
func redirects(code string) bool {
	return code == "MOVED" || code == "TRYAGAIN" || code == "CLUSTERDOWN"
}

// handleWatch executes WATCH. It sends the internal command VEGA VERSION to the keys' leader to
// obtain their current versions, which EXEC later verifies. Subsequent commands wait until the
// versions have arrived.
func handleWatch(s *frontEnd, cmd call) {
	if err := s.checkWatch(cmd.args[1:]); err != nil {
		request.WriteError(s.out, err)
		return
	}
	keys := request.CloneArgs(cmd.args[1:])
	r := s.newRequest(request.Single)
	r.User = nil // a user who may run WATCH need not be allowed to run VEGA VERSION
	r.AtLeader = true
	r.Commands = []request.Command{{
		Spec: s.shared.Commands.Find("vega|version"),
		Args: append(resp.Args("vega", "version"), keys...),
	}}
	if err := s.conn.Admit(r, false); err != nil {
		if s.nearWatchedKeys(cmd.spec, cmd.args) && s.losesWatch(request.RESPError(err).Code) {
			err = errWatchLost
		}
		request.WriteError(s.out, err)
		return
	}
	slots := s.conn.Backend.Slots()
	tracked := s.tracked
	s.tracked = nil // WATCH does not count as reading the keys
	s.submit(cmd.spec, cmd.args, func(start int) { finishWatch(s, keys, slots, start) })
	s.tracked = tracked
	if s.conn.Queue.Tail != nil && !s.conn.Postponed() {
		s.stopUntil(s.conn.Queue.Tail, nil)
	}
}

// checkWatch returns an error if the connection may not watch keys in addition to its current ones.
func (s *frontEnd) checkWatch(keys [][]byte) error {
	t := &s.transaction
	if t.open {
		return errWatchInMulti
	}
	if t.bytes+memoryOf(t.unwatched(keys)) > int(s.settings().MaxQueryBytes) {
		return errTransactionTooLarge
	}
	return nil
}

// unwatched returns the keys that the connection is not watching yet, each of them once.
func (t *transaction) unwatched(keys [][]byte) (added [][]byte) {
	seen := map[string]bool{}
	for _, key := range keys {
		if !t.isWatched[string(key)] && !seen[string(key)] {
			seen[string(key)] = true
			added = append(added, key)
		}
	}
	return added
}

// finishWatch records the versions in the backend's reply, which begins at offset start in the
// output, and replaces that reply with "OK". slots is the slot table at the time of the WATCH. As in
// Redis, a key that is already watched keeps the version from its first WATCH.
func finishWatch(s *frontEnd, keys [][]byte, slots *ring.Table, start int) {
	t := &s.transaction
	versions, ok := request.Elements(s.out.Buf[start:], len(keys))
	if !ok {
		return // leave the backend's error as the reply
	}
	if len(t.watched) == 0 {
		t.watchSlots = slots
		t.isWatched = map[string]bool{}
	}
	for i, key := range keys {
		if t.isWatched[string(key)] {
			continue
		}
		t.isWatched[string(key)] = true
		t.bytes += len(key) + argOverhead
		text, _, _ := resp.CutReply(versions[i])
		version, _ := strconv.ParseUint(string(text.Bulk), 10, 64)
		t.watched = append(t.watched, request.Check{Key: slices.Clone(key), Version: version})
		if partition := t.watchSlots.Of(key); !slices.Contains(t.watchedPartitions, partition) {
			t.watchedPartitions = append(t.watchedPartitions, partition)
		}
	}
	s.out.Truncate(start)
	s.out.OK()
}

// handleUnwatch executes UNWATCH. Inside a transaction it has no effect, because EXEC has already
// cleared the watched keys.
func handleUnwatch(s *frontEnd, _ call) {
	if !s.withinExec {
		s.transaction.reset()
	}
	s.out.OK()
}

// watchedKeysMoved reports whether a partition split has moved a watched key to another partition.
func watchedKeysMoved(s *frontEnd) bool {
	t := &s.transaction
	if len(t.watched) == 0 {
		return false
	}
	slots := s.conn.Backend.Slots()
	moved := func(c request.Check) bool { return slots.Of(c.Key) != t.watchSlots.Of(c.Key) }
	return slots != t.watchSlots && slices.ContainsFunc(t.watched, moved)
}

// nearWatchedKeys reports whether a Redis Cluster client's command targets the same partition as
// one of its watched keys.
func (s *frontEnd) nearWatchedKeys(spec *command.Spec, args [][]byte) bool {
	t := &s.transaction
	if len(t.watched) == 0 || t.open || !s.conn.RedisCluster {
		return false
	}
	keys := spec.KeysOf(args)
	return keys.Len() > 0 && slices.Contains(t.watchedPartitions, t.watchSlots.Of(keys.At(0)))
}

// losesWatch reports whether code is the first redirection since the keys were watched, and if so
// marks the watch as lost. Later redirections are passed through to the client, because some
// clients never send UNWATCH.
func (s *frontEnd) losesWatch(code string) bool {
	t := &s.transaction
	if t.watchLost || len(t.watched) == 0 || !redirects(code) {
		return false
	}
	t.watchLost = true
	return true
}

// replaceRedirection replaces the reply at offset start in the output with errWatchLost if
// losesWatch reports true for it.
func (s *frontEnd) replaceRedirection(start int) {
	if s.losesWatch(request.ErrorCode(s.out.Buf[start:])) {
		s.out.Truncate(start)
		s.out.Error(errWatchLost)
	}
}
