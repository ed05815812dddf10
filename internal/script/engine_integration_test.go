//go:build integration || long

package script

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file continues engine_test.go with tests that are too slow to run by default.

// Each script in the list exceeds MaxMemory in a different way and must be aborted. Garbage does
// not count toward the limit.
func TestMemory_IsBounded(t *testing.T) {
	e := New(Options{MaxMemory: 16 << 20})
	for _, source := range []string{
		"return ('x'):rep(1e9)",
		"local s = 'x' while true do s = s .. s end",
		"local t = {} while true do t[#t + 1] = {} end",
		"local t = {} while true do t[#t + 1] = ('x'):rep(1000) .. #t end",
		"local t, i = {}, 0 while true do i = i + 1 t['k' .. i] = i end",
		"local t = {} for i = 1, 1e9 do local x = {} x[60000] = 1 t[i] = x end",
		"local f while true do local g = f f = function() return g end end",
		"local t = {} while true do local co = coroutine.create(function() end) t[#t + 1] = co end",
		"local t = {} while true do t[#t + 1] = cjson.decode('[1,2,3]') end",
		"local s = {} for i = 1, 1e6 do s[i] = 'xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx' end while true do s = {table.concat(s), table.concat(s), table.concat(s)} end",
		"while true do loadstring('return 1') end",
	} {
		w := resp.Writer{Proto: 2}
		e.Run(&w, load(t, e, source), Input{Call: echo})
		if !strings.HasPrefix(string(w.Buf), "-ERR not enough memory script: ") {
			t.Errorf("Run(%s) replied %.200q, want an out-of-memory error", source, w.Buf)
		}
	}
	if got := evaluate(e, "local s for i = 1, 3000 do s = ('x'):rep(100000) end return #s"); got != ":100000\r\n" {
		t.Errorf("a script that creates only garbage replied %q, want 100000", got)
	}
}

// The script's edits leave the numbers 1 to 199,999, which take 1,288,887 bytes
// when joined with commas.
func TestRun_LongArraysKeepTheirLength(t *testing.T) {
	source := `local t = {} for i = 1, 200000 do t[#t + 1] = i end
		table.insert(t, 'x') table.insert(t, 1, 'first') local last = table.remove(t) table.remove(t, 1) t[#t] = nil
		local n = 0 for i, v in ipairs(t) do n = n + 1 end
		return {#t, n, last, select(2, pcall(unpack, t)), #table.concat(t, ',')}`
	want := "*5\r\n:199999\r\n:199999\r\n$1\r\nx\r\n$26\r\ntoo many results to unpack\r\n:1288887\r\n"
	if got := evaluate(New(Options{}), source); got != want {
		t.Errorf("a script with a long array replied %q, want %q", got, want)
	}
	// Huge indexes must be stored in the hash part, and do not count toward the length.
	if got := evaluate(New(Options{}), "local t = {} t[50000000] = 1 t[12345678] = 2 return {#t, t[50000000] + t[12345678]}"); got != "*2\r\n:0\r\n:3\r\n" {
		t.Errorf("a script with large integer keys replied %q, want [0 3]", got)
	}
}
