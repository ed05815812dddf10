//go:build linux && long

package faults

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/testkit/requests"
)

// This file generates the requests that memory_test.go sends. Each request is small but could make
// the server allocate a lot of memory, either by referring to one large element many times or by
// passing a large count or offset.
//
// For example, if a key holds a 500 KB string, an MGET that names it 600 times is only a few
// kilobytes long but asks for a 300 MB reply. The requests are derived from each command's declared
// syntax, so new commands are covered automatically. All keys share the hash tag {m}, which keeps
// them in one slot.

const (
	elementBytes = 500_000
	// repetitions * elementBytes is about twice the memory that the formula in docs/sizing.md
	// allows.
	repetitions = 600
)

var element = strings.Repeat("x", elementBytes)

// keyOfGroup maps a command group to the key that its commands are tried on. Commands in other
// groups are tried on keys of several types.
var keyOfGroup = map[string]string{
	"string": "{m}string", "bitmap": "{m}string", "hash": "{m}hash", "list": "{m}list", "set": "{m}set",
	"sorted-set": "{m}zset", "geo": "{m}zset", "stream": "{m}stream", "hyperloglog": "{m}hll",
	"bf": "{m}bloom", "json": "{m}json",
}

// fillKey returns the commands that reset key so that it holds one large element and a small one
// named "a".
func fillKey(key string) [][]string {
	return append([][]string{{"DEL", key, "{m}result"}}, map[string][][]string{
		"{m}string": {{"SET", key, element}},
		"{m}hash":   {{"HSET", key, "a", element}},
		"{m}list":   {{"RPUSH", key, element, "a"}},
		"{m}set":    {{"SADD", key, element, "a"}},
		"{m}zset":   {{"GEOADD", key, "1", "1", element, "1", "1", "a"}},
		"{m}stream": {{"XADD", key, "1", "a", element}, {"XGROUP", "CREATE", key, "a", "0"},
			{"XREADGROUP", "GROUP", "a", "a", "STREAMS", key, ">"}},
		"{m}hll":   {{"PFADD", key, "a"}},
		"{m}bloom": {{"BF.INSERT", key, "CAPACITY", "400000", "ITEMS", "a"}},
		"{m}json":  {{"JSON.SET", key, "$", `{"a":[[["` + element + `"]],1,true]}`}},
	}[key]...)
}

// amplifyingRequests returns the requests to try for a command and a key. Unless long is set, it
// returns only the requests with no options, with all options, and with each single option that
// adds a repeated argument or the request's first number.
func amplifyingRequests(spec *command.Spec, key string, long bool) (all [][]string) {
	// A huge number serves as an offset or length. A negative count makes commands such as
	// SRANDMEMBER repeat elements.
	numbers := []string{"300000000", "-600"}
	if long {
		numbers = append(numbers, "-300000000", "4000000", "4294967295", "9223372036854775807")
	}
	seen := map[string]bool{}
	for _, number := range numbers {
		variants := requests.For(spec, requests.Values{
			Key: key, Number: number, IsJSON: key == keyOfGroup["json"], Repetitions: repetitions,
		})
		plain := variants[0]
		for i, words := range variants {
			amplifies := len(words) > len(plain)+repetitions ||
				(slices.Contains(words, number) && !slices.Contains(plain, number))
			if line := strings.Join(words, " "); !seen[line] && (long || i < 2 || amplifies) {
				seen[line] = true
				all = append(all, words)
			}
		}
	}
	return all
}

// listFunctions is a script that returns the names of all functions that scripts can call.
const listFunctions = `local names = {}
for name, v in pairs(_G) do
	if type(v) == 'function' then names[#names + 1] = name end
	if type(v) == 'table' and name ~= '_G' and name ~= 'server' then
		for field, f in pairs(v) do
			if type(f) == 'function' then names[#names + 1] = name .. '.' .. field end
		end
	end
end
return names`

// callFunction returns a script that calls the named function with the given arguments and retains
// all results. The arguments may refer to s, a large string; t, a table that contains s many times;
// and wide, a nested table that contains one small table many times.
func callFunction(name, arguments string, long bool) string {
	calls := 1
	result := "#kept"
	if long {
		calls = 20
		result = "kept"
	}
	return fmt.Sprintf(`local s, t, wide, kept = ('x'):rep(%d), {}, {1}, {}
for i = 1, %d do t[i] = s end
t[#t] = 1 -- otherwise table.sort compares for seconds
for i = 1, 14 do wide = {wide, wide, wide, wide} end
for i = 1, %d do kept[i] = {pcall(%s, %s)} end
return %s`, elementBytes, repetitions, calls, name, arguments, result)
}

// scriptArguments are the argument lists that each script function is called with.
var scriptArguments = []string{
	"t", "wide", "unpack(t)", "s, 600", "t, s", "s, '.+', ('%0'):rep(600)", "('%q'):rep(600), unpack(t)",
	"('s'):rep(600), unpack(t)", "'ECHO', unpack(t)", "'PUBLISH', 'a', s", "('f(function() end)'):rep(2e4)",
	"'[' .. ('{},'):rep(1e5) .. '1]'", "{}, 60000, 1",
}
