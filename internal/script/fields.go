package script

import "strings"

// This file contains the interpreter's shortcuts for a key that is a string constant, as in t.x. Such
// a key already has its hash. The shortcuts never allocate, call Lua code or raise an error.

// commonKeys holds one copy of the names that scripts look up most often in tables that Go code has
// made. The compiler and the libraries both use these copies, so that peek finds them.
var commonKeys = func() map[string]value {
	keys := map[string]value{}
	for name := range strings.FieldsSeq(`KEYS ARGV redis server call pcall cjson encode decode cmsgpack
		pack unpack math floor ceil max min string sub find match gsub format table insert concat tonumber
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

// lacks reports whether t certainly does not have key. It can tell only for a small table.
func (t *table) lacks(key value) bool {
	if t.index != nil {
		return false
	}
	for i := range t.entries {
		if t.entries[i].key.bits == key.bits {
			return false
		}
	}
	return true
}
