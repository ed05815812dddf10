package script

import (
	"math/rand/v2"
	"testing"
)

// Random assignments must leave a table with the same contents as a Go map, and with a length that
// is a border: t[#t] is not nil, unless #t is 0, and t[#t + 1] is nil.
func TestTable_BehavesLikeAMap(t *testing.T) {
	vm := newVM(Options{MaxMemory: 1 << 30}, newNatives(), maxArenaUnits)
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		vm.begin(&Input{Budget: unlimited{}})
		L := vm.main
		table, model := L.newTable(random.IntN(5), random.IntN(12)), map[string]value{}
		L.push(table.value())
		keys, removals := 1+random.IntN(200), random.IntN(70)
		for step := range 300 {
			n := random.IntN(keys)
			key := []value{
				integer(n), integer(n), integer(table.length()), integer(table.length() + 1),
				num(float64(n) + 0.5), str("k" + numberText(float64(n))),
			}[random.IntN(6)]
			name, _ := toText(key)
			v := integer(step)
			model[name] = v
			if random.IntN(100) < removals {
				v = nilValue
				delete(model, name)
			}
			L.set(table, key, v)
			visited := 0
			for key, v := range table.pairs() {
				visited++
				if name, _ := toText(key); model[name] != v || table.get(key) != v {
					t.Fatalf("seed %d, step %d: key %s has the wrong value", seed, step, name)
				}
			}
			length := table.length()
			isBorder := (length == 0 || !table.getInt(length).isNil()) && table.getInt(length+1).isNil()
			if visited != len(model) || !isBorder {
				t.Fatalf("seed %d, step %d: got %d keys and length %d, want %d keys and a border",
					seed, step, visited, length, len(model))
			}
		}
		vm.end()
	}
}

// Key 5 is stored as an entry, although it directly follows the array part.
func TestTable_KeysCanBeAssignedDuringATraversal(t *testing.T) {
	const source = `local t, n = {x = 0, [5] = 5, y = 0, z = 0}, 0
		for i = 1, 4 do t[i] = i end
		for k in pairs(t) do t[k] = 1 n = n + 1 end
		for k in pairs(t) do t[k] = nil n = n + 1 end
		return {n, next(t) == nil}`
	if got := evaluate(New(Options{}), source); got != "*2\r\n:16\r\n:1\r\n" {
		t.Errorf("two traversals of 8 keys replied %q, want [16 1]", got)
	}
}
