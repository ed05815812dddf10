package script

import (
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// stringFunctions implements the string library described in section 5.4 of the Lua 5.1 reference
// manual. Lua's string positions start at 1, and its ranges are inclusive. Pattern matching is in
// pattern.go.
//
// The calls to reserve, work and scan charge memory and CPU time to the script, and raise an error
// if it has exceeded a limit (see meter).
var stringFunctions = map[string]function{
	"byte":    stringByte,
	"char":    stringChar,
	"dump":    stringDump,
	"find":    func(L thread) int { return stringFind(L, true) },
	"format":  stringFormat,
	"gfind":   stringGmatch, // the Lua 5.0 name of gmatch
	"gmatch":  stringGmatch,
	"gsub":    stringGsub,
	"len":     func(L thread) int { return L.pushNumber(float64(len(L.checkString(1)))) },
	"lower":   func(L thread) int { return flipCase(L, isUpper) },
	"match":   func(L thread) int { return stringFind(L, false) },
	"rep":     stringRep,
	"reverse": stringReverse,
	"sub":     stringSub,
	"upper":   func(L thread) int { return flipCase(L, isLower) },
}

// flipCase implements string.lower and string.upper. It flips the case of each letter for which
// change returns true.
func flipCase(L thread, change func(byte) bool) int {
	s := L.checkString(1)
	L.reserve(len(s))
	b := []byte(s)
	for i, c := range b {
		if change(c) {
			// In ASCII, the two cases of a letter differ only in this bit.
			b[i] = c ^ 32
		}
	}
	L.Push(lua.LString(b))
	return 1
}

// offset converts a negative position, which counts from the end of a string, to the equivalent
// position from the start.
func offset(i, length int) int {
	if i < 0 {
		i = max(i+length+1, 0)
	}
	return i
}

func stringSub(L thread) int {
	s := L.checkString(1)
	from := max(offset(L.checkInteger(2), len(s)), 1)
	to := min(offset(L.optInteger(3, -1), len(s)), len(s))
	if from > to {
		return L.pushAll(lua.LString(""))
	}
	return L.pushAll(L.substring(s[from-1 : to]))
}

func stringByte(L thread) int {
	s := L.checkString(1)
	from := offset(L.optInteger(2, 1), len(s))
	to := offset(L.optInteger(3, from), len(s))
	from = max(from, 1)
	to = min(to, len(s))
	if from > to {
		return 0
	}
	if to-from+1+L.GetTop() > maxStack {
		L.fail("stack overflow (string slice too long)")
	}
	L.work(to - from)
	for i := from; i <= to; i++ {
		L.Push(lua.LNumber(s[i-1]))
	}
	return to - from + 1
}

func stringChar(L thread) int {
	b := make([]byte, L.GetTop())
	for i := range b {
		c := L.checkInt32(i + 1)
		if c < 0 || c > 255 {
			L.badArgument(i+1, "invalid value")
		}
		b[i] = byte(c)
	}
	L.Push(lua.LString(b))
	return 1
}

// stringDump always fails, because precompiled code is not supported.
func stringDump(L thread) int {
	L.checkFunction(1)
	L.fail("unable to dump given function")
	return 0
}

func stringRep(L thread) int {
	s := L.checkString(1)
	n := max(L.checkInt32(2), 0)
	// Clamp the size so that the meter's sums cannot overflow.
	L.reserve(int(min(int64(len(s))*int64(n), math.MaxInt/4)))
	L.Push(lua.LString(strings.Repeat(s, n)))
	return 1
}

func stringReverse(L thread) int {
	s := L.checkString(1)
	L.reserve(len(s))
	b := []byte(s)
	slices.Reverse(b)
	L.Push(lua.LString(b))
	return 1
}

// stringFind implements string.find if find is true, and string.match otherwise. Only string.find
// returns the position of the match.
func stringFind(L thread, find bool) int {
	s := L.checkString(1)
	pattern := L.checkString(2)
	from := min(max(offset(L.optInteger(3, 1), len(s))-1, 0), len(s))
	// Use a substring search if the caller asked for one or the pattern has no special characters.
	if find && (lua.LVAsBool(L.Get(4)) || !strings.ContainsAny(pattern, "^$*+?.([%-")) {
		at := strings.Index(s[from:], pattern)
		L.scan(len(pattern) + max(at, 0))
		if at < 0 {
			L.scan(len(s) - from)
			L.Push(lua.LNil)
			return 1
		}
		return L.pushAll(lua.LNumber(from+at+1), lua.LNumber(from+at+len(pattern)))
	}
	pattern, anchored := strings.CutPrefix(pattern, "^")
	m := &matcher{thread: L, subject: s, pattern: pattern}
	for ; from <= len(s); from++ {
		if end := m.try(from); end >= 0 {
			if !find {
				return m.push(from, end, true)
			}
			return L.pushAll(lua.LNumber(from+1), lua.LNumber(end)) + m.push(from, end, false)
		}
		if anchored {
			break
		}
	}
	L.Push(lua.LNil)
	return 1
}

// stringGmatch implements string.gmatch. It returns an iterator that yields the captures of each
// successive match.
func stringGmatch(L thread) int {
	s := L.checkString(1)
	pattern := L.checkString(2)
	from := 0
	L.Push(L.closure(func(L thread) int {
		m := &matcher{thread: L, subject: s, pattern: pattern}
		for at := from; at <= len(s); at++ {
			end := m.try(at)
			if end < 0 {
				continue
			}
			from = end
			if end == at { // after an empty match, skip one character to make progress
				from++
			}
			return m.push(at, end, true)
		}
		return 0
	}, lua.LString(s), lua.LString(pattern)))
	return 1
}

func stringGsub(L thread) int {
	s := L.checkString(1)
	pattern := L.checkString(2)
	replacement := L.Get(3)
	switch replacement.Type() {
	case lua.LTNumber, lua.LTString, lua.LTTable, lua.LTFunction:
	default:
		L.badArgument(3, "string/function/table expected")
	}
	maxCount := L.optInteger(4, len(s)+1)
	pattern, anchored := strings.CutPrefix(pattern, "^")
	m := &matcher{thread: L, subject: s, pattern: pattern}
	var b []byte
	at := 0
	count := 0
	for count < maxCount {
		end := m.try(at)
		if end >= 0 {
			count++
			b = m.replace(b, replacement, at, end)
		}
		if end > at {
			at = end
		} else { // no match or an empty match, so copy one character
			b = m.append(b, s[at:min(at+1, len(s))])
			at++
		}
		if at > len(s) || anchored {
			break
		}
	}
	if at < len(s) {
		b = m.append(b, s[at:])
	}
	return L.pushAll(lua.LString(b), lua.LNumber(count))
}

// replace appends to b the gsub replacement for the match between from and to. repl is a string, a
// table or a function. If a table or function yields false or nil, the match is left unchanged.
func (m *matcher) replace(b []byte, repl lua.LValue, from, to int) []byte {
	var value lua.LValue
	building := m.meter.building
	switch by := repl.(type) {
	case *lua.LTable:
		value = m.GetTable(by, m.value(0, from, to))
	case *lua.LFunction:
		m.Push(by)
		args := m.push(from, to, true)
		m.invoke(args, 1)
		value = m.Get(-1)
		m.Pop(1)
	default:
		text, _ := toText(by)
		return m.expand(b, text, from, to)
	}
	m.meter.building = building // the captures are now either reachable or garbage
	if lua.LVIsFalse(value) {
		return m.append(b, m.subject[from:to])
	}
	text, ok := toText(value)
	if !ok {
		m.fail("invalid replacement value (a %s)", value.Type())
	}
	return m.append(b, text)
}

// expand appends the replacement string text to b, substituting the match for %0 and the captures
// for %1 to %9.
func (m *matcher) expand(b []byte, text string, from, to int) []byte {
	m.work(len(text))
	for i := 0; i < len(text); i++ {
		if text[i] != '%' {
			b = m.append(b, text[i:i+1])
			continue
		}
		i++
		switch {
		case i >= len(text):
			// For a trailing %, Lua 5.1 appends the zero byte that terminates the C string.
			b = m.append(b, "\x00")
		case !isDigit(text[i]):
			b = m.append(b, text[i:i+1])
		case text[i] == '0':
			b = m.append(b, m.subject[from:to])
		default:
			captured, _ := toText(m.view(int(text[i]-'1'), from, to))
			b = m.append(b, captured)
		}
	}
	return b
}
