package redis

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// A cluster keeps scripts in two ways. SCRIPT LOAD stores a script in the meta group, so every node has it, also
// after a restart. A script of EVAL is only in the caches of the processes that have seen it, because
// applications can send a new one with each call. A node that lacks a script asks the others (FindScript).

// loadScript executes SCRIPT LOAD for this process.
func loadScript(s *Service, w *resp.Writer, args [][]byte) {
	if loaded, err := s.Scripts.Load(string(args[2])); err != nil {
		request.WriteError(w, request.ScriptError(err))
	} else {
		w.BulkString(loaded.Digest())
	}
}

// loadEverywhere executes SCRIPT LOAD. A script that the cluster cannot store goes into all caches instead.
// A node that misses it there asks for it later.
func loadEverywhere(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	loaded, err := s.Scripts.Load(string(args[2]))
	if err != nil {
		request.WriteError(w, request.ScriptError(err))
		return
	}
	stored, err := s.Local.Scripts.Store(ctx, loaded.Digest(), bytes.Clone(args[2]))
	if err != nil {
		proxy.WriteError(w, err)
		return
	}
	if !stored {
		_, _ = s.askAll(ctx, 2, args, bestEffort)
	}
	w.BulkString(loaded.Digest())
}

var errFlushOption = resp.Err("SCRIPT FLUSH only support SYNC|ASYNC option")

// flushScripts executes SCRIPT FLUSH for the cache of this process.
func flushScripts(s *Service, w *resp.Writer, args [][]byte) {
	if request.CheckFlush(args[1:]) != nil {
		w.Error(errFlushOption)
		return
	}
	s.Scripts.Flush()
	s.lookups.flushes.Add(1)
	w.OK()
}

// flushEverywhere executes SCRIPT FLUSH. A process that is down empties its cache
// when it returns: see script.Options.Flushes.
func flushEverywhere(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	if request.CheckFlush(args[1:]) != nil {
		w.Error(errFlushOption)
		return
	}
	if err := s.Local.Scripts.Flush(ctx); err != nil {
		proxy.WriteError(w, err)
		return
	}
	_, err := s.askAll(ctx, 2, args, 0)
	writeOKOr(w, err)
}

// findScriptsHere executes SCRIPT EXISTS and SCRIPT SHOW for this process.
func findScriptsHere(s *Service, w *resp.Writer, args [][]byte) {
	s.writeScripts(s.Ctx, w, args, s.ownScript)
}

func findScriptsEverywhere(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	if !resp.EqualFold(args[1], "exists") {
		s.writeScripts(ctx, w, args, func(digest []byte) ([]byte, bool) { return s.searchScript(ctx, digest) })
		return
	}
	var replies [][]byte
	digests := args[2:]
	if slices.ContainsFunc(digests, func(digest []byte) bool { return s.Scripts.Find(digest) == nil }) {
		replies, _ = s.askAll(ctx, 2, args, bestEffort)
	}
	elsewhere := map[string]bool{}
	for _, reply := range replies {
		answers, _ := request.Elements(reply, len(digests))
		for i, answer := range answers {
			if string(answer) == ":1\r\n" {
				elsewhere[string(digests[i])] = true
			}
		}
	}
	s.writeScripts(ctx, w, args, func(digest []byte) ([]byte, bool) {
		_, found := s.ownScript(digest)
		return nil, found || elsewhere[string(digest)]
	})
}

// writeScripts answers SCRIPT EXISTS or SCRIPT SHOW. A node first catches up, so that it neither shows a
// script that was flushed, nor gives it to another node.
func (s *Service) writeScripts(
	ctx context.Context, w *resp.Writer, args [][]byte, find func(digest []byte) (source []byte, found bool),
) {
	if s.HasNode() {
		if err := s.Local.Scripts.Sync(ctx); err != nil {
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

// ownScript returns a script of this process's cache, or of its replica of the stored scripts.
func (s *Service) ownScript(digest []byte) (source []byte, found bool) {
	if cached := s.Scripts.Find(digest); cached != nil {
		return []byte(cached.Source()), true
	}
	if !s.HasNode() {
		return nil, false
	}
	return s.Local.Scripts.Source(strings.ToLower(string(digest)))
}

// findTimeout limits the search for a script at other nodes. Other clients may wait for the keys of its EVALSHA.
const findTimeout = time.Second

// FindScript is request.Host.FindScript.
//
// The node may have missed a SCRIPT LOAD, for example during a short network cut. NOSCRIPT would be wrong
// then, so it first catches up. Only a node that has lost the meta group for a while goes on without
// that, because clients need NOSCRIPT to fall back on EVAL.
//
// An unsuccessful search is valid for all requests that had arrived before it began, so a pipeline shares it.
func (s *Service) FindScript(ctx context.Context, digest []byte, arrived int64) (source []byte, found bool, err error) {
	key := script.Digest(string(digest)) // the argument may have any length
	if source, found = s.ownScript(digest); found || !s.HasProxy() || s.lookups.timeOf(key) > arrived {
		return source, found, nil
	}
	began := s.NowMs()
	syncing, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	err = s.Local.Scripts.Sync(syncing)
	if err != nil {
		if cluster := s.Local.Stats().Cluster; cluster.HearsMetaLeader && cluster.Detached == "" {
			return nil, false, err
		}
	}
	source, found = s.searchScript(ctx, digest)
	if !found {
		s.lookups.add(key, began)
	}
	return source, found, nil
}

// searchScript returns a script of this process, or else of another one.
func (s *Service) searchScript(ctx context.Context, digest []byte) (source []byte, found bool) {
	source, found = s.ownScript(digest)
	if found || !s.HasProxy() {
		return source, found
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	flushes := s.ScriptFlushes()
	replies, _ := s.askAll(ctx, 2, resp.Args("script", "show", string(digest)), bestEffort)
	at := slices.IndexFunc(replies, func(reply []byte) bool { return reply[0] == '$' })
	if at < 0 || s.ScriptFlushes() != flushes {
		return s.ownScript(digest) // it may have been loaded again
	}
	return proxy.BulkText(replies[at]), true
}

// killScript returns SCRIPT KILL or FUNCTION KILL for this process.
func killScript(function bool) func(*Service, *resp.Writer, [][]byte) {
	return func(s *Service, w *resp.Writer, _ [][]byte) {
		if s.Engine == nil {
			return // nodes do not send it to routers
		}
		if err := s.Engine.KillScript(function); err != nil {
			request.WriteError(w, err)
			return
		}
		w.OK()
	}
}
