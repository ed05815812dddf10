package script

import (
	"math"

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
// and returned as ' '.
func (l *layout) next() (option byte, size int, ok bool) {
	l.tick()
	if l.format == "" || l.format[0] == 0 {
		return 0, 0, false
	}
	c := l.format[0]
	l.format = l.format[1:]
	switch c {
	case 'b', 'B', 'x':
		return c, 1, true
	case 'h', 'H':
		return c, 2, true
	case 'l', 'L', 'd', 'T':
		return c, 8, true
	case 'f':
		return c, 4, true
	case 's':
		return c, 0, true
	case 'c':
		return c, l.count(1), true
	case 'i', 'I':
		n := l.count(4)
		if n > maxIntegerSize {
			l.fail("integral size %d is larger than limit of %d", n, maxIntegerSize)
		}
		return c, n, true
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
	return ' ', 0, true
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
	for {
		option, size, ok := l.next()
		if !ok {
			break
		}
		b = L.grow(b, 2*maxIntegerSize) // for the padding and a number
		b = append(b, make([]byte, l.padding(option, len(b), size))...)
		switch option {
		case ' ':
			continue
		case 'x':
			b = append(b, 0)
			continue
		case 'f':
			b = l.appendBytes(b, uint64(math.Float32bits(float32(L.number(arg)))), size)
		case 'd':
			b = l.appendBytes(b, math.Float64bits(L.number(arg)), size)
		case 'c', 's':
			s := L.text(arg)
			if size == 0 {
				size = len(s)
			}
			if len(s) < size {
				L.badArgument(arg+1, "string too short") // Redis counts one too many
			}
			b = L.grow(b, size+1)
			b = append(b, s[:size]...)
			if option == 's' {
				b = append(b, 0)
			}
		default:
			f := L.number(arg)
			v := uint64(toInt64(f))
			if f >= 1<<63 {
				v = toUint64(f)
			}
			b = l.appendBytes(b, v, size)
		}
		arg++
	}
	L.Push(lua.LString(b))
	return 1
}

func (l *layout) appendBytes(b []byte, v uint64, size int) []byte {
	for i := range size {
		if l.big {
			i = size - 1 - i
		}
		b = append(b, byte(v>>(8*i)))
	}
	return b
}

func structSize(L thread) int {
	l := L.layout()
	l.sizing = true
	total := 0
	for {
		option, size, ok := l.next()
		if !ok {
			break
		}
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
	need := func(size int) {
		if size > len(data) || uint(at) > uint(len(data)-size) {
			L.badArgument(2, "data string too short")
		}
	}
	for {
		if l.format != "" {
			need(0)
		}
		option, size, ok := l.next()
		if !ok {
			break
		}
		if L.GetTop()+2 > maxStack {
			L.fail("stack overflow (too many results)")
		}
		at += l.padding(option, at, size)
		need(size)
		switch option {
		case ' ', 'x':
		case 'f':
			L.Push(lua.LNumber(math.Float32frombits(uint32(l.bytes(data[at : at+size])))))
		case 'd':
			L.Push(lua.LNumber(math.Float64frombits(l.bytes(data[at : at+size]))))
		case 'c':
			if size == 0 {
				n, ok := toNumber(L.Get(-1))
				if !ok || L.GetTop() < 3 {
					L.fail("format 'c0' needs a previous size")
				}
				size = int(min(toUint64(float64(n)), uint64(len(data)+1)))
				L.Pop(1)
				need(size)
			}
			L.Push(L.substring(data[at : at+size]))
		case 's':
			for size = 0; ; size++ {
				if at+size >= len(data) {
					L.fail("unfinished string in data")
				}
				if data[at+size] == 0 {
					break
				}
			}
			L.Push(L.substring(data[at : at+size]))
			size++
		default:
			L.Push(l.integer(data[at:at+size], isLower(option)))
		}
		at += size
	}
	L.Push(lua.LNumber(at + 1))
	return L.GetTop() - 2
}

// bytes returns the lower 64 bits of a number of any size.
func (l *layout) bytes(data string) uint64 {
	var v uint64
	for i := range min(len(data), 8) {
		at := i
		if l.big {
			at = len(data) - 1 - i
		}
		v |= uint64(data[at]) << (8 * i)
	}
	return v
}

func (l *layout) integer(data string, signed bool) lua.LNumber {
	v := l.bytes(data)
	if !signed {
		return lua.LNumber(v)
	}
	if unused := 64 - 8*min(len(data), 8); unused > 0 {
		return lua.LNumber(int64(v<<unused) >> unused)
	}
	return lua.LNumber(int64(v))
}
