package proxy

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/verify/property"
)

// Whatever the keys and the order of the answers: two tasks with a key in common are
// never out at once, those of one key go in the order of their arrival, and all go.
func TestOrder_RequestsThatShareAKeyGoOneAfterTheOther(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var o order
		var running []*forward
		sent := map[uint64][]int{} // numbers of the tasks sent, by key
		number := map[*forward]int{}
		send := func(f *forward) {
			for _, other := range running {
				for _, key := range f.keys {
					if slices.Contains(other.keys, key) {
						t.Fatalf("task %d is sent while %d with the same key is out", number[f], number[other])
					}
				}
			}
			running = append(running, f)
			for _, key := range slices.Compact(slices.Sorted(slices.Values(f.keys))) {
				sent[key] = append(sent[key], number[f])
			}
		}
		answer := func(i int) {
			done := running[i]
			running = slices.Delete(running, i, i+1)
			for _, next := range o.remove(done, nil) {
				send(next)
			}
		}
		added := 0
		steps := rapid.SliceOfN(rapid.IntRange(0, 2), 1, 60).Draw(t, "steps")
		for _, step := range steps {
			if step == 0 && len(running) > 0 {
				answer(rapid.IntRange(0, len(running)-1).Draw(t, "answered"))
				continue
			}
			next := &forward{place: place{keys: rapid.SliceOfN(rapid.Uint64Range(1, 5), 1, 4).Draw(t, "keys")}}
			number[next] = added
			added++
			if o.add(next) == nil {
				send(next)
			}
		}
		for len(running) > 0 {
			answer(rapid.IntRange(0, len(running)-1).Draw(t, "answered"))
		}
		all := map[int]bool{}
		for key, numbers := range sent {
			if !slices.IsSorted(numbers) {
				t.Fatalf("requests for key %d went in the order %v", key, numbers)
			}
			for _, n := range numbers {
				all[n] = true
			}
		}
		if len(all) != added {
			t.Fatalf("%d of %d requests were sent", len(all), added)
		}
		if len(o.last) != 0 {
			t.Fatalf("%d keys are remembered though nothing is out", len(o.last))
		}
	})
}

func TestOrder_OnlyAWaitingRequestOfOneKeyTakesOthersIn(t *testing.T) {
	var o order
	request := func(keys ...uint64) *forward { return &forward{place: place{keys: keys}} }
	o.add(request(1))
	if o.waiting(1) != nil {
		t.Error("a request that was sent may have been answered by now")
	}
	second := request(1)
	o.add(second)
	if o.waiting(1) != second {
		t.Error("the waiting request is not found")
	}
	o.add(request(1, 2))
	if o.waiting(1) != nil || o.waiting(2) != nil {
		t.Error("a request of two keys was offered")
	}
}
