//go:build redis

package script

import (
	"fmt"
	"strconv"
	"strings"

	"pgregory.net/rapid"
)

// This file generates expressions and programs for the differential tests in redis_test.go. The
// methods of gen return Lua source text: number returns a numeric literal, text returns a string
// literal, and so on.

func (g gen) number() string {
	switch g.intn(8) {
	case 0:
		return strconv.Itoa(g.intn(10))
	case 1:
		return strconv.FormatFloat(float64(g.intn(4000000)-2000000)/1000, 'f', g.intn(6), 64)
	case 2:
		return strconv.FormatFloat(float64(g.intn(1<<40))/(1<<40), 'g', -1, 64)
	case 3:
		return strconv.Itoa(g.intn(1 << 53))
	case 4:
		return fmt.Sprintf("%de%d", g.intn(100), g.intn(40)-20)
	case 5:
		return fmt.Sprintf("0x%x", g.intn(1<<20))
	case 6:
		return g.pick("0.1", "0.5", "1e15", "1e14", "99999999999999", "2^53", "-1", "-2.5", "010", "1700000000123", "4294967296", "-2147483649")
	}
	return strconv.Itoa(g.intn(100000))
}

// numeric returns a number or a string that converts to a number.
func (g gen) numeric() string {
	if g.intn(4) == 0 {
		return `"` + g.pick("10", "010", " 7 ", "0x10", "1e3", "3.50", "-4", "007", "1.", ".5", "+6", "0x1F") + `"`
	}
	return "(" + g.number() + ")"
}

// arithmetic returns an arithmetic expression that is nested at most depth levels deep.
func (g gen) arithmetic(depth int) string {
	if depth == 0 {
		return g.numeric()
	}
	switch g.intn(9) {
	case 0:
		return "math." + g.pick("floor", "ceil", "abs", "sqrt", "deg", "rad") + "(" + g.arithmetic(depth-1) + ")"
	case 1:
		return "math." + g.pick("max", "min", "fmod") + "(" + g.arithmetic(depth-1) + ", " + g.arithmetic(depth-1) + ")"
	case 2:
		return "-" + g.arithmetic(0)
	}
	left := g.arithmetic(depth - 1)
	operator := g.pick("+", "-", "*", "/", "%")
	right := g.arithmetic(depth - 1)
	// Adding 0 turns a divisor of -0 into 0. The sign of a constant zero can differ from
	// Redis. Dividing by zero would turn that into inf versus -inf, and math.max would then
	// return different values.
	if operator == "/" {
		right = "(" + right + " + 0)"
	}
	return "(" + left + " " + operator + " " + right + ")"
}

func (g gen) text() string {
	return quote(g.pick("hello world", "user:1000:visits", "", "a,b,,c", "  trim me  ", "key=value; k2=v2", "abc123def456",
		"The Quick (brown) fox", "x", "2024-01-31T12:00:05Z", "[a][b[c]]", "aaa", "%d%%", "f(a(b)c)d", "tab\tnew\nline", "127.0.0.1:6379",
		"\x00\x01zero\xff\xfe", "\r\n", strings.Repeat("long ", 15), strings.Repeat("longer ", 50)))
}

// quote returns s as a Lua string literal. Lua 5.1 supports only decimal escapes.
func quote(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, c := range []byte(s) {
		if c >= ' ' && c < 0x7f && c != '"' && c != '\\' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\%03d`, c)
		}
	}
	b.WriteByte('"')
	return b.String()
}

// pattern returns a Lua pattern literal. Half of the patterns are realistic, and the rest are
// assembled from random pieces and may be malformed.
func (g gen) pattern() string {
	if g.intn(2) == 0 {
		return quote(g.pick("%w+", "%d+", "(%w+)=(%w+)", "^%s*(.-)%s*$", "[^,]*", "%b()", "%f[%w]%w+", ".", "", "a*", "a-", "(a)(b?)", "%s", "()%d()",
			"^(%d+)-(%d+)-(%d+)", "[%w_]+", "%u%l+", "[^:]+$", "(.)%1", "%p", "[a-f]+", "o", ":", "%.", "[%]%[]", "%W", "%S+", "x?$", "(%d+)%.(%d+)", "%x+"))
	}
	var b strings.Builder
	for range 1 + g.intn(6) {
		b.WriteString(g.pick("a", "%a", "%d", ".", "[a-c]", "[^%s]", "%s", "(", ")", "()", "%1", "%b[]", "%f[%a]", "[", "]", "^", "$", "%", "-", "%z", "%C", "[]]", "[^]]", "[a-]", "[%a-z]"))
		b.WriteString(g.pick("", "", "", "*", "+", "-", "?"))
	}
	return quote(b.String())
}

// smallInt returns an integer from -5 to 10, for use as an index or a count.
func (g gen) smallInt() string { return strconv.Itoa(g.intn(16) - 5) }

// value returns a string, a number, a boolean or nil.
func (g gen) value() string {
	switch g.intn(8) {
	case 0:
		return g.pick("true", "false", "nil")
	case 1, 2, 3:
		return g.text()
	}
	return g.number()
}

// list returns an array of up to six numbers and strings.
func (g gen) list() string {
	items := make([]string, g.intn(7))
	for i := range items {
		items[i] = g.number()
		if g.intn(3) == 0 {
			items[i] = g.text()
		}
	}
	return "{" + strings.Join(items, ", ") + "}"
}

// intArray returns a nonempty array of small integers, which often contains duplicates.
func (g gen) intArray() string {
	items := make([]string, 1+g.intn(20))
	for i := range items {
		items[i] = strconv.Itoa(g.intn(30))
	}
	return "{" + strings.Join(items, ", ") + "}"
}

// tree returns a nested value. Each table has at most one non-array key, because the iteration
// order of pairs differs from Redis.
func (g gen) tree(depth int) string {
	if depth == 0 || g.intn(3) == 0 {
		return g.pick(g.number(), g.text(), "true", "false", "cjson.null", "-5", "1.5")
	}
	if g.intn(3) == 0 {
		return "{[" + g.pick(g.text(), `"name"`, "1.5", "-1", "20") + "] = " + g.tree(depth-1) + "}"
	}
	items := make([]string, g.intn(5))
	for i := range items {
		items[i] = g.tree(depth - 1)
	}
	return "{" + strings.Join(items, ", ") + "}"
}

// arguments returns an argument list that may have the wrong types, so that error messages are
// compared too.
func (g gen) arguments() string {
	items := make([]string, g.intn(4))
	for i := range items {
		items[i] = g.pick(g.value(), g.value(), g.smallInt(), g.list())
	}
	return strings.Join(items, ", ")
}

// joined returns an expression that joins all results of call into one string.
func joined(call string) string {
	return "(function(...) local r = {} for i = 1, select('#', ...) do r[i] = tostring((select(i, ...))) end return table.concat(r, '|') end)(" + call + ")"
}

// json returns a JSON text, which may be malformed. Unlike other results, it is not Lua source and
// must be quoted.
func (g gen) json() string {
	return g.pick(`{"a":[1,2.5,-3e2,true,false,null]}`, `[]`, `{}`, `"\u00e9\ud83d\ude00\n\/"`, `[1,]`, `{"a" 1}`, `nul`, `[1 2]`, `"abc`, `{"a":}`, `[0x10,inf,-inf,+1,01]`,
		` [ "x" , { "y" : [ ] } ] `, `1 2`, ``, `"\x"`, `"\ud800"`, `"\u12g4"`, `[nan]`, `{1:2}`, `tru`, `[1.5e3,1E-2,-0]`, `]`, `"a\u0000b"`, `[[[[]]]]`)
}

// expressionKinds maps each category of expression to its generator. Each category runs as a
// subtest.
var expressionKinds = map[string]func(g gen) string{
	"arithmetic": func(g gen) string { return g.arithmetic(1 + g.intn(3)) },
	"compare": func(g gen) string {
		return g.value() + " " + g.pick("<", "<=", ">", ">=", "==", "~=") + " " + g.value()
	},
	"logic": func(g gen) string {
		return "(" + g.value() + " " + g.pick("and", "or") + " " + g.value() + ") " + g.pick("and", "or") + " not " + g.value()
	},
	"concat": func(g gen) string {
		parts := []string{g.text()}
		for range 1 + g.intn(4) {
			parts = append(parts, g.pick(g.text(), g.arithmetic(0), g.arithmetic(1), g.value()))
		}
		return strings.Join(parts, " .. ")
	},
	"tonumber": func(g gen) string {
		s := g.pick("12", "0x1f", "1e5", " 42 ", "1e", "", " ", "abc", "z", "-7", "--1", "1 2", "077", "1_000", "0b1", "inf", "nan", "1e999", "ff", "1.5.2",
			"0x", ".", "5.", "-.5", "+3", "0x1p4", "1e+2", "9007199254740993", "infinity", "0o7", "- 1", "\t8\n", "1f", "-ff", "0xZZ", "0x.8", "ffffffffffffffffff")
		if g.intn(3) == 0 {
			return "tonumber(" + quote(s) + ", " + g.pick("2", "8", "10", "16", "36") + ")"
		}
		return "tonumber(" + quote(s) + ")"
	},
	"format": func(g gen) string {
		flags := g.pick("", "", "", "-", "+", " ", "0", "#", "-+", "+0") + g.pick("", "", "5", "12", "20")
		switch g.intn(4) {
		case 0:
			return `string.format("[%` + flags + g.pick("", "", ".3", ".0") + g.pick("d", "i", "x", "X", "o", "u") + `]", ` + strconv.Itoa(g.intn(1<<20)-1000) + `)`
		case 1:
			return `string.format("[%` + g.pick("", "-", "") + g.pick("", "5", "20", ".3", "10.4") + `s]", ` + g.pick(g.text(), g.number()) + `)`
		case 2:
			return `string.format("%q|%c|%%", ` + g.text() + `, ` + strconv.Itoa(33+g.intn(90)) + `)`
		}
		return `string.format("[%` + flags + g.pick("", "", ".0", ".2", ".10", ".14") + g.pick("f", "g", "e", "G", "E") + `]", ` + g.numeric() + `)`
	},
	"string": func(g gen) string {
		switch g.intn(6) {
		case 0:
			return "(" + g.text() + "):sub(" + g.smallInt() + ", " + g.smallInt() + ")"
		case 1:
			return "(" + g.text() + "):" + g.pick("len", "upper", "lower", "reverse", "byte") + "()"
		case 2:
			return "string." + g.pick("len", "upper", "reverse", "lower") + "(" + g.number() + ")"
		case 3:
			return "string.rep(" + g.pick(g.text(), g.number()) + ", " + g.smallInt() + ")"
		case 4:
			return "string.char(" + strconv.Itoa(g.intn(256)) + ", " + strconv.Itoa(g.intn(256)) +
				"):byte(" + g.smallInt() + ")"
		}
		return joined("string.byte(" + g.text() + ", " + g.smallInt() + ", " + g.smallInt() + ")")
	},
	"pattern": func(g gen) string {
		s := g.text()
		p := g.pattern()
		switch g.intn(5) {
		case 0:
			return joined("string.find(" + s + ", " + p + ", " + g.smallInt() + ")")
		case 1:
			return joined("string.match(" + s + ", " + p + ")")
		case 2:
			return joined("string.gsub(" + s + ", " + p + ", " + g.pick(`"<%0>"`, `"-"`, `string.upper`, `{a = 1, b = "2"}`, `"%%"`, `"%1%2"`, `"%"`, "1", "true", "function(...) return select('#', ...) end") +
				g.pick("", ", 1", ", 2", ", 0", ", -1") + ")")
		case 3:
			return "(function() local r = {} for a, b in string.gmatch(" + s + ", " + p + `) do r[#r + 1] = tostring(a) .. "/" .. tostring(b) end return table.concat(r, ";") end)()`
		}
		return joined("string.find(" + s + ", " + p + ", 1, true)")
	},
	"table": func(g gen) string {
		switch g.intn(9) {
		case 0:
			return "table.concat(" + g.list() + ", " + g.pick(`""`, `","`, "7", "0.1") + g.pick("", ", 1, 2", ", 2", ", 3, 1") + ")"
		case 1:
			return "(function() local t = " + g.intArray() + ` table.sort(t) return table.concat(t, " ") end)()`
		case 2: // ties reveal the order of equal elements
			return "(function() local t = " + g.intArray() +
				` table.sort(t, function(a, b) return a % 5 < b % 5 end) return table.concat(t, " ") end)()`
		case 3:
			return "(function() local t = " + g.intArray() + " local x = table.remove(t" + g.pick("", ", 1",
				", 2", ", #t", ", 99", ", 0") + `) return tostring(x) .. "|" .. table.concat(t, " ") .. #t end)()`
		case 4:
			return "(function() local t = " + g.intArray() + " table.insert(t, " + g.pick("",
				"1, ", "#t, ", "#t + 1, ") + `99) return table.concat(t, " ") .. #t end)()`
		case 5:
			return "#" + g.list() + " + select('#', unpack(" + g.list() + "))"
		case 6:
			return `(function() local s = 0 for i = "` + g.smallInt() + `", "` + g.smallInt() +
				`" do s = s + i end return s end)()`
		case 7: // an invalid comparator
			return "(function() local t, n = " + g.intArray() + ", 0 table.sort(t, function(a, b) n = n + 1 return " +
				g.pick("true", "a <= b", "n % 2 == 0") + ` end) return table.concat(t, " ") .. n end)()`
		}
		return "(function() math.randomseed(" + strconv.Itoa(g.intn(1000)) + ") return math.random(" + g.pick("", "100", "5, 10", "0", "3, 1", "-5, 5") + ") end)()"
	},
	"errors": func(g gen) string { // calls an arbitrary function with arbitrary arguments
		name := g.pick("string.sub", "string.byte", "string.char", "string.format", "string.find", "string.gsub", "string.len", "string.upper",
			"table.concat", "table.remove", "table.getn", "table.maxn", "unpack", "select", "tonumber", "tostring", "type", "ipairs", "pairs",
			"rawget", "rawequal", "setmetatable", "getmetatable", "assert", "math.floor", "math.max", "math.random", "math.fmod", "bit.band", "bit.lshift", "bit.tohex",
			"cjson.encode", "cjson.decode", "cmsgpack.unpack", "struct.pack", "struct.unpack", "struct.size", "redis.sha1hex", "redis.error_reply", "redis.status_reply",
			"redis.log", "redis.setresp", "coroutine.wrap", "coroutine.create", "coroutine.resume", "coroutine.status", "pcall", "xpcall", "loadstring", "collectgarbage")
		// Avoid line feeds. Redis leaves them in some error replies, which would desynchronize the
		// client.
		// \010 is a line feed, because Lua's escapes are decimal.
		return name + "(" + strings.ReplaceAll(g.arguments(), `\010`, "n") + ")"
	},
	"json": func(g gen) string {
		switch g.intn(3) {
		case 0:
			return "cjson.encode(" + g.tree(3) + ")"
		case 1:
			return "cjson.encode(cjson.decode(" + quote(g.json()) + "))"
		}
		return "(function() " + g.pick("cjson.encode_sparse_array(true)", "cjson.encode_number_precision(5)", "cjson.encode_invalid_numbers('null')", "cjson.decode_invalid_numbers(false)",
			"cjson.encode_max_depth(2)", "cjson.decode_max_depth(2)", "cjson.encode_invalid_numbers(true)", "cjson.encode_sparse_array(true, 1, 1)") +
			" local r = cjson.encode({" + g.tree(2) + ", " + g.pick("1/0", "3", "0.1234567891234") + "}) .. cjson.encode(cjson.decode(" + quote(g.json()) + ")) return r end)()"
	},
	"msgpack": func(g gen) string {
		switch g.intn(3) {
		case 0:
			return "cmsgpack.pack(" + g.tree(3) + ", " + g.value() + ")"
		case 1:
			return "cjson.encode({cmsgpack.unpack(cmsgpack.pack(" + g.tree(3) + ", " + g.value() + "))})"
		}
		return joined("cmsgpack." + g.pick("unpack", "unpack_one", "unpack_limit") + "(" + quote(string(rapid.SliceOfN(rapid.Byte(), 0, 12).Draw(g.T, "bytes"))) + g.pick("", ", 1", ", 2, 1", ", 0") + ")")
	},
	"struct": func(g gen) string {
		format := g.pick("", "<", ">", "!4", "!", ">!8")
		values := ""
		for range 1 + g.intn(5) {
			option := g.pick("b", "B", "h", "H", "l", "L", "i", "I", "i2", "I4", "i8", "f", "d", "x", "s", "c0", "c3", " ", "i3", "i16", "q", "I1")
			format += option
			switch option {
			case "x", " ":
			case "s", "c0", "c3":
				values += ", " + g.text()
			default:
				values += ", " + g.number()
			}
		}
		packed := "struct.pack(" + quote(format) + values + ")"
		switch g.intn(3) {
		case 0:
			return packed
		case 1:
			return joined("struct.unpack(" + quote(format) + ", " + packed + g.pick("", ", 2", ", 0", ", 99") + ")")
		}
		return "struct.size(" + quote(format) + ")"
	},
	"bit": func(g gen) string {
		return "bit." + g.pick("tobit", "bnot", "band", "bor", "bxor", "lshift", "rshift", "arshift",
			"rol", "ror", "bswap", "tohex") + "(" + g.numeric() + ", " + g.pick(g.smallInt(), g.number()) + ")"
	},
	"argument": func(g gen) string { // numbers passed as command arguments
		return "redis.call('ECHO', " + g.arithmetic(g.intn(2)) + ")"
	},
	"coroutine": func(g gen) string {
		return "(function() local r = {} local co = coroutine." + g.pick("wrap", "wrap", "create") + "(function(a, b) r[#r + 1] = tostring(a) " +
			g.pick("for i = 1, 3 do r[#r + 1] = tostring(coroutine.yield(i, a)) end", "pcall(coroutine.yield, 1)", "error('x')", "coroutine.yield() coroutine.yield(1)") +
			" return b end) for i = 1, " + g.smallInt() + " do " + joined("pcall(co, "+g.value()+", i)") +
			" r[#r + 1] = type(co) end return table.concat(r, ' ') end)()"
	},
}

// program returns a script with loops, functions and commands. The script works on three variables:
// a number n, a string s, and a list of results r.
func (g gen) program() string {
	var b strings.Builder
	b.WriteString("local n, s, r = " + g.number() + ", " + g.text() + ", {}\n")
	for range 1 + g.intn(6) {
		b.WriteString(g.statement(2) + "\n")
	}
	b.WriteString("r[#r + 1] = n r[#r + 1] = s return r")
	return b.String()
}

// key returns one of the two declared keys, or the undeclared key "c".
func (g gen) key() string { return g.pick("KEYS[1]", "KEYS[2]", "'c'") }

func (g gen) operand() string {
	return g.pick("n", "s", "ARGV[1]", "ARGV[2]", "ARGV[3]", "#r", g.number(), g.text(), "(n + "+g.number()+")", "(s .. n)", "tostring(n)", "(tonumber(s) or 0)")
}

// command returns a redis.call or redis.pcall expression. All commands share three keys, so type
// errors are common.
func (g gen) command() string {
	name := g.pick("SET", "GET", "INCRBY", "APPEND", "STRLEN", "DEL", "EXISTS", "RPUSH", "LRANGE", "LPOP", "SADD", "SCARD", "HSET", "HGET", "ZADD", "ZSCORE", "INCRBYFLOAT", "ECHO", "GETRANGE", "TYPE", "NOSUCH")
	args := ", " + g.key()
	switch name {
	case "SET", "INCRBY", "APPEND", "RPUSH", "SADD", "HGET", "ZSCORE", "INCRBYFLOAT":
		args += ", " + g.operand()
	case "HSET", "ZADD":
		args += ", " + g.operand() + ", " + g.operand()
	case "LRANGE", "GETRANGE":
		args += ", " + g.smallInt() + ", " + g.smallInt()
	}
	return "redis." + g.pick("call", "pcall", "pcall") + "('" + name + "'" + args + ")"
}

func (g gen) condition() string {
	return g.pick("n > 100", "s == 'x'", "n % 2 == 0", "s:find('a')", "#r > 3", "not "+g.command(), g.command()+" == false", "type("+g.command()+") == 'table'")
}

// statement returns a statement for program, with control structures nested at most depth levels
// deep.
func (g gen) statement(depth int) string {
	if depth > 0 {
		inner := func() string { return g.statement(depth - 1) }
		switch g.intn(9) {
		case 0:
			return "for i = 1, " + g.smallInt() + " do n = n + i " + inner() + " end"
		case 1:
			return "if " + g.condition() + " then " + inner() + " else " + inner() + " end"
		case 2:
			return "do local ok, e = pcall(function() " + inner() + " error(" + g.operand() + ", " + g.pick("0", "1", "2") + ") end) r[#r + 1] = tostring(e) end"
		case 3:
			return "do local function f(x, ...) " + inner() + " return x, ... end r[#r + 1] = f(" + g.operand() + ", " + g.operand() + ") end"
		case 4:
			return "for i = 1, 9 do if n < 50 then break end n = math.floor(n / 10) " + inner() + " end"
		case 5:
			return "for word in s:gmatch('%w+') do " + inner() + " r[#r + 1] = word end"
		}
	}
	return g.pick("n = n + "+g.numeric(), "n = n * 2 - 1", "s = (s .. "+g.operand()+"):sub(1, 60)", "s = s:sub(1, 20):upper()", "r[#r + 1] = "+g.command(), "r[#r + 1] = "+g.command(),
		g.command(), "r[#r + 1] = cjson.encode({n, s})", "r[#r + 1] = "+g.operand(), "table.sort({3, 1, 2}, function(a, b) n = n + 1 return a < b end)")
}
