package command

import "slices"

// Access is what a command can do, and so determines who may run it. It is derived from the flags
// and from the allow lists below. A command that fits none of them has the zero value, AccessAdmin:
// a new command is closed to other users until somebody opens it here.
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

// allowLists open the commands whose flags do not determine their access. Read only.
var allowLists = map[Access][]string{
	AccessAdmin: {"migrate"}, // it names its keys, but connects to any address
	AccessInspect: {
		"acl|dryrun", "acl|getuser", "acl|list", "acl|users", "client|list", "client|no-evict",
		"cluster|replicas", "cluster|slaves", "config|get", "lastsave", "latency|doctor",
		"latency|histogram", "latency|history", "latency|latest", "module|list", "slowlog|get",
		"slowlog|len",
	},
	AccessLibrary: {"function|delete", "function|load"},
	AccessWrite:   {"publish", "spublish"},
	AccessRun: {
		"eval", "evalsha", "exec", "fcall", "script|load", "vega|as", "vega|commit", "vega|exec",
	},
	AccessRead: {
		"asking", "auth", "echo", "hello", "ping", "quit", "readonly", "readwrite", "reset", "select",
		"info", "role", "time", "wait", "waitaof", "memory|doctor", "memory|stats",
		"discard", "multi", "unwatch", "watch",
		"psubscribe", "punsubscribe", "ssubscribe", "subscribe", "sunsubscribe", "unsubscribe",
		"acl|cat", "acl|genpass", "acl|whoami",
		"client|caching", "client|getname", "client|getredir", "client|id", "client|info",
		"client|no-touch", "client|reply", "client|setinfo", "client|setname", "client|tracking",
		"client|trackinginfo",
		"cluster|countkeysinslot", "cluster|getkeysinslot", "cluster|info", "cluster|keyslot",
		"cluster|links", "cluster|myid", "cluster|myshardid", "cluster|nodes", "cluster|shards",
		"cluster|slots",
		"command|count", "command|docs", "command|getkeys", "command|getkeysandflags", "command|info",
		"command|list",
		"function|dump", "function|list", "function|stats",
		"pubsub|channels", "pubsub|numpat", "pubsub|numsub", "pubsub|shardchannels",
		"pubsub|shardnumsub",
		"script|debug", "script|exists", "script|show",
		"sentinel|ckquorum", "sentinel|get-master-addr-by-name", "sentinel|master", "sentinel|masters",
		"sentinel|myid", "sentinel|replicas", "sentinel|sentinels", "sentinel|slaves",
		"vega|consistency", "vega|info", "vega|trace",
	},
}

// deriveAccess returns the access of a command whose other fields are complete.
func (s *Spec) deriveAccess() Access {
	for access, names := range allowLists {
		if slices.Contains(names, s.FullName()) {
			return access
		}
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
