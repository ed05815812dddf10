package script

import (
	"math"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// An arena provides the memory for the first Lua values that Go code creates during a run (one
// execution of a script). The next run reuses that memory, so a short script does not allocate.
// Once the arena is full, further values are allocated on the heap.
//
// Because the memory is reused, Go code must copy any Lua string that it retains after the run.
type arena struct {
	numbers     []float64 // the block currently being filled
	firstBlock  [256]float64
	strings     [256]string
	usedStrings int
	bytes       [8 << 10]byte // backing storage for strings
	usedBytes   int
	tables      [128]*lua.LTable // allocated lazily; empty from index usedTables on
	usedTables  int

	// buffer is scratch space for building a string. A function must not call Lua code while it is
	// using the buffer.
	buffer [4 << 10]byte
}

// A table is recycled only if its capacity is within these limits.
const (
	recycledElements = 64
	recycledFields   = 16
)

// reset prepares the arena for the next run. It invalidates all values that the arena has returned.
func (a *arena) reset() {
	a.numbers = a.firstBlock[:0]
	a.usedStrings = 0
	a.usedBytes = 0
	for i, t := range a.tables[:a.usedTables] {
		if t != nil && !recycle(t) {
			a.tables[i] = nil
		}
	}
	a.usedTables = 0
}

// exhaust forces all later values in this run to be allocated on the heap, so that they can outlive
// the run.
func (a *arena) exhaust() {
	a.numbers = nil
	a.usedStrings = len(a.strings)
	a.usedTables = len(a.tables)
}

// recycle empties t for reuse. It returns false if t is too large to be worth retaining.
func recycle(t *lua.LTable) bool {
	f := fieldsOf(t)
	if cap(f.array) > recycledElements || len(f.keys) > recycledFields {
		return false
	}
	f.Metatable = lua.LNil
	clear(f.array[:cap(f.array)]) // table.remove leaves stale values past the end
	f.array = f.array[:0]
	f.dict = nil
	if len(f.keys) > 0 {
		clear(f.strdict)
		clear(f.k2i)
		clear(f.keys)
		f.keys = f.keys[:0]
	}
	return true
}

// releaseTables drops the arena's references to the tables in use, so that the garbage collector
// can free them. Otherwise the arena would retain the contents of unreachable tables, which the
// meter does not count.
func (a *arena) releaseTables() { clear(a.tables[:a.usedTables]) }

// emptyTable allocates a table on the heap, without reserving capacity for any entries.
func emptyTable() *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	// The array and map must not be nil, or gopher-lua would allocate 32 entries on first use.
	f := fieldsOf(t)
	f.array = []lua.LValue{}
	f.strdict = map[string]lua.LValue{}
	return t
}

// table returns an empty table whose array part has capacity for the given number of elements.
func (a *arena) table(elements int) *lua.LTable {
	var t *lua.LTable
	if a.usedTables < len(a.tables) {
		if a.tables[a.usedTables] == nil {
			a.tables[a.usedTables] = emptyTable()
		}
		t = a.tables[a.usedTables]
		a.usedTables++
	} else {
		t = emptyTable()
	}
	if f := fieldsOf(t); cap(f.array) < elements {
		f.array = make([]lua.LValue, 0, elements)
	}
	return t
}

// smallNumbers holds the integers 0, 1, 2 and so on, so that they can be boxed without allocating.
// It is never modified.
var smallNumbers = func() (all [512]float64) {
	for i := range all {
		all[i] = float64(i)
	}
	return all
}()

// number returns f as a Lua value, avoiding a separate heap allocation for each number.
func (a *arena) number(f float64) lua.LValue {
	// Compare bit patterns rather than values, so that -0 is not replaced with 0.
	if i := uint(int(f)); i < uint(len(smallNumbers)) && math.Float64bits(smallNumbers[i]) == math.Float64bits(f) {
		return boxAt(lua.LNumber(0), unsafe.Pointer(&smallNumbers[i]))
	}
	if len(a.numbers) == cap(a.numbers) {
		// Start a new block of numberBlock bytes. Earlier numbers keep pointing into the old one.
		a.numbers = make([]float64, 0, numberBlock/8)
	}
	n := len(a.numbers)
	a.numbers = a.numbers[:n+1]
	a.numbers[n] = f
	return boxAt(lua.LNumber(0), unsafe.Pointer(&a.numbers[n]))
}

// shortString combines a string header and its bytes, so that both need only one allocation.
type shortString struct {
	text  string
	bytes [16]byte
}

// text returns a Lua string that contains a copy of b.
func (a *arena) text(b []byte) lua.LValue {
	// One long string must not use up the arena.
	const maxArenaString = len(a.bytes) / 8
	var header *string
	var scratch []byte
	switch n := len(b); {
	case n == 0:
		return lua.LString("")
	case n <= maxArenaString && n <= len(a.bytes)-a.usedBytes && a.usedStrings < len(a.strings):
		header = &a.strings[a.usedStrings]
		scratch = a.bytes[a.usedBytes:]
		a.usedStrings++
		a.usedBytes += n
	case n <= len(shortString{}.bytes):
		s := new(shortString)
		header = &s.text
		scratch = s.bytes[:]
	default:
		return lua.LString(b)
	}
	*header = unsafe.String(&scratch[0], copy(scratch, b))
	return boxAt(lua.LString(""), unsafe.Pointer(header))
}

// bytesOf returns the bytes of s without copying them. The caller must not modify them.
func bytesOf(s string) []byte {
	if s == "" {
		return []byte{}
	}
	return unsafe.Slice(unsafe.StringData(s), len(s))
}

// stringOf converts b to a string without copying it. The caller must not modify b while the string
// is in use.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
