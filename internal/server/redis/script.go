package redis

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

func handleScriptLoad(s *frontEnd, cmd call) {
	source := string(cmd.args[2])
	s.async(cmd.spec, func(_ context.Context, w *resp.Writer) { s.service.loadScript(w, source) }, nil)
}

func handleScriptShow(s *frontEnd, cmd call) {
	if loaded := s.shared.Scripts.Find(cmd.args[2]); loaded != nil {
		s.out.BulkString(loaded.Source())
	} else {
		s.out.Error(request.ErrNoScript)
	}
}

// loadScript executes SCRIPT LOAD.
func (s *Service) loadScript(w *resp.Writer, source string) {
	if loaded, err := s.Scripts.Load(source); err != nil {
		request.WriteError(w, request.ScriptError(err))
	} else {
		w.BulkString(loaded.Digest())
	}
}

func flushScripts(s *Service, w *resp.Writer, _ *command.Spec, args [][]byte) {
	if request.CheckFlush(args[1:]) != nil {
		w.Errf("SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	s.Scripts.Flush()
	w.OK()
}

// killScript executes SCRIPT KILL and FUNCTION KILL.
func killScript(s *Service, w *resp.Writer, spec *command.Spec, _ [][]byte) {
	if s.Engine == nil {
		return // the nodes answer for a router
	}
	if err := s.Engine.KillScript(spec.Parent.Name == "function"); err != nil {
		request.WriteError(w, err)
		return
	}
	w.OK()
}

func answerScriptExists(s *Service, w *resp.Writer, q question) {
	digests := q.Args[2:]
	w.Array(len(digests))
	for _, digest := range digests {
		w.Int(int64(boolToInt(s.Scripts.Find(digest) != nil)))
	}
}
