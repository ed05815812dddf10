package script

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// These tests run each script twice: normally, and on a machine that measures and sweeps at every
// allocation outside a tiny arena. The replies must be equal. To search for longer, use:
//
//	go test -gcflags=-d=checkptr -run '^$' -fuzz FuzzScript

// A sweepCheck holds the two engines, whose machines are reused for all scripts.
type sweepCheck struct {
	normal, swept *Engine
	time          time.Duration // Quota.Time
}

func newSweepCheck() sweepCheck {
	// A negative base limit keeps meter.measureAt below every usage.
	c := sweepCheck{normal: New(Options{}), swept: New(Options{MaxMemory: math.MinInt / 2})}
	c.swept.natives = c.normal.natives // they are constants of the compiled scripts
	return c
}

// run returns the reply of s, or "" if s exceeds a quota that also bounds its memory.
func (c sweepCheck) run(t *testing.T, e *Engine, s *Script) string {
	w := resp.Writer{Proto: 3}
	err := e.Run(&w, s, Input{
		Keys: [][]byte{[]byte("k")}, Args: [][]byte{[]byte("7"), nil}, Call: echo,
		Quota: &Quota{Steps: 50_000, Time: c.time}, MemoryLimit: func(int) int { return 1 << 30 },
	})
	if _, stopped := err.(*StopError); stopped {
		t.Fatalf("%s\nwas aborted with %v, want a reply or ErrQuota", s.source, err)
	}
	return string(w.Buf)
}

// compare runs source on both engines, and reports whether it got two replies. Each pair of bits in
// sizes selects the size of a slab of the tiny arena.
func (c sweepCheck) compare(t *testing.T, source string, sizes uint16) bool {
	s, err := c.normal.Load(source)
	if err != nil {
		if strings.Contains(err.Error(), "cannot compile: internal") {
			t.Fatalf("%s\nLoad failed with %v, want no internal error", source, err)
		}
		return false
	}
	size := func(slab int) int { return []int{0, 3, 12, 200}[sizes>>(2*slab)&3] }
	vm := c.swept.acquire()
	vm.arena = arena{
		tables: make([]table, 0, 4*size(0)), closures: make([]closure, 0, 4*size(1)),
		cells: make([]cell, 0, size(2)), values: make([]value, 0, size(3)),
		entries: make([]entry, 0, size(4)), indexes: make([]int32, 0, size(5)), bytes: make([]byte, 0, size(6)),
	}
	vm.main = vm.newThread() // growing the stack also causes a sweep
	c.swept.release(vm)
	want, got := c.run(t, c.normal, s), c.run(t, c.swept, s)
	if got != want && got != "" && want != "" {
		t.Fatalf("%s\nwith arena sizes %#x replied\n%.2000q, want\n%.2000q", source, sizes, got, want)
	}
	return got != "" && want != ""
}

func TestSweep_KeepsTheValuesOfRecordedScripts(t *testing.T) {
	c := newSweepCheck()
	for _, sizes := range []uint16{0x3f, 0x57f, 0xabf, 0xfff} {
		for _, r := range readRecords(t) {
			c.compare(t, r.script, sizes)
		}
	}
}

func TestSweep_KeepsTheValuesOfRandomPrograms(t *testing.T) {
	const programs = 400
	c := newSweepCheck()
	compared := 0
	for seed := range uint64(programs) {
		if c.compare(t, randomProgram(seed), uint16(seed*40503)) {
			compared++
		}
	}
	if compared < programs/2 {
		t.Errorf("%d of %d programs compiled and finished, want at least half", compared, programs)
	}
}

// FuzzScript mutates source text. It also runs a random program, because few mutations compile.
func FuzzScript(f *testing.F) {
	for i, source := range []string{
		"local t = {} for i = 1, 10 do t[i] = i % 3 end table.sort(t) return table.concat(t, ',')",
		"return redis.call('ECHO', ('x'):rep(3):gsub('(x)', '%1y'))",
		"local co = coroutine.wrap(function(a) coroutine.yield(a) error({err='E x'}) end) return {co(1), pcall(co)}",
		`return cjson.encode(cjson.decode('{"a":[1,{}]}')) .. cmsgpack.pack({1, {b = 2}}) .. struct.pack('>I2s', 5, 'x')`,
		"while true do loadstring('return ...')() end",
	} {
		f.Add(source, uint64(i), uint16(0x3f))
	}
	for i, s := range shapes {
		f.Add(s.script(3), uint64(i), uint16(0x57f))
	}
	c := newSweepCheck()
	c.time = 20 * time.Millisecond // sweeping at every allocation can take quadratic time
	f.Fuzz(func(t *testing.T, source string, seed uint64, sizes uint16) {
		c.compare(t, source, sizes)
		c.compare(t, randomProgram(seed^uint64(len(source))<<32^uint64(sizes)<<48), sizes)
	})
}

// grammar lists the alternatives for each placeholder of a random program. E is any expression, T
// probably a table, F a function, Q a string, K a key, V a variable, D a call depth and S a statement.
// The first three alternatives of each end the recursion.
var grammar = map[byte][]string{
	'D': {"0", "1", "2", "@D + @D", "@D + 3", "@D + 7"},
	'V': {"a", "b", "c"},
	'K': {"1", "2", "'x'", "3", "5", "9", "-0", "1.5", "#t + 1", "#t", "'k' .. n", "n", "@E", "true"},
	'Q': {"'x'", "'a,b'", "('s' .. n)", "('y'):rep(70)", "tostring(@E)", "(@Q .. @Q .. n)", "@Q:sub(2)",
		"@Q:upper()", "cjson.encode(@T)", "cmsgpack.pack(@E, @E)", "(@Q:gsub('%a', @F))", "(@Q:gsub('.', @T))",
		"('%s:%5d'):format(@Q, n)", "table.concat({@Q, n}, @Q)", "redis.call('ECHO', @Q)", "ARGV[1]"},
	'T': {"t", "u", "{n}", "{}", "{@E, @E, x = @E}", "{[@K] = @E, @E}", "{x = {@T}, y = @F}", "{unpack(@T)}", "KEYS",
		"setmetatable(@T, {__index = @T})", "setmetatable({}, {__index = @F, __newindex = @F, __call = @F})",
		"setmetatable({}, {__concat = @F, __add = @F, __unm = @F, __tostring = @F})", "{pcall(@F, @E)}",
		`cjson.decode('{"x":[1,{"y":"z"}],"k1":{}}')`, "cmsgpack.unpack(cmsgpack.pack(@T))", "redis.pcall(@Q)",
		"{1, 2, 3, 4, 5, 6, 7, 8, 9, a = 1, b = 2, c = 3, d = 4, e = 5, f = 6, g = 7, h = 8, i = @E}", "{...}"},
	'F': {"show", "f", "function(...) return {...} end", "function(a, ...) @S return @E end",
		"function(...) @S @S return @E, @E end", "function(...) n = n + 1 return (@F)(@E) end",
		"function(...) error(@E) end", "function(...) local c = @T return function(...) c = {c, @E} return c end end",
		"coroutine.wrap(function(b, ...) @S b = coroutine.yield(@E, @F) @S return b end)", "@Q:gmatch('.')",
		"loadstring('return {..., \"' .. n .. '\"}')", "function(b, c, ...) return show(b) < show(c) end"},
	'E': {"@V", "n", "nil", "@T", "@T", "@F", "@Q", "false", "(@T)[@K]", "(@T).x", "#@T", "(@F)(@E, @E)", "...",
		"(@E and @E or @E)", "(@E == @E)", "(@T .. @E)", "(@T + @E)", "select(2, pcall(@F, @E))", "next(@T)",
		"select(2, xpcall(@F, @F))", "table.remove(@T, 1)", "rawget(@T, @K)", "(@T)(@E)", "(@T):y(@E)",
		"select(2, coroutine.resume(coroutine.create(function(...) @S return @E end), @E))", "deep(40, @F)"},
	'S': {"@V = @E", "t[@K] = @E", "n = n + 1", "u[@K] = @E", "t[@K] = nil", "t, u = @T, t", "f = @F", "@V, @V = @E, @E",
		"local @V = @E @S", "table.insert(@T, @E)", "table.insert(t, 1, @E)", "table.sort(@T, @F)", "pcall(@F, @E)",
		"for i = 1, 12 do n = n + 1 t[@K] = @E end", "for i = 1, 3 do local b = @E @S end", "table.foreach(@T, @F)",
		"for b, c in pairs(@T) do @S end", "for b, c in ipairs(@T) do @S if @E then break end end",
		"for k in pairs(t) do t[k] = nil end", "if @E then @S else @S end", "log[#log + 1] = show(@E)",
		"repeat local c = @E f = function(...) c = @E return c end @S until true"},
}

// randomProgram returns a script that changes a few variables and then describes their contents.
func randomProgram(seed uint64) string {
	random := rand.New(rand.NewPCG(seed, 0))
	var b strings.Builder
	var expand func(text string, depth int)
	expand = func(text string, depth int) {
		for {
			before, after, found := strings.Cut(text, "@")
			b.WriteString(before)
			if !found {
				return
			}
			choices := grammar[after[0]]
			if depth <= 0 {
				choices = choices[:3]
			}
			choice := choices[random.IntN(len(choices))]
			switch after[0] {
			case 'S':
				choice = "do " + choice + " end"
			case 'Q':
				choice = "(" + choice + ")"
			}
			expand(choice, depth-1)
			text = after[1:]
		}
	}
	expand(`local function show(v, depth)
			if type(v) ~= 'table' or depth == 3 then return type(v) == 'table' and 't' or tostring(v) end
			local parts = {#v}
			for k, x in pairs(v) do parts[#parts + 1] = show(k, 3) .. '=' .. show(x, (tonumber(depth) or 0) + 1) end
			return '{' .. table.concat(parts, ',') .. '}'
		end
		local function deep(n, f) if n == 0 then return f() end return (deep(n - 1, f)) end
		local log, n, t, u, f, a, b, c = {}, 0, {}, {}, show
		`+strings.Repeat("log[#log + 1] = show({pcall(deep, @D, function(...) @S @S end)})\n", 6)+
		"return {log, show({t, u, a, b, c}), show({pcall(f)})}", 2+random.IntN(3))
	return b.String()
}

// In each script, a value is briefly known only to Go code while memory is reserved.
func TestSweep_KeepsValuesThatAreOnTheirWayToTheStack(t *testing.T) {
	c := newSweepCheck()
	for _, body := range []string{
		"local it = string.gmatch('abc', 'b') return it()",
		"local co = coroutine.wrap(g) return co()",
		`local o
		local function make() o = setmetatable({x = 7}, {__index = function(t)
			t, o = nil, nil
			for i = 1, 3 do local s = ('x'):rep(i) end
			return function(self) return self.x end end}) end
		make() do local a, b, c, d, e, f, g end
		return o:m()`,
	} {
		for n := range 80 { // at some size, the next value makes the stack grow
			c.compare(t, "local function g() return 'b' end local function leaf() "+body+" end "+
				numbered(n, "local v#", " ")+" return (leaf())", 0x3ff)
		}
	}
}
