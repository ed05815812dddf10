package auth

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
)

// This file checks permissions for requests that are not Redis commands, such as those of VegaDB's
// native binary protocol or its HTTP API.
//
// A user has one or more selectors, each a set of commands with the keys, channels and databases
// that they may access. Every check below passes a test to User.allows, which reports whether a
// single selector satisfies all of it. For example, a user with the rules "+get ~shop:*" may
// perform the action Get on the key shop:1, but not Set, and not Get on other keys. The key checks
// also call selector.reserves, which protects an internal key that only administrators may access.

// Action is an operation that a client performs without a Redis command, for example through the
// native protocol. ACL rules only name commands, so each action requires the same permissions as an
// equivalent command.
type Action uint8

// The actions. actionCommands maps each one to its equivalent command.
const (
	Get Action = iota
	Dump
	Set
	Restore
	Delete
	Increment
	Expire
	Persist
	Scan
	MemoryUsage
	Count
	Flush
	Snapshot
	Sync
	Statistics
	Monitor
	SlowLog
	ListClients
	KillClients
	Publish
	PublishSharded
	Subscribe
	SubscribePattern
	SubscribeSharded
	// Administer covers cluster management, backups and profiling. It is equivalent to ACL SETUSER,
	// because a user who can change users can grant itself any other permission anyway.
	Administer
)

// actionCommands maps each action to its equivalent command and to the permissions that it needs on
// a key. It must not be modified.
var actionCommands = [...]struct {
	name string
	use  KeyUse
}{
	Get: {"get", UseRead}, Dump: {"dump", UseRead}, MemoryUsage: {"memory|usage", UseRead},
	Set: {"set", UseWrite}, Restore: {"restore", UseWrite}, Delete: {"del", UseWrite},
	Increment: {"incrby", readWrite}, Expire: {"expire", UseWrite}, Persist: {"persist", UseWrite},
	Scan: {name: "scan"}, Count: {name: "dbsize"}, Flush: {name: "flushall"}, Snapshot: {name: "bgsave"},
	Statistics: {name: "info"}, Monitor: {name: "monitor"}, Administer: {name: "acl|setuser"},
	SlowLog: {name: "slowlog|get"}, Sync: {name: "sync"},
	ListClients: {name: "client|list"}, KillClients: {name: "client|kill"},
	Publish: {name: "publish"}, PublishSharded: {name: "spublish"},
	Subscribe: {name: "subscribe"}, SubscribePattern: {name: "psubscribe"}, SubscribeSharded: {name: "ssubscribe"},
}

// actionSet is a bit set indexed by Action.
type actionSet uint32

func (s actionSet) has(a Action) bool { return s>>a&1 != 0 }

// deriveActions recomputes s.actions from the commands that the selector (one of a user's sets of
// permissions) allows. Flush also requires access to all databases.
func (s *selector) deriveActions() {
	s.actions = 0
	for a, c := range actionCommands {
		if s.commands.has(s.table.Find(c.name)) && (Action(a) != Flush || s.allowsAllDatabases()) {
			s.actions |= 1 << a
		}
	}
}

// May reports whether the user may perform an action that does not involve a specific key or
// channel.
func (u *User) May(a Action) bool {
	return u.allows(func(s *selector) bool { return s.actions.has(a) })
}

// MayOnKey reports whether the user may perform an action on a stored key, that is, a key with its
// database prefix. The extra argument specifies permissions that are required in addition to the
// action's own. For example, a Set that returns the old value also requires UseRead.
func (u *User) MayOnKey(a Action, stored []byte, extra KeyUse) bool {
	use := actionCommands[a].use | extra
	return u.allows(func(s *selector) bool {
		return s.actions.has(a) && s.allowsStored(stored, use) && !s.reserves(stored)
	})
}

// MayRunOnPrefix reports whether the user may run a command on every key in database db that starts
// with prefix.
func (u *User) MayRunOnPrefix(spec *command.Spec, args [][]byte, db int, prefix []byte, use KeyUse) bool {
	return u.allows(func(s *selector) bool {
		return s.mayRun(spec, args) && s.allowsDatabase(db) && s.allowsPrefix(prefix, use)
	})
}

// MayOnPrefix is like MayOnKey but checks every stored key that starts with the given prefix.
func (u *User) MayOnPrefix(a Action, stored []byte) bool {
	db, prefix := database.Split(stored)
	// Stored keys outside database 0 begin with a zero byte, so an empty prefix or an incomplete
	// database prefix can match keys in several databases.
	oneDatabase := db != 0 || (len(stored) > 0 && stored[0] != 0)
	return u.allows(func(s *selector) bool {
		hasDatabases := s.allowsAllDatabases() || (oneDatabase && s.allowsDatabase(db))
		return hasDatabases && s.actions.has(a) && s.allowsPrefix(prefix, actionCommands[a].use)
	})
}

// MayOnChannel reports whether the user may publish or subscribe to a channel. If a is
// SubscribePattern, name is a pattern.
func (u *User) MayOnChannel(a Action, name []byte) bool {
	publishes := a == Publish || a == PublishSharded
	return u.allows(func(s *selector) bool {
		isReserved := publishes && s.reservesChannel(name)
		return s.actions.has(a) && !isReserved && s.allowsChannel(name, a == SubscribePattern)
	})
}

// MayReceive reports whether a message published to channel may be delivered to the user through a
// subscription of kind a. Guests (see User.Guest) never receive messages.
func (u *User) MayReceive(a Action, channel []byte) bool {
	return u.allows(func(s *selector) bool { return s.actions.has(a) && s.allowsChannel(channel, false) }) &&
		!u.Guest
}
