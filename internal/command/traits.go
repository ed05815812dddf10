package command

import (
	"cmp"
	"errors"
)

// Role determines how a command is handled between MULTI and EXEC.
//
// Take care when changing a command's role. A proxy forwards RoleOnData and RoleAnywhere commands
// to other nodes, and an older node rejects a command that had a different role in its release.
type Role string

const (
	// RoleRejected commands, such as SAVE, are not allowed in a transaction. They are given
	// FlagNoMulti.
	RoleRejected Role = "refused"
	// RoleControl commands, such as DISCARD, are executed immediately instead of being queued.
	RoleControl Role = "control"
	// RoleOnData commands, such as GET, EVAL and KEYS, are executed by the engine in transaction
	// order.
	RoleOnData Role = "on-data"
	// RoleAnywhere commands, such as PING, depend on neither the data nor the connection.
	RoleAnywhere Role = "anywhere"
	// RoleFrontEnd commands, such as CLIENT SETNAME, are executed by their handlers after the rest
	// of the transaction. Such a handler may do work in the background, but must not use the
	// backend or postpone its command.
	RoleFrontEnd Role = "front-end"
)

// Traits is a bit set of the command properties for which COMMAND INFO has no flag.
type Traits uint32

// Each comment describes the commands that have the trait.
const (
	WhileSubscribed Traits = 1 << iota // allowed while a RESP2 client has subscriptions
	Subscribes                         // subscribes or unsubscribes
	Publishes                          // takes a channel and a message as arguments
	AboutAllKeys                       // lists, counts or deletes all keys in a database
	EndsTransaction                    // releases the commands queued since MULTI
	NeverPaused                        // exempt from CLIENT PAUSE
	NeedsNode                          // rejected by routers
	Unbatched                          // never batched with earlier requests by a proxy
	Envelope                           // wraps other commands; see request.Request.Unwrap
	ScriptBySource                     // takes a script as its first argument
	ScriptByDigest                     // takes a script's SHA-1 digest as its first argument
	CallsFunction                      // takes a function name as its first argument
	QueriesIndex                       // reads a search index
	UsesDefinitions                    // reads or modifies search index definitions
	TextReply                          // replies with human-readable lines of text
	JSONReply                          // replies with strings that contain JSON
	NoTouch                            // does not reset the idle times of its keys
	Superlinear                        // work or reply size can grow faster than the size of its values
	ReturnsPages                       // ends its reply at the limits from Call.Page
	Setup                              // sent once by libraries, which do not retry it after an error
)

// Has reports whether the command has at least one of the given traits.
func (s *Spec) Has(traits Traits) bool { return s.Traits&traits != 0 }

// IsScript reports whether the command runs a script or function, as EVAL, FCALL and their variants
// do.
func (s *Spec) IsScript() bool { return s.Has(ScriptBySource | ScriptByDigest | CallsFunction) }

// IsSearch reports whether the command is one of the FT.* search commands.
func (s *Spec) IsSearch() bool { return s.Has(QueriesIndex | UsesDefinitions) }

// IsLookup reports whether the command only reads the keys or the index named in its arguments.
func (s *Spec) IsLookup() bool { return s.Kind == KindRead || s.Has(QueriesIndex) }

// FitsTransaction reports whether a node can execute the command as part of a transaction.
func (s *Spec) FitsTransaction() bool { return s.Role == RoleOnData || s.Role == RoleAnywhere }

// MayWrite reports whether the command can change data or publish a message. For EXEC and Envelope
// commands, the result depends on the commands that they contain; see request.Request.MayWrite.
func (s *Spec) MayWrite() bool {
	if s.IsScript() {
		return s.Flags&FlagReadOnly == 0
	}
	return s.Flags&FlagWrite != 0 || s.Has(Publishes)
}

// ArgsFrom returns a function for Spec.FindChannels or Spec.FindDatabases that selects all
// arguments from the given index onward.
func ArgsFrom(index int) func(args [][]byte) [][]byte {
	return func(args [][]byte) [][]byte { return args[index:] }
}

// deriveTraits fills in the defaults for Role, Scope and Access, and adjusts the flags that depend
// on them.
func (s *Spec) deriveTraits() {
	if s.Kind == KindRead || s.Kind == KindWrite {
		s.Role = cmp.Or(s.Role, RoleOnData)
	}
	if container := s.Parent; container != nil {
		s.Role = cmp.Or(s.Role, container.Role)
		s.Traits |= container.Traits
		if !s.Keyed() {
			s.Scope = cmp.Or(s.Scope, container.Scope)
		}
	}
	s.Access = cmp.Or(s.Access, s.defaultAccess())

	// The commands that configure a connection are part of every library's handshake.
	if s.Scope == ScopeConnection && s.Flags&FlagLoading != 0 && s.Role != RoleControl {
		s.Traits |= Setup
	}
	if s.Role == RoleRejected && len(s.Subs) == 0 {
		s.Flags |= FlagNoMulti
	}
	if s.Access == AccessAdmin || s.Access == AccessInspect {
		s.Flags &^= FlagLoading // a node that is still loading has not read its stored users yet
	}
}

// checkTraits returns an error if the command's Role or Scope is missing or contradicts its flags.
func (s *Spec) checkTraits() error {
	switch {
	case len(s.Subs) > 0:
		return nil
	case s.Role == "":
		return errors.New("a command without a Do or Encode function needs a Role")
	case s.Scope == "" && !s.Keyed():
		return errors.New("a command without keys needs a Scope")
	case s.Flags&FlagNoMulti != 0 && s.Role != RoleRejected:
		return errors.New("declare RoleRejected instead of FlagNoMulti")
	}
	return nil
}

// FitsRun reports whether a standalone node may execute the command together with its neighbors in
// a pipeline, because it names all of its keys and needs no special treatment.
func (s *Spec) FitsRun() bool { return s.fitsRun }

// deriveFitsRun must run after deriveKeys and deriveTraits.
func (s *Spec) deriveFitsRun() {
	usesKeys := (s.Kind == KindRead || s.Kind == KindWrite) && s.FirstKey == 1 && s.FindPatterns == nil
	// The front end rewrites MOVE, and writes administrative commands to the audit log.
	isSpecial := s.Wait != nil || s.Role != RoleOnData || s.Tag == TagMove || s.Access == AccessAdmin
	s.fitsRun = usesKeys && !isSpecial
}
