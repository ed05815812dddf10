package script

import (
	"maps"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// An instance is the result of running the code of a function library (as passed to FUNCTION LOAD)
// in one machine, which is a reusable Lua state. It consists of the registered callbacks and
// everything that is reachable from them. The machine caches the instance so that it does not have
// to run the whole library again for every call.
//
// Every call must nevertheless start from the same state, so the machine undoes a call's changes
// afterward. Lua has only two kinds of mutable state:
//   - The library's local variables (upvalues) are reset to their initial values.
//   - Tables are copy-on-write. A frozen table is an empty proxy whose metatable forwards reads to
//     the real contents. On the first write the table is thawed, which turns it into an ordinary
//     table with a copy of the contents.
//
// For example, suppose that a library declares "local seen = {}" and its function executes "seen.x
// = 1". Because the proxy is empty, Lua calls its __newindex metamethod, assignFrozen, which thaws
// the table and then assigns to it. After the call, undoChanges turns the table back into a proxy,
// so the next call finds seen.x to be nil again.
type instance struct {
	callbacks map[string]*lua.LFunction
	variables map[*lua.Upvalue]lua.LValue // initial values of the assignable upvalues
	contents  map[*lua.LTable]*lua.LTable // real contents of each frozen table
	thawed    []*lua.LTable               // tables thawed by the current call
}

// instances is a machine's cache of library instances.
type instances struct {
	byCode  map[*chunk]*instance
	engine  *Engine
	bytes   int        // total size of the instances in byCode
	limit   int        // upper limit for bytes
	current *instance  // instance of the running function, or nil
	frozen  lua.LValue // metatable shared by all frozen tables
}

// openInstances initializes the machine's instance cache.
func (vm *machine) openInstances() {
	vm.instances = instances{
		byCode: map[*chunk]*instance{},
		frozen: vm.module(nativesOf(map[string]function{"__index": baseRawGet, "__newindex": assignFrozen})),
	}
}

// callback returns the Lua function for the library function s. It runs the library's code first,
// unless the machine has a cached instance.
func (vm *machine) callback(s *Script) (*lua.LFunction, *lua.ApiError) {
	cache := &vm.instances
	cache.current = cache.byCode[s.chunk]
	if cache.current != nil {
		return cache.current.callbacks[s.function], nil
	}
	cacheable := cache.fits(s.instanceBytes)
	if cacheable {
		// A cached instance outlives this run, so its values must not come from the arena, which
		// the next run reuses.
		vm.arena.exhaust()
	}
	registered, failure := vm.registerFunctions(s)
	if failure != nil {
		return nil, failure
	}
	if cacheable {
		cache.current = cache.freeze(registered.callbacks)
		cache.byCode[s.chunk] = cache.current
		cache.charge(s.instanceBytes)
		// A machine is discarded after its run if meter.grew is set, which means that it retained
		// more than idleBytes. Measure again now that the instance is frozen, so that the cached
		// instance alone does not cause this.
		vm.meter.grew = vm.reachable(idleBytes) > idleBytes
	}
	return registered.callbacks[s.function], nil
}

// fits reports whether the machine may cache another instance of the given size. It checks both the
// machine's own limit and an engine-wide limit, so that many machines together cannot exhaust the
// memory budget.
func (c *instances) fits(bytes int) bool {
	shared := c.engine.options.CacheBytes() - int(c.engine.instanceBytes.Load())
	return bytes <= min(c.limit-c.bytes, shared)
}

// charge adds bytes, which may be negative, to the machine's and the engine's totals.
func (c *instances) charge(bytes int) {
	c.bytes += bytes
	c.engine.instanceBytes.Add(int64(bytes))
	c.engine.options.CacheChanged(bytes)
}

// drop releases the memory charged for the instances. It must be called when the machine is
// discarded.
func (c *instances) drop() { c.charge(-c.bytes) }

// libraryState lists the mutable objects that are reachable from a library's callbacks.
type libraryState struct {
	tables   []*lua.LTable
	closures []*lua.LFunction
	bytes    int // size of an instance, or math.MaxInt if it cannot be cached
}

// stateOf finds all tables and Lua closures that are reachable from callbacks.
func stateOf(callbacks map[string]*lua.LFunction) (state libraryState) {
	w := walk{seen: map[uintptr]bool{}}
	w.addCallbacks(callbacks)
	for len(w.todo) > 0 {
		v := w.pop()
		switch v := v.(type) {
		case *lua.LTable:
			// Library code cannot call setmetatable, so this must be the read-only redis table.
			if v.Metatable != lua.LNil {
				continue
			}
			state.tables = append(state.tables, v)
			w.bytes += tableBytes
		case *lua.LFunction:
			// IsG is set for functions that are implemented in Go.
			if !v.IsG {
				state.closures = append(state.closures, v)
			} else if len(v.Upvalues) > 0 { // a gmatch iterator, whose state is in Go and cannot be reset
				return libraryState{bytes: math.MaxInt}
			}
		}
		w.scan(v)
	}
	state.bytes = w.bytes
	return state
}

// freeze creates an instance from callbacks that have not been called yet.
func (c *instances) freeze(callbacks map[string]*lua.LFunction) *instance {
	state := stateOf(callbacks)
	in := &instance{
		callbacks: callbacks,
		variables: map[*lua.Upvalue]lua.LValue{},
		contents:  map[*lua.LTable]*lua.LTable{},
	}
	for _, t := range state.tables {
		// Move the contents to a new table, and turn t into the proxy in place, so that existing
		// references to t stay valid.
		in.contents[t] = new(*t)
		*t = lua.LTable{Metatable: c.frozen}
	}
	assigns := map[*lua.FunctionProto]bool{}
	for _, f := range state.closures {
		if _, known := assigns[f.Proto]; !known {
			assigns[f.Proto] = assignsUpvalue(f.Proto)
		}
		for _, variable := range f.Upvalues {
			value := variable.Value()
			*variable = lua.Upvalue{} // unlink it from other upvalues, whose memory is not counted
			variable.SetValue(value)
			if assigns[f.Proto] {
				in.variables[variable] = value
			}
		}
	}
	return in
}

// assignsUpvalue reports whether p, or any function nested in it, assigns to a variable of an
// enclosing function.
func assignsUpvalue(p *lua.FunctionProto) bool {
	for _, inst := range instructions(p) {
		if opcode(inst) == lua.OP_SETUPVAL {
			return true
		}
	}
	return slices.ContainsFunc(p.FunctionPrototypes, assignsUpvalue)
}

// assignFrozen implements t[key] = value for a frozen table. It differs from rawset only in that
// its errors include a position.
func assignFrozen(L thread) int {
	key := L.Get(2)
	if key == lua.LNil {
		L.fail("table index is nil")
	}
	if n, ok := key.(lua.LNumber); ok && math.IsNaN(float64(n)) {
		L.fail("table index is NaN")
	}
	return baseRawSet(L)
}

// thaw turns a frozen table into an ordinary one until the current call returns. It does nothing if
// t is not frozen.
func (L thread) thaw(t *lua.LTable) {
	if t.Metatable != L.instances.frozen {
		return
	}
	in := L.instances.current
	from := fieldsOf(in.contents[t])
	L.reserve(slotBytes*len(from.array) + entryBytes*len(from.keys))
	in.thawed = append(in.thawed, t)
	*fieldsOf(t) = tableFields{
		Metatable: lua.LNil,
		array:     slices.Clone(from.array),
		dict:      maps.Clone(from.dict),
		strdict:   maps.Clone(from.strdict),
		keys:      slices.Clone(from.keys),
		k2i:       maps.Clone(from.k2i),
	}
}

// undoChanges restores the current instance to its initial state at the end of a run.
func (c *instances) undoChanges() {
	in := c.current
	if in == nil {
		return
	}
	for variable, value := range in.variables {
		variable.SetValue(value)
	}
	for _, t := range in.thawed {
		*t = lua.LTable{Metatable: c.frozen}
	}
	in.thawed = in.thawed[:0]
	c.current = nil
}

// addChanges counts the values that the running function has stored in its library. They must be
// added explicitly, because they stay in memory even if they are reachable only through a frozen
// table.
func (w *walk) addChanges(in *instance) {
	for variable := range in.variables {
		w.add(variable.Value())
	}
	for _, t := range in.thawed {
		w.add(t)
	}
}

func (w *walk) addCallbacks(callbacks map[string]*lua.LFunction) {
	for name, callback := range callbacks {
		w.bytes += entryBytes + len(name)
		w.add(callback)
	}
}
