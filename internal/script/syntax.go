package script

// A node is an expression or a statement of the syntax tree.
type node struct {
	kind          nodeKind
	parenthesized bool
	line          int
	value         value
	left, right   *node
	list, block   []*node
}

type nodeKind uint8

// Each comment shows the source of a kind of node, in terms of the node's fields.
const (
	constantNode   nodeKind = iota // value
	nameNode                       // the variable whose name is value
	varargNode                     // ...
	indexNode                      // left[right]
	callNode                       // left(list), or left:right(list) if right is not nil
	functionNode                   // function(list) block end; the last of list may be a varargNode
	tableNode                      // {list}
	fieldNode                      // [left] = right, in a tableNode
	unaryNode                      // value left, where value is the operator
	arithmeticNode                 // left value right, and likewise for the next three
	concatNode
	comparisonNode
	logicalNode

	assignNode        // list = block, where block holds expressions
	localNode         // local list = block, likewise
	localFunctionNode // local function left, where right is the functionNode
	doNode            // do block end
	ifNode            // if left then block else list end
	whileNode         // while left do block end
	repeatNode        // repeat block until left
	numericForNode    // for left.list = left.block do block end
	genericForNode    // for left.list in left.block do block end
	breakNode         // break
	returnNode        // return list
)

// text returns the name or operator of a node, or the text of a string constant.
func (n *node) text() string { return n.value.text() }

// isString reports whether n is a string constant.
func (n *node) isString() bool { return n.kind == constantNode && n.value.isString() }

// expands reports whether n yields all of its values when it is the last expression of a list.
func (n *node) expands() bool {
	return (n.kind == callNode || n.kind == varargNode) && !n.parenthesized
}
