package native

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// isPaused reports whether req must wait because CLIENT PAUSE is in effect. CLIENT PAUSE WRITE
// affects only requests that may write, and CLIENT PAUSE ALL affects reads too. Admin requests,
// backups and the change feed are never paused, because an operator may need them during the pause.
// Requests forwarded by another node or a router are not paused either, because that server has
// already applied the pause to its own clients.
func (s *frontEnd) isPaused(req *wire.Request) bool {
	active, all := s.shared.Connections.Pause.State()
	if !active || s.conn.IsForwarder() {
		return false
	}
	switch req.Op {
	// These operations only read. all is true for CLIENT PAUSE ALL, and false for CLIENT PAUSE
	// WRITE.
	case wire.OpGet, wire.OpGetBatch, wire.OpScan, wire.OpCount:
		return all
	case wire.OpCommand:
		// Decode the Redis command only to classify it, and release its arguments afterward. A
		// malformed command is not paused, so that it fails immediately.
		defer s.conn.DropArgs()
		cmd, err := s.decodeCommand(req)
		if err != nil || cmd.Spec.Has(command.NeverPaused) {
			return false
		}
		// An envelope is a command that wraps other commands. Its own spec cannot tell whether they
		// write, so use the request's flags instead.
		return all || cmd.Spec.MayWrite() || (cmd.Spec.Has(command.Envelope) && req.Writes())
	}
	return req.Writes() && req.Op != wire.OpAdmin
}
