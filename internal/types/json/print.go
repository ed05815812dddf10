package json

import "github.com/prakashpandey/vegadb/internal/command"

// printer formats encoded values as JSON text. A reply may consist of several texts, such as one
// per key for JSON.MGET. The printer builds them one at a time in text, and sendText moves each one
// to the reply. Methods that return a bool report whether the command is still within its limits.
//
// For a very large reply, the printer first makes a pass that only measures the output (see
// printReply).
type printer struct {
	doc *document
	layout
	text     []byte
	capacity int // bytes of text that have been charged to the budget
	level    int
	replySize
}

// replySize tracks the size of the reply for printReply.
type replySize struct {
	mayMeasure bool // whether this is the first pass
	measuring  bool // whether text is only being measured, not retained
	finished   int  // total size of the reply's completed texts
	dropped    int  // bytes of the current text dropped from printer.text
	longest    int  // size of the longest completed text
}

// measureAboveBytes is the amount by which a reply may exceed the size of its document before the
// printer stops building it and only measures it.
const measureAboveBytes = 4 << 20

// layout holds the whitespace options of JSON.GET. The zero value produces compact JSON.
type layout struct {
	indent, newline, space []byte
}

// reset discards the text and releases its memory from the budget.
func (p *printer) reset() {
	p.text = reuse(p.text)
	p.doc.release(p.capacity)
	p.capacity = 0
	p.level = 0
	p.replySize = replySize{}
}

// printReply calls print, which must write the reply using sendText.
//
// A small document can produce an enormous reply, because of whitespace options or repeated paths
// and keys. To avoid allocating such a reply only to reject it, the printer switches to measuring
// once the reply becomes much larger than the document. If the reply turns out to be within the
// limits, print is called a second time to build it.
func (p *printer) printReply(print func()) {
	w := p.doc.call.W
	start := len(w.Buf)
	p.mayMeasure = true
	print()
	if !p.measuring || !p.doc.ok() {
		return
	}
	longest := p.longest
	w.Buf = w.Buf[:start]
	p.reset()
	p.capacity = longest
	if p.doc.borrow(longest) {
		p.text = make([]byte, 0, longest)
		print()
	}
}

// sendText writes the current text to the reply as a bulk string and starts a new text.
func (p *printer) sendText() {
	if !p.fits(len(p.text)) {
		return
	}
	if !p.measuring {
		p.doc.call.W.Bulk(p.text)
	}
	size := p.dropped + len(p.text)
	p.doc.work(size / command.BytesPerStep)
	p.finished += size
	p.longest = max(p.longest, size)
	p.text = p.text[:0]
	p.dropped = 0
}

// write appends b to the text, and returns false if that would exceed a limit. Punctuation bypasses
// this check, which is safe because it is short and is soon followed by a checked write.
func (p *printer) write(b []byte) bool {
	if need := len(p.text) + len(b); need > p.capacity {
		if !p.fits(need) {
			return false
		}
		if p.measuring {
			return p.drop(len(b))
		}
		if !p.grow(need) {
			return false
		}
	}
	p.text = append(p.text, b...)
	return true
}

// fits reports whether the reply stays within its limit if the current text grows to length bytes.
// During the first pass, it switches the printer to measuring if the reply has become too large to
// build speculatively.
func (p *printer) fits(length int) bool {
	c := p.doc.call
	size := p.finished + p.dropped + length
	if c.Limits.Reply != 0 && int64(size) > c.Limits.Reply {
		return c.MayReply(size) // fails the command
	}
	if p.mayMeasure && !p.measuring && int64(size) > measureAboveBytes+p.doc.size {
		p.measuring = true
		p.doc.release(p.capacity)
		p.capacity = 0
	}
	return p.doc.ok()
}

// drop discards the buffered text and adds its size, plus n more bytes, to the measured total. It
// leaves one placeholder byte in the buffer, because atStart inspects the last byte.
func (p *printer) drop(n int) bool {
	p.dropped += len(p.text) + n - 1
	p.text = append(p.text[:0], ' ')
	return p.fits(len(p.text))
}

// grow charges the budget for at least need bytes of text, plus some headroom.
func (p *printer) grow(need int) bool {
	more := need + need/4 + 256 - p.capacity
	p.capacity += more
	return p.doc.borrow(more) && p.doc.work(more/command.BytesPerStep)
}

func (p *printer) value(v value) bool {
	switch v.tag() {
	case tagLiteral:
		return p.write(v.body())
	case tagString, tagLongString:
		return p.quoted(p.doc.text(v))
	case tagArray, tagLongArray:
		p.open('[')
		return p.doc.eachElement(v, 0, func(_ int, v value) bool { return p.element(v) }) && p.close(']')
	}
	p.open('{')
	return p.doc.eachMember(v, func(name []byte, v value) bool { return p.name(name) && p.value(v) }) &&
		p.close('}')
}

func (p *printer) quoted(text []byte) bool {
	p.text = append(p.text, '"')
	ok := p.write(text)
	p.text = append(p.text, '"')
	return ok
}

// open starts an array or object. The caller then prints the children, using element or name and
// value, and finally calls close.
func (p *printer) open(bracket byte) {
	p.text = append(p.text, bracket)
	p.level++
}

// atStart reports whether the innermost open container is still empty. Checking the last byte is
// enough, because no complete value ends with an opening bracket.
func (p *printer) atStart() bool {
	last := p.text[len(p.text)-1]
	return last == '[' || last == '{'
}

func (p *printer) close(bracket byte) bool {
	p.level--
	ok := p.atStart() || p.breakLine()
	p.text = append(p.text, bracket)
	// The empty write checks the limits for the punctuation that was appended directly.
	return ok && p.write(nil)
}

func (p *printer) element(v value) bool { return p.separate() && p.value(v) }

func (p *printer) name(name []byte) bool {
	ok := p.separate() && p.quoted(name)
	p.text = append(p.text, ':')
	return ok && (len(p.space) == 0 || p.write(p.space))
}

// separate writes the comma and line break that precede a child, as needed.
func (p *printer) separate() bool {
	if !p.atStart() {
		p.text = append(p.text, ',')
	}
	return p.breakLine()
}

// breakLine writes the newline and indentation for the current nesting level, which are empty for
// compact output.
func (p *printer) breakLine() bool {
	if p.measuring {
		return p.drop(len(p.newline) + p.level*len(p.indent))
	}
	ok := len(p.newline) == 0 || p.write(p.newline)
	for i := 0; ok && len(p.indent) > 0 && i < p.level; i++ {
		ok = p.write(p.indent)
	}
	return ok
}
