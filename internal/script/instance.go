package script

import (
	"maps"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// An instance is the result of running a library's code in one machine: its callbacks, and all that they can
// reach. The machine keeps it, so that a call does not pay for the whole library. Each call must still start
// from the same state, so the machine undoes its changes. Lua has only two kinds of changeable state:
//
//   - Local variables of the library (upvalues) get their first values back.
//   - Tables are copy-on-write. A frozen table is empty, and its metatable leads to the content, as with
//     machine.seal. Before its first change, it is thawed: it becomes an ordinary table with a copy of the content.
type instance struct {
	callbacks map[string]*lua.LFunction
	variables map[*lua.Upvalue]lua.LValue // those that a function may assign to, with their first values
	contents  map[*lua.LTable]*lua.LTable // of the frozen tables
	thawed    []*lua.LTable               // by the current call
}

// instances are the libraries that a machine keeps.
type instances struct {
	byCode  map[*chunk]*instance
	engine  *Engine
	bytes   int        // of byCode
	room    int        // the limit of bytes
	current *instance  // of the running function; nil: none
	frozen  lua.LValue // the metatable of all frozen tables
}

func (vm *machine) openInstances() {
	vm.instances = instances{
		byCode: map[*chunk]*instance{},
		frozen: vm.module(nativesOf(map[string]function{"__index": baseRawGet, "__newindex": assignFrozen})),
	}
}

// callback returns a function of a library. It runs the library's code, unless the machine has kept the result.
func (vm *machine) callback(s *Script) (*lua.LFunction, *lua.ApiError) {
	all := &vm.instances
	all.current = all.byCode[s.chunk]
	if all.current != nil {
		return all.current.callbacks[s.function], nil
	}
	keep := all.fits(s.instanceBytes)
	if keep {
		vm.arena.exhaust()
	}
	registered, failure := vm.registerFunctions(s)
	if failure != nil {
		return nil, failure
	}
	if keep {
		all.current = all.freeze(registered.callbacks)
		all.byCode[s.chunk] = all.current
		all.charge(s.instanceBytes)
		vm.meter.grew = vm.reachable(idleBytes) > idleBytes // the instance itself is no reason to drop the machine
	}
	return registered.callbacks[s.function], nil
}

// fits reports whether the machine may keep another instance. Many machines together must not use up the budget.
func (all *instances) fits(bytes int) bool {
	shared := all.engine.options.CacheBytes() - int(all.engine.instanceBytes.Load())
	return bytes <= min(all.room-all.bytes, shared)
}

func (all *instances) charge(bytes int) {
	all.bytes += bytes
	all.engine.instanceBytes.Add(int64(bytes))
	all.engine.options.CacheChanged(bytes)
}

// drop must be called when the machine will not be used again.
func (all *instances) drop() { all.charge(-all.bytes) }

// libraryState lists all that the callbacks of a library can reach.
type libraryState struct {
	tables   []*lua.LTable
	closures []*lua.LFunction
	bytes    int // of an instance; math.MaxInt if no machine can keep it
}

func stateOf(callbacks map[string]*lua.LFunction) (state libraryState) {
	w := walk{seen: map[uintptr]bool{}}
	w.addCallbacks(callbacks)
	for len(w.todo) > 0 {
		v := w.pop()
		switch v := v.(type) {
		case *lua.LTable:
			if v.Metatable != lua.LNil { // it is the read-only table redis: a library's code has no setmetatable
				continue
			}
			state.tables = append(state.tables, v)
			w.bytes += tableBytes
		case *lua.LFunction:
			if !v.IsG {
				state.closures = append(state.closures, v)
			} else if len(v.Upvalues) > 0 { // an iterator of gmatch, whose position is hidden in Go
				return libraryState{bytes: math.MaxInt}
			}
		}
		w.contents(v)
	}
	state.bytes = w.bytes
	return state
}

// freeze makes an instance of callbacks that have not run yet.
func (all *instances) freeze(callbacks map[string]*lua.LFunction) *instance {
	state := stateOf(callbacks)
	in := &instance{
		callbacks: callbacks,
		variables: map[*lua.Upvalue]lua.LValue{},
		contents:  map[*lua.LTable]*lua.LTable{},
	}
	for _, t := range state.tables {
		in.contents[t] = new(*t)
		*t = lua.LTable{Metatable: all.frozen}
	}
	assigns := map[*lua.FunctionProto]bool{}
	for _, f := range state.closures {
		if _, known := assigns[f.Proto]; !known {
			assigns[f.Proto] = assignsUpvalue(f.Proto)
		}
		for _, variable := range f.Upvalues {
			value := variable.Value()
			*variable = lua.Upvalue{} // gopher-lua links it to other variables, whose memory is not counted
			variable.SetValue(value)
			if assigns[f.Proto] {
				in.variables[variable] = value
			}
		}
	}
	return in
}

// assignsUpvalue reports whether a function, or one inside it, assigns to a variable of an outer function.
func assignsUpvalue(p *lua.FunctionProto) bool {
	for _, inst := range instructions(p) {
		if opcode(inst) == lua.OP_SETUPVAL {
			return true
		}
	}
	return slices.ContainsFunc(p.FunctionPrototypes, assignsUpvalue)
}

// assignFrozen is t[key] = value for a frozen table. Unlike those of rawset, its errors have a position.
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

// thaw makes a frozen table an ordinary one until the end of the call. It ignores other tables.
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

// undoChanges restores the current instance at the end of a run.
func (all *instances) undoChanges() {
	in := all.current
	if in == nil {
		return
	}
	for variable, value := range in.variables {
		variable.SetValue(value)
	}
	for _, t := range in.thawed {
		*t = lua.LTable{Metatable: all.frozen}
	}
	in.thawed = in.thawed[:0]
	all.current = nil
}

// addChanges counts the values that the running function has stored in its library. They stay in memory even if
// only a frozen table leads to them.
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
