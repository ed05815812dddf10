package script

import (
	"math"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// An arena has the memory for the first values that functions written in Go make in a run. The next
// run uses the same memory, so a short script allocates nothing. Later values come from the heap.
//
// Therefore Go code that keeps a Lua string after the run must copy it.
type arena struct {
	numbers     []float64 // the block that is being filled
	firstBlock  [256]float64
	strings     [256]string
	usedStrings int
	bytes       [8 << 10]byte // of strings
	usedBytes   int
	tables      [128]*lua.LTable // empty from usedTables on; nil: not made yet
	usedTables  int

	// buffer is for a function that builds a string and calls no Lua code meanwhile.
	buffer [4 << 10]byte
}

// A table is used again if it has room for at most so many elements and fields.
const (
	recycledElements = 64
	recycledFields   = 16
)

// reset ends the life of all values.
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

// exhaust makes all further values of this run come from the heap, so that they can outlive it.
func (a *arena) exhaust() {
	a.numbers = nil
	a.usedStrings = len(a.strings)
	a.usedTables = len(a.tables)
}

// recycle empties a table, unless it is too large to be kept.
func recycle(t *lua.LTable) bool {
	f := fieldsOf(t)
	if cap(f.array) > recycledElements || len(f.keys) > recycledFields {
		return false
	}
	f.Metatable = lua.LNil
	clear(f.array[:cap(f.array)]) // table.remove leaves values behind the end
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

// releaseTables leaves the tables in use to the garbage collector. Otherwise the arena would keep
// contents in memory that the script cannot reach, and that are not counted.
func (a *arena) releaseTables() { clear(a.tables[:a.usedTables]) }

func emptyTable() *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	f := fieldsOf(t) // for nil, gopher-lua would make room for 32 elements or fields
	f.array = []lua.LValue{}
	f.strdict = map[string]lua.LValue{}
	return t
}

// table returns an empty table with room for some elements.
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

// smallNumbers are 0, 1, 2 and so on. They never change.
var smallNumbers = func() (all [512]float64) {
	for i := range all {
		all[i] = float64(i)
	}
	return all
}()

func (a *arena) number(f float64) lua.LValue {
	if i := uint(int(f)); i < uint(len(smallNumbers)) && math.Float64bits(smallNumbers[i]) == math.Float64bits(f) {
		return boxAt(lua.LNumber(0), unsafe.Pointer(&smallNumbers[i]))
	}
	if len(a.numbers) == cap(a.numbers) {
		a.numbers = make([]float64, 0, numberBlock/8)
	}
	n := len(a.numbers)
	a.numbers = a.numbers[:n+1]
	a.numbers[n] = f
	return boxAt(lua.LNumber(0), unsafe.Pointer(&a.numbers[n]))
}

// shortString is a string with its bytes, in one allocation.
type shortString struct {
	text  string
	bytes [16]byte
}

// text returns a string with a copy of b.
func (a *arena) text(b []byte) lua.LValue {
	const longest = len(a.bytes) / 8
	var header *string
	var scratch []byte
	switch n := len(b); {
	case n == 0:
		return lua.LString("")
	case n <= longest && n <= len(a.bytes)-a.usedBytes && a.usedStrings < len(a.strings):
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

// bytesOf returns the bytes of a string without a copy. They must not be changed.
func bytesOf(s string) []byte {
	if s == "" {
		return []byte{}
	}
	return unsafe.Slice(unsafe.StringData(s), len(s))
}

// stringOf returns b as a string without a copy. b must not change while the string is in use.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
