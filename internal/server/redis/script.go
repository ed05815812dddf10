package redis

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// This file implements the SCRIPT subcommands that load, find, flush and kill scripts.
//
// A cluster stores scripts in two ways. SCRIPT LOAD stores a script in the meta group, so that it
// is available on every node and survives restarts. A script sent with EVAL is only cached by the
// processes that have seen it, because applications may send a different script with every call. A
// node that is missing a script requests it from the others (see FindScript).

// loadScript executes SCRIPT LOAD in this process.
func loadScript(s *Service, w *resp.Writer, args [][]byte) {
	if loaded, err := s.process.Scripts.Load(string(args[2])); err != nil {
		request.WriteError(w, request.ScriptError(err))
	} else {
		w.BulkString(loaded.Digest())
	}
}

// storeTimeout is how long SCRIPT LOAD waits for the cluster before it leaves the script pending.
// It is shorter than the default timeouts of the common client libraries.
const storeTimeout = 2 * time.Second

// loadEverywhere executes SCRIPT LOAD for the cluster. During an outage, it keeps the script and
// stores it later (see script_pending.go).
func (s *Service) loadEverywhere(ctx context.Context, w *resp.Writer, user *auth.User, args [][]byte) {
	attempt := resp.Writer{Proto: w.Proto}
	// A guest must not change the cluster, because a password may have been set in the meantime.
	if user.Guest || s.inOutage() {
		request.WriteError(&attempt, errIsolated)
	} else {
		s.storeScript(ctx, &attempt, args)
	}
	if !isLoading(attempt.Buf) && !wire.ReportsOutage(string(attempt.Buf)) {
		w.Raw(attempt.Buf)
		return
	}
	switch loaded, err := s.process.Scripts.Load(string(args[2])); {
	case err != nil:
		request.WriteError(w, request.ScriptError(err))
	case s.addPending(user, loaded.Digest(), args[2]):
		w.BulkString(loaded.Digest())
	default:
		w.Raw(attempt.Buf)
	}
}

// storeScript executes SCRIPT LOAD for a working cluster. If the cluster does not store the script,
// for example because of its size, it is sent to every process's cache instead. A node that misses
// that broadcast fetches the script when it needs it.
func (s *Service) storeScript(ctx context.Context, w *resp.Writer, args [][]byte) {
	storeCtx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	// A router caches the script too, because a node without a majority confirms a script that it
	// only keeps in memory.
	loaded, err := s.process.Scripts.Load(string(args[2]))
	if err != nil {
		request.WriteError(w, request.ScriptError(err))
		return
	}
	if !s.process.HasNode() {
		s.delegate(storeCtx, w, args)
		return
	}
	stored, err := s.process.Local.Scripts.Store(storeCtx, loaded.Digest(), bytes.Clone(args[2]))
	if err != nil {
		proxy.WriteError(w, err)
		return
	}
	if !stored {
		// Here and below, the argument 2 asks for replies in RESP2.
		_, _ = s.sendToAll(ctx, 2, args, bestEffort)
	}
	w.BulkString(loaded.Digest())
}

var errFlushOption = resp.Err("SCRIPT FLUSH only support SYNC|ASYNC option")

// flushScripts executes SCRIPT FLUSH on this process's cache.
func flushScripts(s *Service, w *resp.Writer, args [][]byte) {
	if request.CheckFlush(args[1:]) != nil {
		w.Error(errFlushOption)
		return
	}
	s.process.Scripts.Flush()
	s.pending.remove(func(*pendingScript) bool { return true })
	s.lookups.flushes.Add(1)
	w.OK()
}

// flushEverywhere executes SCRIPT FLUSH for the cluster. A process that is down empties its cache
// when it comes back (see script.Options.Flushes).
func flushEverywhere(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	if request.CheckFlush(args[1:]) != nil {
		w.Error(errFlushOption)
		return
	}
	if err := s.process.Local.Scripts.Flush(ctx); err != nil {
		proxy.WriteError(w, err)
		return
	}
	_, err := s.sendToAll(ctx, 2, args, 0)
	writeOKOr(w, err)
}

// findScriptsHere executes SCRIPT EXISTS or SCRIPT SHOW in this process.
func findScriptsHere(s *Service, w *resp.Writer, args [][]byte) {
	s.writeScripts(s.process.Ctx, w, args, s.localScript)
}

// findScriptsEverywhere executes SCRIPT EXISTS or SCRIPT SHOW for the cluster. A script exists if
// any process has it.
func findScriptsEverywhere(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	if !resp.EqualFold(args[1], "exists") {
		s.writeScripts(ctx, w, args, func(digest []byte) ([]byte, bool) { return s.searchScript(ctx, digest) })
		return
	}
	var replies [][]byte
	digests := args[2:]
	if slices.ContainsFunc(digests, func(digest []byte) bool { return s.process.Scripts.Find(digest) == nil }) {
		replies, _ = s.sendToAll(ctx, 2, args, bestEffort)
	}
	elsewhere := map[string]bool{}
	for _, reply := range replies {
		results, _ := request.Elements(reply, len(digests))
		for i, result := range results {
			if string(result) == ":1\r\n" {
				elsewhere[string(digests[i])] = true
			}
		}
	}
	s.writeScripts(ctx, w, args, func(digest []byte) ([]byte, bool) {
		_, found := s.localScript(digest)
		return nil, found || elsewhere[string(digest)]
	})
}

// writeScripts writes the reply to SCRIPT EXISTS or SCRIPT SHOW, using find to look up each script.
// A node first catches up with the meta group, so that it never reports a flushed script to a
// client or passes one to another node.
func (s *Service) writeScripts(
	ctx context.Context, w *resp.Writer, args [][]byte, find func(digest []byte) (source []byte, found bool),
) {
	if s.process.HasNode() {
		if err := s.process.Local.Scripts.Sync(ctx); err != nil {
			proxy.WriteError(w, err)
			return
		}
	}
	if resp.EqualFold(args[1], "exists") {
		w.Array(len(args[2:]))
		for _, digest := range args[2:] {
			_, found := find(digest)
			w.Count(boolToInt(found))
		}
	} else if source, found := find(args[2]); found {
		w.Bulk(source)
	} else {
		w.Error(request.ErrNoScript)
	}
}

// localScript looks up a script in this process's cache, its pending scripts, and its replica of
// the stored scripts.
func (s *Service) localScript(digest []byte) (source []byte, found bool) {
	if cached := s.process.Scripts.Find(digest); cached != nil {
		return []byte(cached.Source()), true
	}
	name := strings.ToLower(string(digest))
	if source, found = s.pending.find(name, s.process.ScriptFlushes()); found || !s.process.HasNode() {
		return source, found
	}
	return s.process.Local.Scripts.Source(name)
}

// findTimeout limits the time spent searching other nodes for a script. It is short because other
// clients may be waiting for the keys of the EVALSHA that triggered the search.
const findTimeout = time.Second

// FindScript implements request.Host.FindScript.
//
// The node may have missed a SCRIPT LOAD, for example during a brief network partition. Replying
// with NOSCRIPT would then be wrong, so it first catches up with the meta group. If that fails, it
// returns the error, unless it has been out of contact with the meta group for a while. In that
// case it continues, because clients need the NOSCRIPT reply in order to fall back to EVAL.
//
// A failed search is valid for every request that arrived before the search began, so all the
// commands in a pipeline share one search.
func (s *Service) FindScript(ctx context.Context, digest []byte, arrived int64) (source []byte, found bool, err error) {
	key := script.Digest(string(digest)) // hashed, because the argument may be arbitrarily long
	if source, found = s.localScript(digest); found || !s.process.HasProxy() || s.lookups.timeOf(key) > arrived {
		return source, found, nil
	}
	began := s.process.NowMs()
	syncCtx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	err = s.process.Local.Scripts.Sync(syncCtx)
	if err != nil {
		// Return the error only if this node has heard from the meta group's leader recently and is
		// otherwise usable.
		if cluster := s.process.Local.Stats().Cluster; cluster.HearsMetaLeader && cluster.Detached == "" {
			return nil, false, err
		}
	}
	source, found = s.searchScript(ctx, digest)
	if !found {
		s.lookups.add(key, began)
	}
	return source, found, nil
}

// searchScript looks up a script in this process, and then in all other processes.
func (s *Service) searchScript(ctx context.Context, digest []byte) (source []byte, found bool) {
	source, found = s.localScript(digest)
	if found || !s.process.HasProxy() {
		return source, found
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	flushes := s.process.ScriptFlushes()
	replies, _ := s.sendToAll(ctx, 2, resp.Args("script", "show", string(digest)), bestEffort)
	// A process that has the script replies with a bulk string, which begins with '$'. If a SCRIPT
	// FLUSH ran during the search, that reply may be out of date and is ignored.
	i := slices.IndexFunc(replies, func(reply []byte) bool { return reply[0] == '$' })
	if i < 0 || s.process.ScriptFlushes() != flushes {
		return s.localScript(digest) // it may have been loaded again in the meantime
	}
	return proxy.BulkText(replies[i]), true
}

// killScript returns a function that executes SCRIPT KILL, or FUNCTION KILL if function is set, in
// this process.
func killScript(function bool) func(*Service, *resp.Writer, [][]byte) {
	return func(s *Service, w *resp.Writer, _ [][]byte) {
		if s.process.Engine == nil {
			return // unreachable, since nodes do not send this command to routers
		}
		if err := s.process.Engine.KillScript(function); err != nil {
			request.WriteError(w, err)
			return
		}
		w.OK()
	}
}
