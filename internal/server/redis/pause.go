package redis

import (
	"bytes"
	"context"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// scriptCheck says whether all scripts of a request have the flag no-writes, and so pass CLIENT PAUSE WRITE.
type scriptCheck uint8

const (
	scriptsUnchecked scriptCheck = iota
	scriptsMayWrite
	scriptsOnlyRead
)

// waitIfPaused postpones an admitted command if CLIENT PAUSE stops it. It returns false if the command may run now.
func (s *frontEnd) waitIfPaused(spec *command.Spec, args [][]byte) bool {
	active, all := s.shared.Pause.State()
	if !active || spec.Has(command.NeverPaused) || s.conn.Discovery {
		return false
	}
	r := request.Request{Commands: []request.Command{{Spec: spec, Args: args}}}
	if spec.Tag == command.TagExec {
		r.Commands = s.transaction.queue
	} else if spec.Has(command.Envelope) {
		r.Commands = s.conn.Request.Commands // admit has unwrapped them
	}
	onlyReads := s.pausedScripts == scriptsOnlyRead || !r.MayWrite()
	if onlyReads && !all {
		return false
	}
	isChecking := !all && s.pausedScripts == scriptsUnchecked && s.checkScripts(r.Commands)
	if !isChecking {
		if err := s.conn.WaitForUnpause(); err != nil {
			s.replyError(spec, err)
			return true
		}
	}
	s.postpone(args)
	return true
}

// checkScripts starts to look up the flags of scripts, which may need other nodes, and then sets pausedScripts. It
// returns false if another one of the commands may write anyway.
func (s *frontEnd) checkScripts(commands []request.Command) (started bool) {
	s.pausedScripts = scriptsMayWrite
	var scripts []request.Command
	for _, c := range commands {
		if !c.Spec.MayWrite() {
			continue
		}
		if !c.Spec.IsScript() {
			return false
		}
		scripts = append(scripts, request.Command{Spec: c.Spec, Args: request.CloneArgs(c.Args[:2])})
	}
	result := scriptsMayWrite
	w := s.conn.InBackground(func(ctx context.Context, _ *resp.Writer) error { // it has no reply
		ctx, cancel := context.WithTimeout(ctx, broadcastTimeout)
		defer cancel()
		for _, c := range scripts {
			if !s.service.declaresNoWrites(ctx, c) {
				return nil
			}
		}
		result = scriptsOnlyRead
		return nil
	})
	w.Then = func() { s.pausedScripts = result }
	s.conn.Queue.Push(w)
	return true
}

// declaresNoWrites reports whether the script or function of a command is found, and has the flag no-writes.
func (s *Service) declaresNoWrites(ctx context.Context, c request.Command) bool {
	switch {
	case c.Spec.Has(command.ScriptBySource):
		return script.FlagsOf(c.Args[1]).NoWrites
	case c.Spec.Has(command.ScriptByDigest):
		source, _ := s.searchScript(ctx, c.Args[1])
		return script.FlagsOf(source).NoWrites
	case s.HasNode():
		function, err := s.Engine.FindFunction(ctx, c.Args[1])
		return err == nil && function.Flags().NoWrites
	}
	var reply wire.Response // a router has no libraries
	err := s.Cluster.Forward(ctx, proxy.AnyPartition, commandRequest(2, resp.Args("function", "list")), &reply)
	return err == nil && listsNoWrites(reply.Body, c.Args[1])
}

// listsNoWrites reports whether a function has the flag no-writes in a RESP2 reply to FUNCTION LIST.
func listsNoWrites(reply, name []byte) bool {
	libraries, _ := request.Elements(reply, -1)
	for _, library := range libraries {
		functions, _ := request.Elements(fieldOf(library, "functions"), -1)
		for _, function := range functions {
			if bytes.EqualFold(proxy.BulkText(fieldOf(function, "name")), name) {
				return bytes.Contains(fieldOf(function, "flags"), []byte("no-writes"))
			}
		}
	}
	return false
}

// fieldOf returns the encoded value of a field in an array of names and values, or nil.
func fieldOf(array []byte, name string) []byte {
	pairs, _ := request.Elements(array, -1)
	for i := 0; i+1 < len(pairs); i += 2 {
		if string(proxy.BulkText(pairs[i])) == name {
			return pairs[i+1]
		}
	}
	return nil
}
