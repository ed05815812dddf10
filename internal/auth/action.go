package auth

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Action is something that a client does without a Redis command, for example in the native protocol.
// It needs the rights of one command.
type Action uint8

// The actions. See actionCommands.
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
	Statistics
	Monitor
	SlowLog
	Publish
	PublishSharded
	Subscribe
	SubscribePattern
	SubscribeSharded
	// Administer covers the cluster, backups and profiles. A user who may change users can get any
	// right anyway.
	Administer
)

// actionCommands has the command of each action, and the rights that it needs for a key. Read only.
var actionCommands = [...]struct {
	name string
	use  KeyUse
}{
	Get: {"get", UseRead}, Dump: {"dump", UseRead}, MemoryUsage: {"memory|usage", UseRead},
	Set: {"set", UseWrite}, Restore: {"restore", UseWrite}, Delete: {"del", UseWrite},
	Increment: {"incrby", readWrite}, Expire: {"expire", UseWrite}, Persist: {"persist", UseWrite},
	Scan: {name: "scan"}, Count: {name: "dbsize"}, Flush: {name: "flushall"}, Snapshot: {name: "bgsave"},
	Statistics: {name: "info"}, Monitor: {name: "monitor"}, Administer: {name: "acl|setuser"},
	SlowLog: {name: "slowlog|get"},
	Publish: {name: "publish"}, PublishSharded: {name: "spublish"},
	Subscribe: {name: "subscribe"}, SubscribePattern: {name: "psubscribe"}, SubscribeSharded: {name: "ssubscribe"},
}

type actionSet uint32

func (s actionSet) has(a Action) bool { return s>>a&1 != 0 }

func (s *selector) deriveActions() {
	s.actions = 0
	for a, c := range actionCommands {
		if s.commands.has(s.table.Find(c.name)) && (Action(a) != Flush || s.allowsAllDatabases()) {
			s.actions |= 1 << a
		}
	}
}

// May reports whether the user may do something that names no key or channel.
func (u *User) May(a Action) bool {
	return u.allows(func(s *selector) bool { return s.actions.has(a) })
}

// MayOnKey reports whether the user may do something with a stored key. more has the rights that are
// needed beside the action's own. Example: a Set that returns the old value also needs UseRead.
func (u *User) MayOnKey(a Action, stored []byte, more KeyUse) bool {
	use := actionCommands[a].use | more
	return u.allows(func(s *selector) bool {
		return s.actions.has(a) && s.allowsStored(stored, use) && !s.reserves(stored)
	})
}

// MayRunOnPrefix reports whether the user may run a command on all keys of a database that start with a prefix.
func (u *User) MayRunOnPrefix(spec *command.Spec, args [][]byte, db int, prefix []byte, use KeyUse) bool {
	return u.allows(func(s *selector) bool {
		return s.mayRun(spec, args) && s.allowsDatabase(db) && s.allowsPrefix(prefix, use)
	})
}

// MayOnPrefix is MayOnKey for all stored keys that begin with a prefix.
func (u *User) MayOnPrefix(a Action, stored []byte) bool {
	db, prefix := database.Split(stored)
	// The stored keys of other databases begin with a zero byte.
	oneDatabase := db != 0 || (len(stored) > 0 && stored[0] != 0)
	return u.allows(func(s *selector) bool {
		hasDatabases := s.allowsAllDatabases() || (oneDatabase && s.allowsDatabase(db))
		return hasDatabases && s.actions.has(a) && s.allowsPrefix(prefix, actionCommands[a].use)
	})
}

// MayOnChannel reports whether the user may publish in a channel, or subscribe to it or to a pattern.
func (u *User) MayOnChannel(a Action, name []byte) bool {
	return u.allows(func(s *selector) bool { return s.actions.has(a) && s.allowsChannel(name, a == SubscribePattern) })
}

// MayReceive reports whether a subscription of the kind a may deliver a message of a channel.
func (u *User) MayReceive(a Action, channel []byte) bool {
	return u.allows(func(s *selector) bool { return s.actions.has(a) && s.allowsChannel(channel, false) }) &&
		!u.Guest
}
