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
