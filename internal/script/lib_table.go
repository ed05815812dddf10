package script

import (
	"iter"
	"math"

	lua "github.com/yuin/gopher-lua"
)

// tableFunctions implements the table library described in section 5.5 of the Lua 5.1 reference
// manual, including the Lua 5.0 functions that 5.1 still provides. Each function reads its
// arguments from the stack of the Lua state L, pushes its results, and returns their count.
//
// The interpreter, gopher-lua, stores integer keys below arrayLimit in a table's array part, and
// all other keys in its hash part. Several functions therefore have a fast path for lists that fit
// in the array part, and a general path for longer ones. fieldsOf exposes both parts: array, the
// maps strdict (string keys) and dict (other keys), and keys, which lists the maps' keys in
// insertion order.
//
// An argument may be a read-only or copy-on-write proxy for another table. unwrap and readTable
// return the table behind it, thaw makes the private copy, and ensureWritable also raises an error
// if the table is read-only. The calls to tick, scan and reserve charge work and memory to the
// script.
var tableFunctions = map[string]function{
	"concat":   tableConcat,
	"foreach":  tableForeach,
	"foreachi": tableForeachi,
	"getn": func(L thread) int {
		return L.pushNumber(float64(tableLength(L.readTable(1))))
	},
	"insert": tableInsert,
	"maxn":   tableMaxn,
	"remove": tableRemove,
	"setn":   func(L thread) int { L.checkTable(1); L.fail("'setn' is obsolete"); return 0 },
	"sort":   tableSort,
}

// tableLength returns #t. An array that outgrows the array part (see arrayLimit) continues in the
// hash part, where its end is found by binary search.
func tableLength(t *lua.LTable) int {
	f := fieldsOf(t)
	n := len(f.array)
	for n > 0 && f.array[n-1] == lua.LNil {
		n--
	}
	// Trim trailing nils. Otherwise, emptying a stack with t[#t] = nil would take quadratic time.
	f.array = f.array[:n]
	if n < arrayLimit-1 {
		return n
	}
	// The array part is full. Double end until t[end] is nil, and then bisect between n and end.
	end := 2 * n
	for tableGet(t, end) != lua.LNil {
		n = end
		end = 2 * end
	}
	for end-n > 1 {
		if middle := (n + end) / 2; tableGet(t, middle) == lua.LNil {
			end = middle
		} else {
			n = middle
		}
	}
	return n
}

// tableGet returns t[i] without calling metamethods.
func tableGet(t *lua.LTable, i int) lua.LValue {
	if 0 < i && i < arrayLimit {
		return t.RawGetInt(i)
	}
	return t.RawGet(lua.LNumber(i))
}

// nextEntry is like t.Next, but also works if entries were removed after key was returned. If
// table.remove or the # operator has shrunk the array part to end before key, gopher-lua would skip
// the first entry of the hash part.
func nextEntry(t *lua.LTable, key lua.LValue) (next, value lua.LValue) {
	end := len(fieldsOf(t).array)
	if n, ok := key.(lua.LNumber); ok && n > lua.LNumber(end) && n < arrayLimit && n == lua.LNumber(int(n)) {
		key = lua.LNumber(end)
		if end == 0 {
			key = lua.LNil
		}
	}
	return t.Next(key)
}

// pairs iterates over the keys and values of t, like Lua's pairs.
func pairs(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(key, value lua.LValue) bool) {
		key, value := t.Next(lua.LNil)
		for key != lua.LNil && yield(key, value) {
			key, value = nextEntry(t, key)
		}
	}
}

// entries is like pairs, but does not allocate the keys. The table must not be modified during the
// iteration.
func (vm *machine) entries(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(key, value lua.LValue) bool) {
		f := fieldsOf(t)
		for i, value := range f.array {
			if value != lua.LNil && !yield(vm.arena.number(float64(i+1)), value) {
				return
			}
		}
		for _, key := range f.keys {
			if value := t.RawGetH(key); value != lua.LNil && !yield(key, value) {
				return
			}
		}
	}
}

// shape returns the number of entries in t and its largest key. If any key is not a positive
// integer, largest is -1.
func (L thread) shape(t *lua.LTable) (entries int, largest float64) {
	f := fieldsOf(t)
	L.scan(slotBytes * (len(f.array) + len(f.keys)))
	entries = len(f.strdict) + len(f.dict)
	for i, value := range f.array {
		if value != lua.LNil {
			entries++
			largest = float64(i + 1)
		}
	}
	if len(f.strdict) > 0 {
		return entries, -1
	}
	for key := range f.dict {
		n, ok := key.(lua.LNumber)
		if !ok || n < 1 || math.Floor(float64(n)) != float64(n) {
			return entries, -1
		}
		largest = max(largest, float64(n))
	}
	return entries, largest
}

func tableInsert(L thread) int {
	t := L.checkTable(1)
	n := tableLength(L.unwrap(t))
	at := n + 1
	switch L.GetTop() {
	case 2:
	case 3:
		at = L.checkInt32(2)
		L.meter.useShortStride() // may extend a large array, like t[i] = v
	default:
		L.fail("wrong number of arguments to 'insert'")
	}
	L.ensureWritable(t)
	v := L.Get(L.GetTop())
	// The list will still fit in the array part, so gopher-lua can shift the elements.
	if 0 < at && at <= n && n+1 < arrayLimit {
		L.scan(slotBytes * (n - at))
		t.Insert(at, v)
		return 0
	}
	for i := n + 1; i > at; i-- {
		L.tick()
		t.RawSetInt(i, tableGet(t, i-1))
	}
	t.RawSetInt(at, v)
	return 0
}

func tableRemove(L thread) int {
	t := L.checkTable(1)
	n := tableLength(L.unwrap(t))
	at := L.optInt32(2, n)
	if at < 1 || at > n {
		return 0
	}
	L.ensureWritable(t)
	L.Push(tableGet(t, at))
	// The whole list is in the array part, so gopher-lua can shift the elements.
	if n == t.MaxN() && n < arrayLimit-1 {
		L.scan(slotBytes * (n - at))
		t.Remove(at)
		return 1
	}
	for ; at < n; at++ {
		L.tick()
		t.RawSetInt(at, tableGet(t, at+1))
	}
	t.RawSetInt(n, lua.LNil)
	return 1
}

func tableMaxn(L thread) int {
	largest := 0.0
	t := L.readTable(1)
	for key := range pairs(t) {
		L.tick()
		if n, ok := key.(lua.LNumber); ok {
			largest = math.Max(largest, float64(n))
		}
	}
	return L.pushNumber(largest)
}

func tableConcat(L thread) int {
	separator := L.optString(2, "") // checked first, as in Lua
	t := L.readTable(1)
	from := L.optInt32(3, 1)
	to := L.lastIndex(4, t)
	b := L.arena.buffer[:0]
	for i := from; i <= to; i++ {
		L.tick()
		switch v := tableGet(t, i).(type) {
		case lua.LString:
			b = L.append(b, string(v))
		case lua.LNumber:
			b = appendNumber(L.grow(b, numberTextBytes), float64(v))
		default:
			L.fail("invalid value (%s) at index %d in table for 'concat'", v.Type(), i)
		}
		if i < to {
			b = L.append(b, separator)
		}
	}
	return L.pushBuffer(b)
}

func tableForeach(L thread) int {
	L.thaw(L.checkTable(1)) // the loop must see any changes made by the callback
	t := L.readTable(1)
	fn := L.checkFunction(2)
	for key, value := range pairs(t) {
		if L.visit(fn, key, value) {
			return 1
		}
	}
	return 0
}

func tableForeachi(L thread) int {
	L.thaw(L.checkTable(1)) // the loop must see any changes made by the callback
	t := L.readTable(1)
	fn := L.checkFunction(2)
	for i, n := 1, tableLength(t); i <= n; i++ {
		if L.visit(fn, lua.LNumber(i), tableGet(t, i)) {
			return 1
		}
	}
	return 0
}

// visit calls fn for one entry. If fn returns a value other than nil, visit leaves that value on
// the stack and returns true to stop the loop.
func (L thread) visit(fn *lua.LFunction, key, value lua.LValue) bool {
	L.tick()
	L.pushAll(fn, key, value)
	L.invoke(2, 1)
	if L.Get(-1) != lua.LNil {
		return true
	}
	L.Pop(1)
	return false
}

func tableSort(L thread) int {
	t := L.checkTable(1)
	n := tableLength(L.unwrap(t))
	s := sorter{thread: L}
	if L.Get(2) != lua.LNil {
		s.less = L.checkFunction(2)
	}
	L.ensureWritable(t)
	L.reserve(slotBytes * n)
	s.values = make([]lua.LValue, n+2) // an invalid comparator can overrun by one at each end
	for i := range s.values {
		s.values[i] = tableGet(t, i)
	}
	defer func() { // write back even if a comparison raises an error
		for i := 1; i <= n; i++ {
			t.RawSetInt(i, s.values[i])
		}
	}()
	s.sort(1, n)
	return 0
}

// sorter implements table.sort as a quicksort whose pivot is the median of the first, middle and
// last elements. Lua uses the same algorithm, so equal elements end up in the same order and the
// comparator is called the same number of times.
type sorter struct {
	thread
	less   *lua.LFunction
	values []lua.LValue
}

// sort sorts the values from low to high, inclusive.
func (s *sorter) sort(low, high int) {
	v := s.values
	for low < high {
		if s.isLess(v[high], v[low]) {
			v[low], v[high] = v[high], v[low]
		}
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if s.isLess(v[middle], v[low]) {
			v[middle], v[low] = v[low], v[middle]
		} else if s.isLess(v[high], v[middle]) {
			v[middle], v[high] = v[high], v[middle]
		}
		if high-low == 2 {
			return
		}
		at := s.partition(low, high, middle)
		if at-low < high-at { // recurse into the smaller part to bound the depth
			s.sort(low, at-1)
			low = at + 1
		} else {
			s.sort(at+1, high)
			high = at - 1
		}
	}
}

// partition partitions the range around the element at middle and returns the pivot's final index.
// The elements at low and high must already be on the correct sides of the pivot.
func (s *sorter) partition(low, high, middle int) int {
	v := s.values
	pivot := v[middle]
	v[middle], v[high-1] = v[high-1], v[middle]
	i, j := low, high-1
	for {
		for i++; s.isLess(v[i], pivot); i++ {
			if i > high {
				s.fail("invalid order function for sorting")
			}
		}
		for j--; s.isLess(pivot, v[j]); j-- {
			if j < low {
				s.fail("invalid order function for sorting")
			}
		}
		if j < i {
			v[high-1], v[i] = v[i], v[high-1]
			return i
		}
		v[i], v[j] = v[j], v[i]
	}
}

func (s *sorter) isLess(a, b lua.LValue) bool {
	s.tick()
	if s.less == nil {
		return s.LessThan(a, b)
	}
	return lua.LVAsBool(s.apply(s.less, a, b))
}
