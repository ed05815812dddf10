package script

import "fmt"

// A parser builds a syntax tree by recursive descent. Each method reads one rule of the grammar in
// section 8 of the Lua 5.1 reference manual. Errors use Lua's wording.
//
// Stored libraries may rely on a few forms that Lua rejects: repeated separators, a call in
// parentheses as a statement, and a call whose arguments start on a new line.
type parser struct {
	lexer
	chunkName string
	depth     int
	nodes     []node // allocated in advance
}

// maxParseDepth bounds the parser's recursion. Parentheses and "else if" nest here, but not in the
// code generator. An expression needs more stack than a block, and counts as two levels.
const maxParseDepth = 4*maxSyntaxDepth + 8

// fail aborts the compilation. The function compile recovers the error.
func (p *parser) fail(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if p.kind == invalidToken {
		message = p.content
	}
	panic(compileError{fmt.Errorf("%s:%d: %s near '%s'", p.chunkName, p.line, message, shortError(p.text))})
}

// enter starts to read a nested part of the source. The caller must subtract levels afterward.
func (p *parser) enter(levels int) {
	p.depth += levels
	if p.depth > maxParseDepth {
		p.fail("chunk has too many syntax levels")
	}
}

// accept skips the current token if it is of the given kind, and reports whether it did.
func (p *parser) accept(kind string) bool {
	if p.kind != kind {
		return false
	}
	p.advance()
	return true
}

func (p *parser) expect(kind string) {
	if !p.accept(kind) {
		p.fail("'%s' expected", kind)
	}
}

// node returns a new node on the line of left, or else of the current token.
func (p *parser) node(kind nodeKind, left *node) *node {
	if len(p.nodes) == 0 {
		p.nodes = make([]node, 16)
	}
	n := &p.nodes[0]
	p.nodes = p.nodes[1:]
	n.kind, n.left = kind, left
	n.line = p.startLine
	if left != nil {
		n.line = left.line
	}
	return n
}

// leaf returns a node for the current token, and skips that token.
func (p *parser) leaf(kind nodeKind, v value) *node {
	n := p.node(kind, nil)
	n.value = v
	p.advance()
	return n
}

// name reads a name, either as a nameNode or as a constantNode for a field.
func (p *parser) name(kind nodeKind) *node {
	if p.kind != nameToken {
		p.expect(nameToken)
	}
	return p.leaf(kind, str(p.text))
}

// commaList reads one or more items that are separated by commas.
func (p *parser) commaList(item func() *node) []*node {
	list := []*node{item()}
	for p.accept(",") {
		list = append(list, item())
	}
	return list
}

func (p *parser) variableName() *node { return p.name(nameNode) }

func (p *parser) atBlockEnd() bool {
	return p.kind == "end" || p.kind == "else" || p.kind == "elseif" || p.kind == "until" || p.kind == endToken
}

// block reads statements, up to the token that ends them.
func (p *parser) block() (list []*node) {
	p.enter(1)
	for last := false; !last && !p.atBlockEnd(); {
		if p.kind != ";" {
			last = p.kind == "return" || p.kind == "break"
			list = append(list, p.statement())
		}
		p.accept(";")
	}
	p.depth--
	return list
}

// blockUntil reads a block and the token that must end it.
func (p *parser) blockUntil(end string) []*node {
	list := p.block()
	p.expect(end)
	return list
}

func (p *parser) statement() *node {
	if p.kind == nameToken || p.kind == "(" {
		return p.assignmentOrCall()
	}
	s := p.node(doNode, nil)
	switch {
	case p.accept("do"):
		s.block = p.blockUntil("end")
	case p.accept("if"):
		p.ifStatement(s)
	case p.accept("while"):
		s.kind, s.left = whileNode, p.expression()
		p.expect("do")
		s.block = p.blockUntil("end")
	case p.accept("repeat"):
		s.kind, s.block = repeatNode, p.blockUntil("until")
		s.left = p.expression()
	case p.accept("for"):
		p.forStatement(s)
	case p.accept("function"): // "function t:f(x)" means "t.f = function(self, x)"
		target, isMethod := p.variableName(), false
		for !isMethod && (p.kind == "." || p.kind == ":") {
			isMethod = p.kind == ":"
			target = p.field(target)
		}
		s.kind = assignNode
		s.list, s.block = []*node{target}, []*node{p.function(isMethod)}
	case p.accept("local"):
		if p.accept("function") {
			s.kind, s.left = localFunctionNode, p.variableName()
			s.right = p.function(false)
			break
		}
		s.kind, s.list = localNode, p.commaList(p.variableName)
		if p.accept("=") {
			s.block = p.commaList(p.expression)
		}
	case p.accept("break"):
		s.kind = breakNode
	case p.accept("return"):
		s.kind = returnNode
		if !p.atBlockEnd() && p.kind != ";" {
			s.list = p.commaList(p.expression)
		}
	default:
		p.fail("unexpected symbol")
	}
	return s
}

func (p *parser) assignmentOrCall() *node {
	first := p.prefixExpression()
	if first.kind == callNode {
		return first
	}
	s := p.node(assignNode, first)
	for target := first; ; target = p.prefixExpression() {
		if target.parenthesized || target.kind == callNode {
			p.fail("syntax error")
		}
		s.list = append(s.list, target)
		if !p.accept(",") {
			break
		}
	}
	p.expect("=")
	s.block = p.commaList(p.expression)
	return s
}

// ifStatement reads the rest of s. Each elseif becomes an if statement within the else block.
func (p *parser) ifStatement(s *node) {
	for {
		s.kind, s.left = ifNode, p.expression()
		p.expect("then")
		s.block = p.block()
		if p.kind != "elseif" {
			break
		}
		s.list = []*node{p.leaf(ifNode, nilValue)}
		s = s.list[0]
	}
	if p.accept("else") {
		s.list = p.block()
	}
	p.expect("end")
}

func (p *parser) forStatement(s *node) {
	head := p.node(localNode, nil)
	head.list = p.commaList(p.variableName)
	s.kind, s.left = genericForNode, head
	if len(head.list) == 1 && p.accept("=") {
		s.kind, head.block = numericForNode, []*node{p.expression(), nil, {value: num(1)}}
		p.expect(",")
		head.block[1] = p.expression()
		if p.accept(",") {
			head.block[2] = p.expression()
		}
	} else {
		p.expect("in")
		head.block = p.commaList(p.expression)
	}
	p.expect("do")
	s.block = p.blockUntil("end")
}

// function reads the parameters and the body of a function.
func (p *parser) function(isMethod bool) *node {
	f := p.node(functionNode, nil)
	if isMethod {
		f.list = []*node{{kind: nameNode, value: str("self")}}
	}
	p.expect("(")
	for more := p.kind != ")"; more; more = p.accept(",") {
		if p.kind == "..." {
			f.list = append(f.list, p.leaf(varargNode, nilValue))
			break
		}
		f.list = append(f.list, p.variableName())
	}
	p.expect(")")
	f.block = p.blockUntil("end")
	return f
}
