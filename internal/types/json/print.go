package json

import "github.com/prakashpandey/vegadb/internal/command"

// printer writes values as JSON text.
type printer struct {
	doc *document
	layout
	text     []byte
	capacity int // the length of text that the budget has paid for
	level    int
	replySize
}

// replySize is the state of printReply.
type replySize struct {
	mayCount bool // this is the first pass
	counting bool // the texts are counted, but not kept
	finished int  // bytes of the earlier texts of the reply
	dropped  int  // bytes of the current text that are not in printer.text
	longest  int  // of the earlier texts
}

// countAboveBytes is by how much a reply may exceed its document before it is only counted.
const countAboveBytes = 4 << 20

// layout is the white space of JSON.GET. The zero value gives compact text.
type layout struct {
	indent, newline, space []byte
}

// reset empties the text.
func (p *printer) reset() {
	p.text = reuse(p.text)
	p.doc.release(p.capacity)
	p.capacity = 0
	p.level = 0
	p.replySize = replySize{}
}

// printReply calls print, which writes a reply with sendText. White space, paths and keys can repeat
// a small document until any limit is reached. So a long reply is only counted at first, and print
// is called again if it fits.
func (p *printer) printReply(print func()) {
	w := p.doc.call.W
	start := len(w.Buf)
	p.mayCount = true
	print()
	if !p.counting || !p.doc.ok() {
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

// sendText writes the text as a bulk string, and begins the next one.
func (p *printer) sendText() {
	if !p.fits(len(p.text)) {
		return
	}
	if !p.counting {
		p.doc.call.W.Bulk(p.text)
	}
	size := p.dropped + len(p.text)
	p.doc.work(size / command.BytesPerStep)
	p.finished += size
	p.longest = max(p.longest, size)
	p.text = p.text[:0]
	p.dropped = 0
}

// write appends to the text, unless that exceeds a limit. Punctuation is appended without a check:
// it is short, and a value follows.
func (p *printer) write(b []byte) bool {
	if need := len(p.text) + len(b); need > p.capacity {
		if !p.fits(need) {
			return false
		}
		if p.counting {
			return p.drop(len(b))
		}
		if !p.grow(need) {
			return false
		}
	}
	p.text = append(p.text, b...)
	return true
}

// fits checks the size of the reply, if the text gets a length. It may begin to count.
func (p *printer) fits(length int) bool {
	c := p.doc.call
	size := p.finished + p.dropped + length
	if c.Limits.Reply != 0 && int64(size) > c.Limits.Reply {
		return c.MayReply(size) // refuses the command
	}
	if p.mayCount && !p.counting && int64(size) > countAboveBytes+p.doc.size {
		p.counting = true
		p.doc.release(p.capacity)
		p.capacity = 0
	}
	return p.doc.ok()
}

// drop counts the text and n more bytes. One byte stays in their place, for atStart.
func (p *printer) drop(n int) bool {
	p.dropped += len(p.text) + n - 1
	p.text = append(p.text[:0], ' ')
	return p.fits(len(p.text))
}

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

// open begins a container. Call element, or name and value, for its children, and then close.
func (p *printer) open(bracket byte) {
	p.text = append(p.text, bracket)
	p.level++
}

// atStart reports whether the open container has no child yet. No value ends with these bytes.
func (p *printer) atStart() bool {
	last := p.text[len(p.text)-1]
	return last == '[' || last == '{'
}

func (p *printer) close(bracket byte) bool {
	p.level--
	ok := p.atStart() || p.breakLine()
	p.text = append(p.text, bracket)
	return ok && p.write(nil)
}

func (p *printer) element(v value) bool { return p.separate() && p.value(v) }

func (p *printer) name(name []byte) bool {
	ok := p.separate() && p.quoted(name)
	p.text = append(p.text, ':')
	return ok && (len(p.space) == 0 || p.write(p.space))
}

// separate begins a child.
func (p *printer) separate() bool {
	if !p.atStart() {
		p.text = append(p.text, ',')
	}
	return p.breakLine()
}

func (p *printer) breakLine() bool {
	if p.counting {
		return p.drop(len(p.newline) + p.level*len(p.indent))
	}
	ok := len(p.newline) == 0 || p.write(p.newline)
	for i := 0; ok && len(p.indent) > 0 && i < p.level; i++ {
		ok = p.write(p.indent)
	}
	return ok
}
