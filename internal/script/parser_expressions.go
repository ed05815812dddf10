package script

// This file contains the part of the parser that reads expressions. It uses precedence climbing: an
// operator's right operand extends over all following operators that have a higher priority.

const unaryPriority = 7

// binaryOperator returns the kind and priority of an operator. The priority is 0 for other tokens.
func binaryOperator(token string) (kind nodeKind, priority int) {
	switch token {
	case "or":
		return logicalNode, 1
	case "and":
		return logicalNode, 2
	case "<", ">", "<=", ">=", "~=", "==":
		return comparisonNode, 3
	case "..":
		return concatNode, 4
	case "+", "-":
		return arithmeticNode, 5
	case "*", "/", "%":
		return arithmeticNode, 6
	case "^":
		return arithmeticNode, 8
	}
	return 0, 0
}

func (p *parser) expression() *node { return p.expressionAbove(0) }

// expressionAbove reads an expression whose binary operators have a priority above limit.
func (p *parser) expressionAbove(limit int) *node {
	p.enter(2)
	e := p.operators(p.operand(), limit)
	p.depth -= 2
	return e
}

// operators continues expressionAbove after the first operand.
func (p *parser) operators(e *node, limit int) *node {
	for {
		kind, priority := binaryOperator(p.kind)
		if priority <= limit {
			return e
		}
		e = p.node(kind, e)
		e.value = str(p.kind)
		if p.kind == ".." || p.kind == "^" { // these group from the right
			priority--
		}
		p.advance()
		e.right = p.expressionAbove(priority)
	}
}

func (p *parser) operand() *node {
	switch p.kind {
	case "not", "-", "#":
		e := p.leaf(unaryNode, str(p.kind))
		e.left = p.expressionAbove(unaryPriority)
		e.line = e.left.line
		return e
	case "nil":
		return p.leaf(constantNode, nilValue)
	case "true", "false":
		return p.leaf(constantNode, boolean(p.kind == "true"))
	case numberToken:
		n, ok := parseNumber(p.text)
		if !ok {
			p.fail("malformed number")
		}
		return p.leaf(constantNode, num(n))
	case stringToken:
		return p.leaf(constantNode, str(p.content))
	case "...":
		return p.leaf(varargNode, nilValue)
	case "function":
		p.advance()
		return p.function(false)
	case "{":
		return p.constructor()
	}
	return p.prefixExpression()
}

// prefixExpression reads a variable, a call or an expression in parentheses.
func (p *parser) prefixExpression() *node {
	if p.kind == nameToken {
		return p.suffixes(p.variableName())
	}
	open := 0 // consecutive parentheses need no recursion, so their number is not limited
	for p.accept("(") {
		open++
	}
	if open == 0 {
		p.fail("unexpected symbol")
	}
	for e := p.expression(); ; e = p.operators(e, 0) {
		p.expect(")")
		e.parenthesized = true
		e = p.suffixes(e)
		open--
		if open == 0 {
			return e
		}
	}
}

// suffixes reads the indexes and argument lists that follow e.
func (p *parser) suffixes(e *node) *node {
	for {
		switch p.kind {
		case ".":
			e = p.field(e)
		case "[":
			e = p.node(indexNode, e)
			e.right = p.bracketedKey()
		case ":":
			e = p.field(e)
			e.kind, e.list = callNode, p.arguments()
		case "(", "{", stringToken:
			e = p.node(callNode, e)
			e.list = p.arguments()
		default:
			return e
		}
	}
}

// field reads a dot or a colon and a name, and returns object["name"].
func (p *parser) field(object *node) *node {
	p.advance()
	e := p.node(indexNode, object)
	e.right = p.name(constantNode)
	return e
}

func (p *parser) bracketedKey() *node {
	p.advance()
	key := p.expression()
	p.expect("]")
	return key
}

func (p *parser) arguments() (list []*node) {
	if p.kind == "{" || p.kind == stringToken {
		return []*node{p.operand()}
	}
	if !p.accept("(") {
		p.fail("function arguments expected")
	}
	if p.kind != ")" {
		list = p.commaList(p.expression)
	}
	p.expect(")")
	return list
}

func (p *parser) constructor() *node {
	t := p.leaf(tableNode, nilValue)
	for more := true; more && p.kind != "}"; {
		t.list = append(t.list, p.constructorItem())
		more = false
		for p.accept(",") || p.accept(";") {
			more = true
		}
	}
	p.expect("}")
	return t
}

// constructorItem reads an element or a fieldNode.
func (p *parser) constructorItem() *node {
	var key *node
	if p.kind == "[" {
		key = p.bracketedKey()
	} else if key = p.expression(); key.kind == nameNode && !key.parenthesized && p.kind == "=" {
		key.kind = constantNode
	} else {
		return key
	}
	p.expect("=")
	field := p.node(fieldNode, key)
	field.right = p.expression()
	return field
}
