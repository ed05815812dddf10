package script

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// This file measures a script's memory usage. Go's runtime cannot attribute memory to one script,
// so the meter estimates it by walking all Lua values that the script can still reach.

// These constants estimate the size in bytes of gopher-lua's data structures on a 64-bit processor.
const (
	slotBytes     = 16  // an array element, a register or a string header
	tableBytes    = 160 // an empty table
	entryBytes    = 128 // an entry in a table's two maps, at their average load factor
	smallMapBytes = 400 // additional overhead of those maps for their first entries
	// argTableBytes is the size of the map in a vararg function's "arg" table, which is
	// preallocated for 32 entries.
	argTableBytes = 2400
	// numberBlock is the size of the blocks from which the VM allocates numbers. A single live
	// number keeps its whole block in memory.
	numberBlock    = 256
	coroutineBytes = 24 << 10 // a coroutine, excluding its registers
	frameBytes     = 80       // a call frame, which uses at least one register
)

// reachable estimates the total size in bytes of all values that the run can reach. It stops
// counting once the total exceeds limit.
func (vm *machine) reachable(limit int) int {
	w := walk{bytes: vm.compiled, seen: map[uintptr]bool{}}
	w.add(vm.state)
	for thread, fn := range vm.threads {
		w.add(thread)
		w.add(fn)
	}
	for named := range vm.names {
		w.bytes += entryBytes / 2
		w.add(named)
	}
	if vm.registration != nil {
		w.bytes += vm.registration.bytes
		w.addCallbacks(vm.registration.callbacks)
	}
	if vm.instances.current != nil {
		w.addChanges(vm.instances.current)
	}
	w.add(vm.keys)
	w.add(vm.args)
	for len(w.todo) > 0 && w.bytes <= limit {
		w.scan(w.pop())
	}
	return w.bytes
}

// A walk traverses a graph of Lua values, like the mark phase of a garbage collector, and adds up
// their sizes.
type walk struct {
	bytes int
	seen  map[uintptr]bool
	block uintptr      // the block of the most recently counted number
	todo  []lua.LValue // tables, functions and coroutines that remain to be scanned
}

// add counts a number or string immediately, and queues any other new object for scanning. Strings
// of up to 64 bytes are counted once per reference, without checking whether they have been seen.
func (w *walk) add(v lua.LValue) {
	switch typed := v.(type) {
	case lua.LNumber:
		// Round the address down to the start of its block, and count each block once.
		if block := addressOf(v) &^ (numberBlock - 1); block != w.block && w.markSeen(block) {
			w.block = block
			w.bytes += numberBlock
		}
	case lua.LString: // substrings never share memory; see thread.substring
		w.bytes += slotBytes
		if len(typed) <= 64 || w.markSeen(uintptr(unsafe.Pointer(unsafe.StringData(string(typed))))) {
			w.bytes += len(typed)
		}
	case *lua.LTable, *lua.LFunction, *lua.LState:
		if w.markSeen(addressOf(v)) {
			w.todo = append(w.todo, v)
		}
	}
}

func (w *walk) pop() lua.LValue {
	v := w.todo[len(w.todo)-1]
	w.todo = w.todo[:len(w.todo)-1]
	return v
}

// markSeen marks an address as visited and reports whether this is its first visit.
func (w *walk) markSeen(address uintptr) bool {
	if w.seen[address] {
		return false
	}
	w.seen[address] = true
	return true
}

// scan counts a table, function or coroutine, and adds the values that it refers to.
func (w *walk) scan(v lua.LValue) {
	switch v := v.(type) {
	case *lua.LTable:
		w.table(v)
	case *lua.LFunction:
		// These are the approximate sizes of a closure and of each of its upvalues.
		w.bytes += 100 + 60*len(v.Upvalues)
		for _, u := range v.Upvalues {
			if u != nil {
				w.add(u.Value())
			}
		}
	case *lua.LState:
		values, top := registers(v)
		w.bytes += coroutineBytes + slotBytes*len(values) + frameBytes*top
		for _, value := range values {
			w.add(value)
		}
	}
}

func (w *walk) table(t *lua.LTable) {
	array := fieldsOf(t).array
	keys := fieldsOf(t).keys
	w.bytes += tableBytes + slotBytes*cap(array) + entryBytes*len(keys)
	if len(keys) > 0 {
		w.bytes += smallMapBytes
		// A first key of "n" suggests that this is a vararg function's "arg" table.
		if keys[0] == lua.LString("n") {
			w.bytes += argTableBytes
		}
	}
	w.add(t.Metatable)
	for _, value := range array {
		w.add(value)
	}
	for _, key := range keys {
		w.add(key)
		w.add(t.RawGetH(key))
	}
}
