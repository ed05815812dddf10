package session

import "github.com/prakashpandey/vegadb/internal/request"

// This file manages the current request, whose storage the session reuses to avoid allocations.

// NewRequest resets and returns the session's reusable Request. The Caller is filled in, and the
// commands and operations are left empty.
func (s *Session) NewRequest(form request.Form) *request.Request {
	s.requestReusable = false
	r := &s.Request
	r.Form = form
	r.Commands = nil
	r.Checks = nil
	r.Ops = nil
	r.Query = nil
	r.User = s.Login.Permissions
	r.OnBehalfOf = nil
	r.Tracker = nil
	r.ScriptCalls = nil
	r.AtLeader = false
	r.RedisCluster = s.RedisCluster
	r.Now = s.Now
	return r
}

// SetCommand makes c the only command of the Request.
func (s *Session) SetCommand(c request.Command) {
	s.command[0] = c
	s.Request.Commands = s.command[:]
}

// ReuseRequest prepares a new Request for a series of single commands. Until InvalidateRequest is
// called, the front end needs to fill in only Command for each of them.
func (s *Session) ReuseRequest() {
	s.Request.Commands = s.command[:]
	s.requestReusable = true
}

// Command returns the command of a reusable Request.
func (s *Session) Command() *request.Command { return &s.command[0] }

// RequestReusable reports whether the next command can reuse the Request.
func (s *Session) RequestReusable() bool { return s.requestReusable }

// InvalidateRequest records that the Request no longer describes the connection's next command.
func (s *Session) InvalidateRequest() { s.requestReusable = false }

// ArgSpace returns an empty slice to which the front end can append a command's arguments.
func (s *Session) ArgSpace() [][]byte { return s.args[:0] }

// SetArgs keeps the slice that was built from ArgSpace for the next command.
func (s *Session) SetArgs(args [][]byte) { s.args = args }

// KeepArgs is the capacity of the largest argument slice that is retained for the next command.
const KeepArgs = 64

// DropArgs clears all references to the arguments of executed commands. The arguments point into
// the input buffer and would prevent it from being garbage collected.
func (s *Session) DropArgs() {
	s.requestReusable = false
	s.command[0].Args = nil
	s.Request.Commands = nil
	s.Request.Checks = nil

	if cap(s.args) > KeepArgs {
		s.args = nil
		return
	}
	clear(s.args[:cap(s.args)]) // an earlier command may have had more arguments
	s.args = s.args[:0]
}

// SetMuted sets whether the client wants the current request's reply suppressed (CLIENT REPLY).
func (s *Session) SetMuted(muted bool) { s.muted = muted }

// Muted reports whether the current request's reply is suppressed.
func (s *Session) Muted() bool { return s.muted }
