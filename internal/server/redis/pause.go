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

// This file enforces CLIENT PAUSE by postponing commands until the pause ends.
//
// CLIENT PAUSE WRITE lets reads through, including scripts that have the no-writes flag. Looking up
// a script's flags may require asking another node, so a script is handled in two passes. On the
// first, it is postponed while checkScripts looks up the flags in the background. When the session
// retries it, it either runs or waits for the pause to end, depending on the result.

// A scriptCheck records whether all scripts in a request have the no-writes flag, which exempts
// them from CLIENT PAUSE WRITE.
type scriptCheck uint8

const (
	scriptsUnchecked scriptCheck = iota
	scriptsMayWrite
	scriptsOnlyRead
)

// waitIfPaused postpones an admitted command if CLIENT PAUSE applies to it, or replies with an
// error if the server is also shutting down. It returns false if the command may run now.
func (s *frontEnd) waitIfPaused(spec *command.Spec, args [][]byte) bool {
	active, all := s.shared.Connections.Pause.State()
	// Discovery connections are on the Sentinel port, which serves no data.
	if !active || spec.Has(command.NeverPaused) || s.conn.Discovery {
		return false
	}
	r := request.Request{Commands: []request.Command{{Spec: spec, Args: args}}}
	if spec.Tag == command.TagExec {
		r.Commands = s.transaction.queue
	} else if spec.Has(command.Envelope) {
		r.Commands = s.conn.Request.Commands // already unwrapped by admit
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

// checkScripts starts a background lookup of the scripts' flags, which may involve other nodes, and
// stores the result in s.pausedScripts. It returns false without starting a lookup if one of the
// commands may write and is not a script.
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
		// The lookup needs only Args[1], which is the script's source, its digest or a function
		// name.
		scripts = append(scripts, request.Command{Spec: c.Spec, Args: request.CloneArgs(c.Args[:2])})
	}
	result := scriptsMayWrite
	w := s.conn.InBackground(func(ctx context.Context, _ *resp.Writer) error { // the reply stays empty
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

// declaresNoWrites reports whether the script or function that c calls exists and has the no-writes
// flag.
func (s *Service) declaresNoWrites(ctx context.Context, c request.Command) bool {
	switch {
	case c.Spec.Has(command.ScriptBySource):
		return script.FlagsOf(c.Args[1]).NoWrites
	case c.Spec.Has(command.ScriptByDigest):
		source, _ := s.searchScript(ctx, c.Args[1])
		return script.FlagsOf(source).NoWrites
	case s.process.HasNode():
		function, err := s.process.Engine.FindFunction(ctx, c.Args[1])
		return err == nil && function.Flags().NoWrites
	}
	var reply wire.Response // a router has no libraries, so query a node
	err := s.process.Cluster.Forward(ctx, proxy.AnyPartition, commandRequest(2, resp.Args("function", "list")), &reply)
	return err == nil && hasNoWritesFlag(reply.Body, c.Args[1])
}

// hasNoWritesFlag reports whether the named function has the no-writes flag, according to a RESP2
// reply to FUNCTION LIST.
func hasNoWritesFlag(reply, name []byte) bool {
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

// fieldOf returns the encoded value of the named field in a RESP array of alternating names and
// values, or nil if the field is absent.
func fieldOf(array []byte, name string) []byte {
	pairs, _ := request.Elements(array, -1)
	for i := 0; i+1 < len(pairs); i += 2 {
		if string(proxy.BulkText(pairs[i])) == name {
			return pairs[i+1]
		}
	}
	return nil
}
