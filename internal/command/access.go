package command

import "github.com/prakashpandey/vegadb/internal/protocol/resp"

// Access is what a command can do, and so determines who may run it. It is derived from the flags
// and from Family.Access. A command that fits none of them has the zero value, AccessAdmin:
// a new command is closed to other users until it is listed there.
type Access uint8

const (
	// AccessAdmin commands change the server, or concern all of its clients: CONFIG SET, FLUSHALL.
	AccessAdmin Access = iota
	// AccessInspect commands change nothing, but show what is for administrators only: CLIENT LIST.
	AccessInspect
	// AccessLibrary commands change functions, which users of any keys may call: FUNCTION LOAD.
	AccessLibrary
	// AccessWrite commands change the keys, or send to the channel, that they name: SET, PUBLISH.
	AccessWrite
	// AccessRun commands run other commands, each with a check of its own: EVAL, VEGA EXEC.
	AccessRun
	// AccessRead commands change nothing outside their own connection: GET, SELECT.
	AccessRead
)

// deriveAccess returns the access of a command whose other fields are complete.
func (t *Table) deriveAccess(s *Spec) Access {
	if access, listed := t.access[s.FullName()]; listed {
		return access
	}
	switch {
	case s.Flags&FlagAdmin != 0:
		return AccessAdmin
	case s.Flags&FlagWrite != 0 && s.Keyed():
		return AccessWrite
	case s.Flags&FlagReadOnly != 0, len(s.Subs) > 0, s.Name == "help":
		return AccessRead
	}
	return AccessAdmin
}

// Changes reports whether a command with this access can change anything outside its connection.
func (a Access) Changes() bool { return a != AccessRead && a != AccessInspect }

// ChannelsOf returns the channels that a request sends to or counts the subscribers of. The request
// must have passed the arity check.
func (s *Spec) ChannelsOf(args [][]byte) [][]byte {
	switch s.Name {
	case "publish", "spublish":
		return args[1:2]
	case "numsub", "shardnumsub":
		return args[2:]
	}
	return nil
}

// Restricted returns the place of the command within the arguments of VEGA AS, or 0 if they are not valid.
func Restricted(args [][]byte) int {
	const before, least = 4, 3 // arguments before the prefixes, and of a command
	n, ok := resp.ParseInt(args[before-1])
	if !ok || n < 0 || n > int64(len(args)-before-least) {
		return 0
	}
	return before + int(n)
}
