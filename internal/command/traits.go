package command

import (
	"cmp"
	"errors"
)

// Role says who executes a command between MULTI and EXEC.
//
// A proxy sends the roles RoleOnData and RoleAnywhere to other nodes, and an older node refuses a command that had
// another role in its release.
type Role string

const (
	// RoleRefused commands cannot be part of a transaction, and get FlagNoMulti. Example: SAVE.
	RoleRefused Role = "refused"
	// RoleControl commands are executed immediately instead of being queued. Example: DISCARD.
	RoleControl Role = "control"
	// RoleOnData commands are executed by the engine, in the order of the transaction. Examples: GET, EVAL, KEYS.
	RoleOnData Role = "on-data"
	// RoleAnywhere commands need neither data nor the connection. Example: PING.
	RoleAnywhere Role = "anywhere"
	// RoleFrontEnd commands are executed by their handlers, after the others. Such a handler may work in the
	// background, but must not use the backend or postpone its command. Example: CLIENT SETNAME.
	RoleFrontEnd Role = "front-end"
)

// Traits are the properties of a command for which COMMAND INFO has no flag.
type Traits uint32

// The traits.
const (
	WhileSubscribed Traits = 1 << iota // a RESP2 client may send it while it has subscriptions
	Subscribes                         // it starts or ends subscriptions
	Publishes                          // its arguments are a channel and a message
	AboutAllKeys                       // it lists, counts or deletes all keys of a database
	EndsTransaction                    // it frees the commands that were queued
	NeverPaused                        // CLIENT PAUSE does not stop it
	NeedsNode                          // a router refuses it
	Unbatched                          // a proxy does not let it share a job's batch with earlier requests
	Envelope                           // its arguments are other commands: see request.Request.Unwrap
	ScriptBySource                     // its first argument is a script
	ScriptByDigest                     // its first argument is the SHA-1 digest of a script
	CallsFunction                      // its first argument is the name of a function
	QueriesIndex                       // it reads a search index
	UsesDefinitions                    // it reads or changes the definitions of search indexes
	TextReply                          // its reply has lines for people
	JSONReply                          // the strings in its reply are JSON
	NoTouch                            // it does not reset the idle times of its keys
	Superlinear                        // its work or its reply can exceed any fixed multiple of the size of its values
	ReturnsPages                       // it ends its reply at Call.Page
)

// Has reports whether a command has any of the traits.
func (s *Spec) Has(traits Traits) bool { return s.Traits&traits != 0 }

// IsScript reports whether a command calls a script or a function: EVAL, FCALL and their relatives.
func (s *Spec) IsScript() bool { return s.Has(ScriptBySource | ScriptByDigest | CallsFunction) }

// IsSearch reports whether a command is one of FT.*.
func (s *Spec) IsSearch() bool { return s.Has(QueriesIndex | UsesDefinitions) }

// IsLookup reports whether a command only reads the keys or the index that it names.
func (s *Spec) IsLookup() bool { return s.Kind == KindRead || s.Has(QueriesIndex) }

// MayWrite reports whether a command can change data or publish a message. For EXEC and an Envelope, the commands
// inside decide: see request.Request.MayWrite.
func (s *Spec) MayWrite() bool {
	if s.IsScript() {
		return s.Flags&FlagReadOnly == 0
	}
	return s.Flags&FlagWrite != 0 || s.Has(Publishes)
}

// ArgsFrom returns Spec.FindChannels or Spec.FindDatabases for all arguments from a place on.
func ArgsFrom(place int) func(args [][]byte) [][]byte {
	return func(args [][]byte) [][]byte { return args[place:] }
}

// deriveTraits sets the defaults of Role, Scope and Access, and the flags that follow from them.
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

	if s.Role == RoleRefused && len(s.Subs) == 0 {
		s.Flags |= FlagNoMulti
	}
	if s.Access == AccessAdmin || s.Access == AccessInspect {
		s.Flags &^= FlagLoading // a node that is loading does not know its stored users yet
	}
}

func (s *Spec) checkTraits() error {
	switch {
	case len(s.Subs) > 0:
		return nil
	case s.Role == "":
		return errors.New("a command without a function Do or Encode needs a Role")
	case s.Scope == "" && !s.Keyed():
		return errors.New("a command without keys needs a Scope")
	case s.Flags&FlagNoMulti != 0 && s.Role != RoleRefused:
		return errors.New("declare RoleRefused instead of FlagNoMulti")
	}
	return nil
}
