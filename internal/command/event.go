package command

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Names of the changes of keys, as in Redis's keyspace notifications.

// silent is the name of a change without a notification.
const silent = "-"

// eventNames has the names that differ from the command's. The second name is for the keys after the first.
var eventNames = map[string][2]string{
	"rpoplpush": {"rpop", "lpush"}, "brpoplpush": {"rpop", "lpush"},
	"blpop": {"lpop", "lpop"}, "brpop": {"rpop", "rpop"}, "lpushx": {"lpush"}, "rpushx": {"rpush"},
	"hsetnx": {"hset"}, "hmset": {"hset"},
	"smove":   {"srem", "sadd"},
	"zincrby": {"zincr"}, "geoadd": {"zadd"}, "bzpopmin": {"zpopmin", "zpopmin"}, "bzpopmax": {"zpopmax", "zpopmax"},
	"hpexpire": {"hexpire"}, "hexpireat": {"hexpire"}, "hpexpireat": {"hexpire"}, "hgetdel": {"hdel"}, "hsetex": {"hset"},
	"xreadgroup": {silent, silent}, "xack": {silent}, "xclaim": {silent}, "xautoclaim": {silent}, "xdelex": {"xdel"}, "xackdel": {"xdel"},
	"vega|move": {"move_from", "move_to"}, "msetex": {"set", "set"},
	"georadius": {"", "georadiusstore"}, "georadiusbymember": {"", "georadiusstore"}, "sort": {"", "sortstore"},
	"rename": {"rename_from", "rename_to"}, "renamenx": {"rename_from", "rename_to"}, "copy": {"", "copy_to"},
	"xgroup|create": {"xgroup-create"}, "xgroup|setid": {"xgroup-setid"}, "xgroup|destroy": {"xgroup-destroy"},
	"xgroup|createconsumer": {"xgroup-createconsumer"}, "xgroup|delconsumer": {"xgroup-delconsumer"},
	"pfmerge": {"pfadd"}, "bitop": {"set"}, "bitfield": {"setbit"}, "msetnx": {"set", "set"},
}

// event returns the name for what a command does to one of its keys.
func (s *Spec) event(args [][]byte, key []byte) string {
	keys := s.KeysOf(args)
	place := 0
	if keys.Len() > 0 && !bytes.Equal(keys.At(0), key) {
		place = 1
	}
	switch s.Name {
	case "lmove", "blmove":
		return endOf(args[3+place]) + [...]string{"pop", "push"}[place]
	case "zadd":
		for _, option := range args[2:max(2, min(len(args)-2, 7))] {
			if resp.EqualFold(option, "incr") {
				return "zincr"
			} else if len(option) != 2 || option[0] < 'A' {
				break // a score, not NX or the like
			}
		}
	case "lmpop", "blmpop":
		return endOf(args[keys.Place(keys.Len()-1)+1]) + "pop"
	case "zmpop", "bzmpop":
		if resp.EqualFold(args[keys.Place(keys.Len()-1)+1], "max") {
			return "zpopmax"
		}
		return "zpopmin"
	}
	if name := eventNames[s.FullName()][place]; name != "" {
		return name
	}
	return s.Name
}

// eventOfDelete is the name for a key that the command removes.
func (s *Spec) eventOfDelete() string {
	if s.Name == "rename" || s.Name == "renamenx" || s.Name == "move" {
		return "" // RENAME has names for both of its keys
	}
	return "del"
}

// endOf returns the letter that commands on an end of a list begin with: LEFT and RIGHT.
func endOf(arg []byte) string {
	if resp.EqualFold(arg, "right") {
		return "r"
	}
	return "l"
}

// classes are the letters of the kinds of values in notify-keyspace-events, and events the usual change of each.
var (
	classes = [...]byte{store.KindString: '$', store.KindHash: 'h', store.KindSet: 's', store.KindSorted: 'z', store.KindList: 'l', store.KindStream: 't'}
	events  = [...]string{store.KindString: "set", store.KindHash: "hset", store.KindSet: "sadd", store.KindSorted: "zadd", store.KindList: "rpush", store.KindStream: "xadd"}
)

// generic is the class of events that all kinds of values have.
const generic = 'g'

// ClassNew is the class of the event "new". The change that has created the key follows it.
const ClassNew = 'n'

func tellNew(o store.Observer, key []byte, version uint64) {
	o.KeyChanged(&store.Change{Key: key, Event: "new", Class: ClassNew, Version: version})
}

// tell tells the observer what the op in a.op has done, if it has taken effect. existed is about the time before the op.
func (a *Applier) tell(o store.Observer, existed bool) {
	c := store.Change{Key: a.op.key, Class: generic, Kind: a.old.Kind, Version: a.index}
	if a.result.Status != wire.OK || a.result.Version != a.index {
		return
	}
	gone := Expired(a.op.expireAt, a.now)
	switch a.op.code {
	case opPut:
		c.Event, c.Class, c.Kind = "set", '$', KindString
	case opIncr:
		c.Event, c.Class, c.Kind = "incrby", '$', KindString
	case opAppend:
		c.Event, c.Class, c.Kind = "append", '$', KindString
	case opStore, opTake:
		c.Event, c.Class, c.Kind = events[a.op.kind], classes[a.op.kind], a.op.kind
	case opDelete:
		c.Event, gone = "del", true
	case opExpire:
		c.Event, gone = "expire", a.op.expireAt <= a.now
	case opPersist:
		c.Event = "persist"
	default:
		return
	}
	if !existed && !gone {
		tellNew(o, c.Key, a.index)
	}
	if !gone || c.Class != generic {
		o.KeyChanged(&c)
	}
	if c.Class, c.Gone = generic, gone; gone {
		if c.Event = "del"; a.op.code == opDelete && a.op.flags&Evicted != 0 {
			c.Event, c.Class = "evicted", 'e'
		}
		o.KeyChanged(&c)
	} else if a.op.code == opPut && a.op.expireAt != 0 {
		c.Event = "expire"
		o.KeyChanged(&c)
	}
}

// tell tells the observer what the command has done to a key. An empty event means the command's own.
func (c *Call) tell(key []byte, kind uint8, event string, gone bool) {
	c.tellLen(key, kind, event, gone, 0)
}

// tellNew tells the observer that the command creates a key, unless it has existed.
func (c *Call) tellNew(key []byte, existed bool) {
	if c.observer != nil && !existed {
		tellNew(c.observer, key, c.index)
	}
}

// tellAlso adds an event to the command's own event for an open collection. Example: XADD with MAXLEN causes xadd and xtrim.
func (c *Call) tellAlso(key []byte, event string) {
	for _, k := range c.open[:c.opens] {
		if bytes.Equal(k.key, key) {
			k.also = event
		}
	}
}

// tellStored tells the observer of a collection that the command has changed, and that has n elements now.
func (c *Call) tellStored(k *openKey, n int) {
	if c.wrote = true; c.observer == nil {
		return
	}
	empty := n == 0 && k.kind != store.KindStream
	c.tellNew(k.key, k.existed || empty)
	c.tellLen(k.key, k.kind, "", empty, n)
	if k.also != "" {
		c.observer.KeyChanged(&store.Change{Key: k.key, Event: k.also, Class: classes[k.kind], Kind: k.kind, Len: n, Version: c.index})
	}
	if empty {
		c.tell(k.key, k.kind, "del", true)
	}
}

// tellLen is tell for a collection with n elements.
func (c *Call) tellLen(key []byte, kind uint8, event string, gone bool, n int) {
	c.wrote = true
	if c.observer == nil {
		return
	}
	change := store.Change{Key: key, Event: event, Class: generic, Kind: kind, Len: n, Gone: gone, Version: c.index}
	if event == "" {
		change.Event = c.spec.event(c.Args, key)
		if change.Event == silent {
			change.Class = 0
		} else if c.spec.Group != "generic" && c.spec.Name != "move" || c.spec.Name == "sort" {
			change.Class = classes[kind]
		}
	}
	c.observer.KeyChanged(&change)
}
