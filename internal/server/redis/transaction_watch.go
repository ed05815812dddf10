package redis

import (
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A connection that watches keys must not be redirected. After MOVED, TRYAGAIN or CLUSTERDOWN, cluster
// clients repeat the rest of the transaction at the new leader. That node knows nothing of the WATCH, so
// another client's update would be lost. So the Redis Cluster port forwards the transaction, and the commands
// on the partitions of the watched keys (session.Session.Admit). If that fails, EXEC answers nil, as if a
// watched key had changed. The client then begins again with WATCH.

// errWatchLost answers a command between WATCH and MULTI. Its code is one that no client retries.
var errWatchLost = resp.Err(
	"the leader of the watched keys has changed, and nothing was executed: begin again with WATCH")

// redirects reports whether an error code makes cluster clients repeat a request by themselves.
func redirects(code string) bool {
	return code == "MOVED" || code == "TRYAGAIN" || code == "CLUSTERDOWN"
}

// handleWatch asks the backend for the versions of keys.
func handleWatch(s *frontEnd, cmd call) {
	t := &s.transaction
	size := memoryOf(cmd.args[1:])
	switch {
	case t.open:
		s.out.Error(errWatchInMulti)
		return
	case len(t.watched)+len(cmd.args) > maxWatchedKeys:
		s.out.Error(errTooManyWatched)
		return
	case t.bytes+size > int(s.settings().MaxQueryBytes):
		s.out.Error(errTransactionTooLarge)
		return
	}
	keys := request.CloneArgs(cmd.args[1:])
	r := s.newRequest(request.Single)
	r.User = nil // the user may run WATCH, but perhaps not the command that it needs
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
	s.tracked = nil // the client has not read the keys
	s.submit(cmd.spec, cmd.args, func(start int) { finishWatch(s, keys, size, slots, start) })
	s.tracked = tracked
	if s.conn.Queue.Tail != nil && !s.conn.Postponed {
		s.stopUntil(s.conn.Queue.Tail, nil)
	}
}

// finishWatch takes the versions from the backend's reply, which begins at start in the output.
func finishWatch(s *frontEnd, keys [][]byte, size int, slots *ring.Table, start int) {
	t := &s.transaction
	versions, ok := request.Elements(s.out.Buf[start:], len(keys))
	if !ok {
		return // the error is the reply
	}
	if len(t.watched) == 0 {
		t.watchedBy = slots
	}
	for i, key := range keys {
		text, _, _ := resp.CutReply(versions[i])
		version, _ := strconv.ParseUint(string(text.Bulk), 10, 64)
		t.watched = append(t.watched, request.Check{Key: key, Version: version})
		if partition := t.watchedBy.Of(key); !slices.Contains(t.watchedIn, partition) {
			t.watchedIn = append(t.watchedIn, partition)
		}
	}
	t.bytes += size
	s.out.Truncate(start)
	s.out.OK()
}

func handleUnwatch(s *frontEnd, _ call) {
	if !s.withinExec {
		s.transaction.reset()
	}
	s.out.OK()
}

// watchedKeysMoved reports whether a split has given a watched key to another partition.
func watchedKeysMoved(s *frontEnd) bool {
	t := &s.transaction
	if len(t.watched) == 0 {
		return false
	}
	slots := s.conn.Backend.Slots()
	moved := func(c request.Check) bool { return slots.Of(c.Key) != t.watchedBy.Of(c.Key) }
	return slots != t.watchedBy && slices.ContainsFunc(t.watched, moved)
}

// nearWatchedKeys reports whether a command of a cluster client is for a partition of its watched keys.
func (s *frontEnd) nearWatchedKeys(spec *command.Spec, args [][]byte) bool {
	t := &s.transaction
	if len(t.watched) == 0 || t.open || !s.conn.RedisCluster {
		return false
	}
	keys := spec.KeysOf(args)
	return keys.Len() > 0 && slices.Contains(t.watchedIn, t.watchedBy.Of(keys.At(0)))
}

// losesWatch reports whether an error code is the first redirection away from the watched keys. Later ones
// pass, because some clients never send UNWATCH.
func (s *frontEnd) losesWatch(code string) bool {
	t := &s.transaction
	if t.lost || len(t.watched) == 0 || !redirects(code) {
		return false
	}
	t.lost = true
	return true
}

// replaceRedirection replaces a reply for which losesWatch is true. It begins at start in the output.
func (s *frontEnd) replaceRedirection(start int) {
	if s.losesWatch(request.ErrorCode(s.out.Buf[start:])) {
		s.out.Truncate(start)
		s.out.Error(errWatchLost)
	}
}
