package blocking

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// A worker plays the front end of one blocking command. It performs one step at a time, so that the
// test controls how the steps of different commands interleave.
type worker struct {
	request.Waiter
	keys    []string
	woken   bool
	attempt [][]byte // the command that Next has returned, if it has not been executed yet
}

// This test runs random pushes, pops, blocking commands and disconnects. A command may be blocked
// on a key only if other commands are about to take all of the key's elements.
func TestWait_NeverBlocksBesideAnUnclaimedElement(t *testing.T) {
	f := newFixture(t, enginetest.Standalone(t))
	write := func(format string, args ...any) { enginetest.Write(t, f.data, fmt.Sprintf(format, args...)) }
	runs := 0
	property.Check(t, func(t *rapid.T) {
		runs++
		allKeys := strings.Fields(fmt.Sprintf("{%[1]d}a {%[1]d}b {%[1]d}c", runs))
		key := rapid.SampledFrom(allKeys)
		isStream := rapid.Bool().Draw(t, "streams")
		push := "RPUSH %s x"
		pop := "LPOP %s"
		if isStream {
			push = "XADD %s * f v"
			pop = "XREADGROUP GROUP g c COUNT 1 STREAMS %s >"
			for _, key := range allKeys {
				write("XGROUP CREATE %s g $ MKSTREAM", key)
				write(pop, key) // creates the consumer
			}
		}
		elements := map[string]int{}
		var workers []*worker
		leave := func(w *worker, served bool) {
			w.Leave(served)
			workers = slices.DeleteFunc(workers, func(other *worker) bool { return other == w })
		}
		defer func() {
			for len(workers) > 0 {
				leave(workers[0], false)
			}
		}()
		// step executes the worker's attempt, if it has one, and otherwise checks its keys.
		step := func(w *worker) {
			if w.attempt == nil {
				w.woken = false
				w.attempt, _ = w.Next(f.data.Node.Now())
				return
			}
			served := false
			for _, key := range allKeys {
				if elements[key] > 0 && bytes.Contains(bytes.Join(w.attempt, nil), []byte(key)) {
					elements[key]--
					write(pop, key)
					served = true
				}
			}
			w.Attempted()
			w.attempt = nil
			w.woken = true
			if served {
				leave(w, true)
			}
		}
		withWorker := func(do func(*worker)) func(*rapid.T) {
			return func(t *rapid.T) {
				if len(workers) > 0 {
					do(workers[rapid.IntRange(0, len(workers)-1).Draw(t, "worker")])
				}
			}
		}
		isActive := func(w *worker) bool { return w.woken || w.attempt != nil }
		// The function named "" is the invariant, which rapid checks after each of the others.
		t.Repeat(map[string]func(*rapid.T){
			"push": func(t *rapid.T) {
				key := key.Draw(t, "key")
				elements[key]++
				write(push, key)
			},
			"pop": func(t *rapid.T) {
				key := key.Draw(t, "key")
				elements[key] = max(elements[key]-1, 0)
				write(pop, key)
			},
			"block": func(t *rapid.T) {
				w := &worker{keys: rapid.SliceOfN(key, 1, 3).Draw(t, "keys")}
				keys := strings.Join(w.keys, " ")
				line := "BLPOP " + keys + " 0"
				if isStream {
					line = "XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS " + keys + strings.Repeat(" >", len(w.keys))
				}
				w.Waiter = f.Wait(&f.client.Request(line).Commands[0], func() { w.woken = true })
				workers = append(workers, w)
				step(w)
			},
			"step": withWorker(func(w *worker) {
				if isActive(w) {
					step(w)
				}
			}),
			"disconnect": withWorker(func(w *worker) { leave(w, false) }),
			"": func(t *rapid.T) {
				for i, key := range allKeys {
					var active, blocked int
					for _, w := range workers {
						switch {
						case !slices.Contains(w.keys, key):
						case isActive(w):
							active++
						default:
							blocked++
						}
					}
					// Consumers are woken one after the other, so one of them may be waiting for its
					// turn behind any active command.
					mayAwaitTurn := isStream && slices.ContainsFunc(workers, isActive)
					unclaimed := elements[key] > active && !mayAwaitTurn
					if blocked > 0 && unclaimed {
						t.Fatalf("%d commands are blocked on key %d, which has %d elements for %d active commands",
							blocked, i, elements[key], active)
					}
				}
			},
		})
	})
	if !f.queues.Empty() {
		t.Error("wait queues remain after all commands have left, want none")
	}
}
