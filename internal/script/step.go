package script

// step executes an instruction that interpret has returned, except for opCall. Calling a function or
// a metamethod may move the stack and the frames, after which r and f must not be used.
func (L *thread) step(i *instruction) {
	f := &L.frames[L.depth]
	p, base := f.fn.proto, f.base
	b, c := int(i.b), int(i.c)
	slot := base + int(i.a)
	listEnd := L.top // set by the previous instruction, if this one takes allResults values
	L.top = base + p.registers
	r := L.registers(f)
	var result value
	switch i.op {
	case opGetGlobal:
		result = L.index(L.environment.value(), p.constants[c], noRegister)
	case opGetTable, opGetField:
		result = L.index(r[b], r.operand(p, c), b)
	case opSelf:
		object, key := r[b], r.operand(p, c)
		r[i.a+1] = object // first, so that a sweep sees it
		result = L.index(object, key, b)
	case opNewTable:
		result = L.newTable(c, b).value()
	case opAdd, opSubtract, opMultiply, opDivide, opModulo, opPower:
		result = L.arithmetic(i.op, r.operand(p, b), r.operand(p, c), b, c)
	case opNegate:
		result = L.arithmetic(i.op, r[b], r[b], b, b)
	case opLength:
		result = L.length(r[b], b)
	case opConcat:
		result = L.concat(base, b, c)
	case opClosure:
		L.newClosure(f, p.nested[c], slot)
		L.defineMore(f, r)
		return
	case opForNext:
		if L.iterate(slot, b) {
			L.jump(c)
		}
		return
	case opSetTable, opSetField:
		L.assign(r[i.a], r.operand(p, b), r.operand(p, c), int(i.a))
		return
	case opEqual, opLess, opLessEqual:
		if L.compare(i.op, r.operand(p, b), r.operand(p, c)) != (i.a != 0) {
			L.jump(1)
		}
		return
	default:
		L.perform(f, i, listEnd)
		return
	}
	L.stack[slot] = result
}

// defineMore executes the function definitions that follow, without returning to the interpreter.
// Many scripts begin with dozens of them, either as local functions or as the fields of a table.
func (L *thread) defineMore(f *frame, r *registers) {
	for p := f.fn.proto; ; {
		switch i := p.code[f.pc]; {
		case i.op == opClosure:
			f.pc++
			L.newClosure(f, p.nested[i.c], f.base+int(i.a))
		case i.op == opSetField && r[i.a].is(kindTable) && r[i.a].table().isPlain():
			f.pc++
			L.touch(p.constants[^i.b])
			L.setEntry(r[i.a].table(), p.constants[^i.b], r.operand(p, int(i.c)))
		default:
			return
		}
	}
}

// perform continues step for the instructions that work on several registers or on other variables.
func (L *thread) perform(f *frame, i *instruction, listEnd int) {
	b, c := int(i.b), int(i.c)
	slot := f.base + int(i.a)
	// list returns the b values that start at first.
	list := func(first int) []value {
		if b != allResults {
			return L.stack[first : first+b]
		}
		L.top = listEnd
		L.scan(valueBytes * (listEnd - first))
		return L.stack[first:listEnd]
	}
	switch i.op {
	case opSetUpvalue:
		*f.fn.upvalues[b].cell().ref = L.stack[slot]
	case opSetGlobal:
		L.assign(L.environment.value(), f.fn.proto.constants[c], L.stack[slot], noRegister)
	case opSetList:
		L.setList(L.stack[slot].table(), c, list(slot+1))
	case opTailCall:
		L.top = slot + 1 + len(list(slot+1))
		L.tailCall(f, slot)
	case opReturn:
		results := list(slot)
		L.meter.stepsLeft += c
		L.closeCells(f.base)
		L.finishCall(results)
	case opClose:
		L.closeCells(slot)
	case opVararg:
		extra := L.stack[f.slot+1+f.fn.proto.parameters : f.base]
		if c == allResults {
			c = len(extra)
			L.scan(valueBytes * c)
		}
		L.ensureStack(slot + c)
		L.top = slot + c
		clear(L.stack[slot+copy(L.stack[slot:L.top], extra) : L.top])
	case opForPrepare:
		for j, name := range [...]string{"initial value", "limit", "step"} {
			n, ok := L.toNumber(L.stack[slot+j])
			if !ok {
				L.runtimeError("'for' %s must be a number", name)
			}
			L.stack[slot+j] = num(n)
		}
		L.stack[slot] = num(L.stack[slot].number() - L.stack[slot+2].number())
		L.jump(c)
	}
}

func (L *thread) jump(offset int) {
	L.frames[L.depth].pc += offset
	L.meter.stepsLeft += offset
}

// setList stores values in a new table, after its first offset elements.
func (L *thread) setList(t *table, offset int, values []value) {
	if size := offset + len(values); size > cap(t.array) {
		L.resizeArray(t, size)
	}
	for i, v := range values {
		t.setElement(offset+i+1, v)
	}
}

// tailCall replaces f with a call of the value in slot. A native function is called in the ordinary
// way, so that its errors have a position. The next instruction then returns its results.
func (L *thread) tailCall(f *frame, slot int) {
	if !L.stack[slot].is(kindFunction) {
		L.useCallMetamethod(slot)
	}
	if L.stack[slot].closure().proto.native != nil {
		L.call(slot, allResults)
		return
	}
	caller := *f
	L.meter.stepsLeft += int(f.fn.proto.code[f.pc].c) // the refund of the return instruction
	L.closeCells(f.base)
	L.top = f.slot + copy(L.stack[f.slot:], L.stack[slot:L.top])
	L.depth--
	L.call(caller.slot, caller.results)
	L.frames[L.depth].tailCalls = caller.tailCalls + 1
}

// iterate sets the variables of a generic for loop whose state starts at slot, and reports whether
// the loop continues. A loop over next keeps a cursor, and need not look up the previous key.
func (L *thread) iterate(slot, variables int) bool {
	s := L.stack[slot : slot+5]
	overTable := s[1].is(kindTable) && variables <= 2
	if overTable && s[0] == L.pairsStep && (s[2].isNil() || s[2].kind() == kindCursor) {
		key, v, position := L.next(s[1].table(), s[2].position())
		s[2] = cursor(position)
		s[3], s[4] = key, v
		return !s[3].isNil()
	}
	if overTable && s[0] == L.ipairsStep && (s[2] == num(0) || s[2].index() > 0) {
		s[2] = num(s[2].number() + 1)
		s[3], s[4] = s[2], s[1].table().get(s[2])
		return !s[4].isNil()
	}
	L.top = slot + 3
	L.invoke(L.pushAll(s[:3]...)-1, variables)
	L.stack[slot+2] = L.stack[slot+3]
	return !L.stack[slot+2].isNil()
}

// next is like table.next, but charges for the removed keys that it skips.
func (L *thread) next(t *table, position int) (key, v value, after int) {
	key, v, after = t.next(position)
	L.meter.stepsLeft -= (after - position) / 8
	return key, v, after
}
