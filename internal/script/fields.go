package script

import "strings"

// This file contains the interpreter's shortcuts for a key that is a string constant, as in t.x. Such
// a key already has its hash. The shortcuts never allocate, call Lua code or raise an error.

// maxFieldBytes is the length of the longest key that a shortcut compares without charging for it.
const maxFieldBytes = 64

// commonKeys holds one copy of the names that scripts look up most often in tables that Go code has
// made. The compiler and the libraries both use these copies, so that peek finds them.
var commonKeys = func() map[string]value {
	keys := map[string]value{}
	for name := range strings.FieldsSeq(`KEYS ARGV redis server call pcall cjson encode decode cmsgpack
		pack unpack math floor ceil max min string sub find match format table insert concat tonumber
		tostring type pairs ipairs __index ok err`) {
		keys[name] = str(name).key()
	}
	return keys
}()

// nameKey returns the key for a string constant or a name in a library.
func nameKey(name string) value {
	if key, ok := commonKeys[name]; ok {
		return key
	}
	return str(name).key()
}

// peek returns the value of key in t if it is found quickly and is neither nil nor false. It compares
// addresses, which usually works because a chunk stores each string only once.
func (t *table) peek(key value) *value {
	entries := t.entries
	if t.index != nil { // start at the most likely entry
		entries = entries[max(t.index[int(key.bits>>hashShift)&(len(t.index)-1)]-1, 0):]
	}
	for i := range min(len(entries), maxScannedEntries) {
		if e := &entries[i]; e.key == key && e.value.isTrue() {
			return &e.value
		}
	}
	return nil
}

// field returns object[key] for a string constant, following the __index tables of a few classes. It
// returns false if thread.index must decide.
func (L *thread) field(object, key value) (value, bool) {
	const maxClasses = 4
	t := object.table()
	if object.isString() {
		t = L.stringLibrary
	}
	for n := 0; t != nil && n <= maxClasses && len(key.text()) <= maxFieldBytes; n++ {
		if i := t.find(key); i >= 0 && !t.entries[i].value.isNil() {
			return t.entries[i].value, true
		}
		if t.meta == nil {
			return nilValue, true
		}
		class := t.meta.peek(indexEvent)
		if class == nil {
			break
		}
		t = class.table()
	}
	return nilValue, false
}

// hasRoomFor reports whether t is a small table without a metatable, certainly lacks key, and has room
// for another entry. That is the usual case in a constructor.
func (t *table) hasRoomFor(key value) bool {
	if len(t.entries) == cap(t.entries) || t.index != nil || t.meta != nil {
		return false
	}
	for i := range t.entries {
		if t.entries[i].key.bits == key.bits {
			return false
		}
	}
	return true
}
