package server

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

func scriptHandlers() map[string]handler {
	return map[string]handler{
		"script|debug":  handleScriptDebug,
		"script|exists": func(s *respSession, _ *command.Spec, args [][]byte) { s.srv.scripts.writeKnown(&s.w, args[2:]) },
		"script|load":   handleScriptLoad,
		"script|show":   handleScriptShow,
	}
}

func handleScriptLoad(s *respSession, spec *command.Spec, args [][]byte) {
	source := string(args[2])
	s.async(spec, func(_ context.Context, w *resp.Writer) { s.srv.scripts.writeLoaded(w, source) }, nil)
}

func handleScriptShow(s *respSession, _ *command.Spec, args [][]byte) {
	if loaded := s.srv.scripts.engine.Find(string(args[2])); loaded != nil {
		s.w.BulkString(loaded.Source())
	} else {
		s.w.Error(errNoScript)
	}
}

// writeLoaded executes SCRIPT LOAD.
func (x *scripts) writeLoaded(w *resp.Writer, source string) {
	if loaded, err := x.engine.Load(source); err != nil {
		writeError(w, errEngine(err))
	} else {
		w.BulkString(loaded.Digest())
	}
}

// writeKnown executes SCRIPT EXISTS.
func (x *scripts) writeKnown(w *resp.Writer, digests [][]byte) {
	w.Array(len(digests))
	for _, digest := range digests {
		w.Int(int64(BoolInt(x.engine.Find(string(digest)) != nil)))
	}
}

func flushScripts(s *Server, w *resp.Writer, _ *command.Spec, args [][]byte) {
	if checkFlush(args[1:]) != nil {
		w.Errorf("ERR", "SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	s.scripts.engine.Flush()
	w.OK()
}

// killScript executes SCRIPT KILL and FUNCTION KILL.
func killScript(s *Server, w *resp.Writer, spec *command.Spec, _ [][]byte) {
	if err := s.scripts.kill(spec.Parent.Name == "function"); err != nil {
		writeError(w, err)
		return
	}
	w.OK()
}
