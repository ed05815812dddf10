package native

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// isPaused reports whether req must wait because CLIENT PAUSE is in effect. CLIENT PAUSE WRITE
// affects only requests that may write, and CLIENT PAUSE ALL affects reads too. Admin requests,
// backups and the change feed are never paused, because an operator may need them during the pause.
// Forwarded requests are not paused either.
func (s *frontEnd) isPaused(req *wire.Request) bool {
	active, all := s.shared.Pause.State()
	if !active || s.conn.IsForwarder() {
		return false
	}
	switch req.Op {
	case wire.OpGet, wire.OpGetBatch, wire.OpScan, wire.OpCount:
		return all
	case wire.OpCommand:
		defer s.conn.DropArgs()
		cmd, err := s.decodeCommand(req)
		if err != nil || cmd.Spec.Has(command.NeverPaused) {
			return false
		}
		return all || cmd.Spec.MayWrite() || (cmd.Spec.Has(command.Envelope) && req.Writes())
	}
	return req.Writes() && req.Op != wire.OpAdmin
}
