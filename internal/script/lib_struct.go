package script

import (
	"cmp"
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The library struct packs values as C structures do.
//
//	> <       big, little endian           b h i l   signed integer of 1, 2, 4, 8 bytes; iN: of N bytes
//	!N        alignment                    B H I L   unsigned
//	x         one byte of padding          f d       float, double
//	cN        N characters; c0: all        s         text that ends with a zero byte
var structFunctions = map[string]function{
	"pack":   structPack,
	"size":   structSize,
	"unpack": structUnpack,
}

const maxIntegerSize = 32

// layout is a format string that is being read.
type layout struct {
	thread
	format string
	big    bool
	align  int
	sizing bool // size ignores letters that it does not know
}

func (L thread) layout() *layout {
	return &layout{thread: L, format: L.text(1), align: 1}
}

// next returns the next option with its size. Options that set the byte order or the alignment are carried out
// and returned as ' '. The option is 0 at the end.
func (l *layout) next() (option byte, size int) {
	l.tick()
	c := byteAt(l.format, 0)
	if c == 0 {
		return 0, 0
	}
	l.format = l.format[1:]
	switch c {
	case 'b', 'B', 'x':
		return c, 1
	case 'h', 'H':
		return c, 2
	case 'l', 'L', 'd', 'T':
		return c, 8
	case 'f':
		return c, 4
	case 's':
		return c, 0
	case 'c':
		return c, l.count(1)
	case 'i', 'I':
		n := l.count(4)
		if n > maxIntegerSize {
			l.fail("integral size %d is larger than limit of %d", n, maxIntegerSize)
		}
		return c, n
	case ' ':
	case '>':
		l.big = true
	case '<':
		l.big = false
	case '!':
		n := l.count(8)
		if n < 1 || n&(n-1) != 0 {
			l.fail("alignment %d is not a power of 2", n)
		}
		l.align = n
	default:
		if !l.sizing || !isAlnum(c) {
			l.badArgument(1, "invalid format option '%c'", c)
		}
	}
	return ' ', 0
}

func (l *layout) count(otherwise int) int {
	figures := span(l.format, isDigit)
	if figures == 0 {
		return otherwise
	}
	n := 0
	for _, c := range []byte(l.format[:figures]) {
		if n > (math.MaxInt32-9)/10 {
			l.fail("integral size overflow")
		}
		n = n*10 + int(c-'0')
	}
	l.format = l.format[figures:]
	return n
}

// padding is what aligns a value of a size that begins at an offset.
func (l *layout) padding(option byte, offset, size int) int {
	if size == 0 || option == 'c' {
		return 0
	}
	size = min(size, l.align)
	return (size - offset&(size-1)) & (size - 1)
}

func structPack(L thread) int {
	l := L.layout()
	L.Push(lua.LNil) // Redis calls a missing value nil
	var b []byte
	arg := 2
	for option, size := l.next(); option != 0; option, size = l.next() {
		b = L.grow(b, 2*maxIntegerSize) // for the padding and a number
		b = append(b, make([]byte, l.padding(option, len(b), size))...)
		if option == 'x' {
			b = append(b, 0)
		} else if option != ' ' {
			b = l.appendArgument(b, arg, option, size)
			arg++
		}
	}
	return L.pushAll(lua.LString(b))
}

// appendArgument packs one argument.
func (l *layout) appendArgument(b []byte, arg int, option byte, size int) []byte {
	if option == 'c' || option == 's' {
		s := l.text(arg)
		size = cmp.Or(size, len(s))
		if len(s) < size {
			l.badArgument(arg+1, "string too short") // Redis counts one too many
		}
		b = append(l.grow(b, size+1), s[:size]...)
		if option == 's' {
			b = append(b, 0)
		}
		return b
	}
	f := l.number(arg)
	bits := toUint64(f)
	switch option {
	case 'f':
		bits = uint64(math.Float32bits(float32(f)))
	case 'd':
		bits = math.Float64bits(f)
	}
	for i := range size {
		b = append(b, byte(bits>>(8*l.significance(i, size))))
	}
	return b
}

// significance converts between the place of a byte in a number of this size, and its distance from the lowest byte.
func (l *layout) significance(i, size int) int {
	if l.big {
		return size - 1 - i
	}
	return i
}

func structSize(L thread) int {
	l := L.layout()
	l.sizing = true
	total := 0
	for option, size := l.next(); option != 0; option, size = l.next() {
		total += l.padding(option, total, size)
		if option == 's' {
			L.badArgument(1, "option 's' has no fixed size")
		} else if option == 'c' && size == 0 {
			L.badArgument(1, "option 'c0' has no fixed size")
		}
		total += size
	}
	return L.pushNumber(float64(total))
}

func structUnpack(L thread) int {
	l := L.layout()
	data := L.text(2)
	at := L.optInteger(3, 1) - 1
	if at == -1 {
		L.badArgument(3, "offset must be 1 or greater")
	}
	L.SetTop(2)
	for {
		if l.format != "" {
			l.take(data, at, 0)
		}
		option, size := l.next()
		if option == 0 {
			break
		}
		if L.GetTop()+2 > maxStack {
			L.fail("stack overflow (too many results)")
		}
		at += l.padding(option, at, size)
		at += l.unpack(data, at, option, size)
	}
	L.Push(lua.LNumber(at + 1))
	return L.GetTop() - 2
}

// take returns a part of the data, or raises an error if the data is too short.
func (l *layout) take(data string, at, size int) string {
	if size > len(data) || uint(at) > uint(len(data)-size) {
		l.badArgument(2, "data string too short")
	}
	return data[at : at+size]
}

// unpack pushes the value of one option, and returns its size in the data.
func (l *layout) unpack(data string, at int, option byte, size int) int {
	field := l.take(data, at, size)
	switch option {
	case ' ', 'x':
	case 'f':
		l.Push(lua.LNumber(math.Float32frombits(uint32(l.bytes(field)))))
	case 'd':
		l.Push(lua.LNumber(math.Float64frombits(l.bytes(field))))
	case 'c':
		if size == 0 { // the previous value is the size, and is no result
			n, ok := toNumber(l.Get(-1))
			if !ok || l.GetTop() < 3 {
				l.fail("format 'c0' needs a previous size")
			}
			l.Pop(1)
			field = l.take(data, at, int(min(toUint64(float64(n)), uint64(len(data)+1))))
		}
		l.Push(l.substring(field))
	case 's':
		text, _, ended := strings.Cut(data[at:], "\x00")
		if !ended {
			l.fail("unfinished string in data")
		}
		l.Push(l.substring(text))
		return len(text) + 1
	default:
		l.Push(l.integer(field, isLower(option)))
	}
	return len(field)
}

// bytes returns the lower 64 bits of a number of any size.
func (l *layout) bytes(data string) uint64 {
	var v uint64
	for i := range min(len(data), 8) {
		v |= uint64(data[l.significance(i, len(data))]) << (8 * i)
	}
	return v
}

func (l *layout) integer(data string, signed bool) lua.LNumber {
	v := l.bytes(data)
	if !signed {
		return lua.LNumber(v)
	}
	unused := 64 - 8*min(len(data), 8)
	return lua.LNumber(int64(v<<unused) >> unused)
}
