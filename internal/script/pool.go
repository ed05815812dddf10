package script

import "time"

// This file manages an engine's pool of machines. Each machine is charged through
// Options.CacheChanged for as long as it exists.

// idleTime is the minimum time for which an unused machine stays in the pool.
const idleTime = 5 * time.Second

// acquire returns an idle machine from the pool, or creates a new one. It prefers the first slots, so
// that the machines in the others become unused when the load drops.
func (e *Engine) acquire() *machine {
	for i := range e.idle {
		if vm := e.idle[i].Load(); vm != nil && e.idle[i].CompareAndSwap(vm, nil) {
			return vm
		}
	}
	// The arenas of a full pool may be half as large as the cache, and its instances a quarter.
	share := e.options.CacheBytes() / len(e.idle)
	vm := newVM(e.options, e.natives, min(share/2/arenaUnitBytes, maxArenaUnits))
	vm.instances.limit = max(1<<20, share/4)
	vm.instances.engine = e
	vm.generation = e.generation.Load()
	e.charge(vm, vm.bytes())
	e.machines.Add(1)
	e.scheduleRelease()
	return vm
}

// release returns a machine to the pool. It discards the machine instead if the machine is broken
// or stale, or if the pool is full.
func (e *Engine) release(vm *machine) {
	if !vm.broken && vm.generation == e.generation.Load() {
		e.charge(vm, vm.bytes())
		if !vm.used.Load() { // a store is slower than a load
			vm.used.Store(true)
		}
		for i := range e.idle {
			if e.idle[i].Load() == nil && e.idle[i].CompareAndSwap(nil, vm) {
				return
			}
		}
	}
	e.discard(vm)
}

// charge sets the amount of memory that is charged for a machine.
func (e *Engine) charge(vm *machine, bytes int) {
	if bytes != vm.charged {
		e.options.CacheChanged(bytes - vm.charged)
		vm.charged = bytes
	}
}

// discard releases the charges of a machine that is not in the pool.
func (e *Engine) discard(vm *machine) {
	vm.instances.charge(-vm.instances.bytes)
	e.charge(vm, 0)
	e.machines.Add(-1)
}

// discardIdle discards the pooled machines for which unwanted returns true.
func (e *Engine) discardIdle(unwanted func(*machine) bool) {
	for i := range e.idle {
		if vm := e.idle[i].Load(); vm != nil && unwanted(vm) && e.idle[i].CompareAndSwap(vm, nil) {
			e.discard(vm)
		}
	}
}

// scheduleRelease arranges for a call to releaseUnused. An engine without machines has no timer, so
// it does not have to be closed.
func (e *Engine) scheduleRelease() {
	if e.machines.Load() > 0 && e.releasing.CompareAndSwap(false, true) {
		time.AfterFunc(idleTime, e.releaseUnused)
	}
}

// releaseUnused discards the machines that have not run since its previous call.
func (e *Engine) releaseUnused() {
	e.discardIdle(func(vm *machine) bool { return !vm.used.Swap(false) })
	e.releasing.Store(false)
	e.scheduleRelease()
}
