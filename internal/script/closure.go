package script

// A closure is a function value. A variable that is never assigned after its declaration is copied
// into upvalues. Any other variable is shared through a cell.
type closure struct {
	proto    *prototype
	upvalues []value
	mark     uint32 // see walk
}

// A cell is a variable that several closures share. While the variable is in scope, the cell is open
// and refers to a slot in the stack of owner. After that, the cell holds the variable itself.
type cell struct {
	ref    *value
	closed value
	owner  *thread
	next   *cell // see thread.open
	slot   int
	mark   uint32 // see walk
}

// allocateClosure returns a closure of p whose n upvalues are nil.
func (L *thread) allocateClosure(p *prototype, n int) *closure {
	a := &L.arena
	pooled := a.open && len(a.closures) < cap(a.closures)
	upvalues := allocate(L, &a.values, n, pooled)
	fn := &allocate(L, &a.closures, 1, pooled)[0]
	fn.proto, fn.upvalues = p, upvalues
	return fn
}

// newClosure creates a function from p, which is nested in the function f, and stores it in a slot.
func (L *thread) newClosure(f *frame, p *prototype, slot int) {
	fn := L.allocateClosure(p, len(p.captures))
	upvalues := fn.upvalues
	L.stack[slot] = fn.value() // first, because a local function can capture itself
	for i := range upvalues {
		switch c := &p.captures[i]; {
		case !c.local:
			upvalues[i] = f.fn.upvalues[c.index]
		case c.shared:
			upvalues[i] = L.cellAt(f.base + c.index).value()
		default:
			upvalues[i] = L.stack[f.base+c.index]
		}
	}
}

// cellAt returns the cell for the variable in a slot, and creates it if there is none.
func (L *thread) cellAt(slot int) *cell {
	link := &L.open
	for *link != nil && (*link).slot > slot {
		link = &(*link).next
	}
	if *link == nil || (*link).slot < slot {
		c := &allocate(L, &L.arena.cells, 1, L.arena.open)[0]
		*c = cell{ref: &L.stack[slot], owner: L, next: *link, slot: slot}
		*link = c
	}
	return *link
}

// closeCells moves the shared variables from slot up into their cells.
func (L *thread) closeCells(slot int) {
	for c := L.open; c != nil && c.slot >= slot; c = L.open {
		L.open = c.next
		*c = cell{ref: &c.closed, closed: *c.ref}
	}
}
