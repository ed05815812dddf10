package script

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// scriptName is the name of the main chunk in error messages.
const scriptName = "user_script"

// A chunk is a compiled piece of Lua source. Its function prototypes can be shared by several VMs.
//
// To produce the same error messages as Redis, such as "attempt to index field 'x' (a nil value)",
// the engine needs to know which instruction failed. However, gopher-lua reports only a source name
// and a line number. The compiler therefore repurposes both: the source name becomes nameMark
// followed by the chunk's number, and the line number becomes the index of the instruction within
// the chunk. The methods line and locate map that index back to the real line and function.
type chunk struct {
	name  string               // shown in error messages
	proto *lua.FunctionProto   // the main function, after linking
	funcs []*lua.FunctionProto // all functions in the chunk, before linking
	first []int                // index of each function's first instruction
	lines []int32              // source line of each instruction

	// sealedGlobals is set if the code must access globals through the read-only
	// machine.environment, because it assigns to a global or belongs to a library. Other code reads
	// the globals directly, which saves a lookup.
	sealedGlobals bool
	// slowInstructions is set if a single instruction may be expensive, because the code can extend
	// a large array or may contain long string constants.
	slowInstructions bool
}

// nameMark is the prefix of every source name that is passed to the VM.
const nameMark = "\x00script"

// compile turns source into a chunk in four steps. It parses the source with gopher-lua, the Lua
// interpreter that this package builds on. It rewrites the syntax tree to avoid constructs that
// gopher-lua evaluates differently from Lua 5.1, and compiles the tree to bytecode. Finally, it
// links the bytecode, which replaces lookups of library functions such as redis.call with
// constants.
//
// The number identifies the chunk among those loaded in one VM. The script itself is chunk 0.
func compile(source, name string, number int, l linker) (c *chunk, err error) {
	defer func() {
		// gopher-lua's compiler panics when the source exceeds one of its limits. Recovering is
		// safe because the compiler does not touch shared state.
		if r := recover(); r != nil {
			c = nil
			err = fmt.Errorf("%s: cannot compile: %v", name, r)
		}
	}()
	// Precompiled Lua chunks start with the escape character.
	if strings.HasPrefix(source, "\x1b") {
		return nil, errors.New("precompiled code is not supported")
	}
	tree, err := parse.Parse(strings.NewReader(source), name)
	if err != nil {
		return nil, explainSyntax(name, source, err)
	}
	tree, err = rewriteChunk(tree, source)
	if err != nil {
		return nil, explainSyntax(name, source, err)
	}
	proto, err := lua.Compile(tree, nameMark+strconv.Itoa(number))
	if err != nil {
		return nil, explainSyntax(name, source, err)
	}
	c = &chunk{name: name, sealedGlobals: l.helpersOnly, slowInstructions: len(source) > 4*longString}
	// rewriteChunk wrapped the script in a function, which is the only one nested directly in
	// proto.
	main := proto.FunctionPrototypes[0]
	c.index(main)
	c.proto = l.link(main)
	return c, nil
}

// These constants are upper bounds, in bytes, on what the parser and compiler allocate for each
// element of the source. TestCompileCost_CoversTheCompiler verifies them.
const (
	sourceByteCost = 6
	tokenCost      = 600
	functionCost   = 24 << 10
	blockCost      = 3 << 10
)

// blockTokens identify the statements to which the rewriter may add temporary variables or scope
// markers.
var blockTokens = []int{'=', parse.TDo, parse.TRepeat, parse.TIn, parse.TThen}

// compileCost returns an upper bound on the memory needed to compile source. It stops counting once
// the total exceeds limit.
func compileCost(source string, limit int) int {
	cost := 2*functionCost + sourceByteCost*len(source)
	scanner := parse.NewScanner(strings.NewReader(source), "")
	lexer := new(parse.Lexer)
	for cost <= limit {
		token, err := scanner.Scan(lexer)
		switch {
		case err != nil, token.Type == parse.EOF:
			return cost
		case token.Type == parse.TFunction, token.Type == parse.TBreak:
			// The rewriter may add a dummy function to a loop that contains a break, so a break
			// costs as much as a function.
			cost += functionCost
		case slices.Contains(blockTokens, token.Type):
			cost += blockCost
		}
		cost += tokenCost
	}
	return cost
}

// fixConstructors repairs the bytecode of table constructors. Each SETLIST instruction stores the
// next block of 50 elements. Its operand A is the table's register, B is the number of elements,
// and C is the block number. For example, a list of 120 elements needs blocks 1, 2 and 3.
//
// gopher-lua emits the wrong block number when a named field or a call follows a multiple of 50
// elements, and for blocks above 511. fixConstructors therefore counts the blocks of each table
// itself. It replaces a redundant instruction with filler, a no-op that the linker removes.
func fixConstructors(p *lua.FunctionProto) {
	// The C operand occupies 9 bits, starting at bit 9 of the instruction.
	const maxC = 0x1ff
	var stored [256]int // SETLIST count so far, indexed by the table's register
	for pc, inst := range instructions(p) {
		a := argA(inst)
		b := argB(inst)
		c := argC(inst)
		switch op := opcode(inst); {
		case op == lua.OP_NEWTABLE:
			stored[a] = 0
			if c == 0 {
				p.Code[pc] |= 1 << 9 // allocate a small map instead of one for 32 fields
			}
		case op != lua.OP_SETLIST:
		case c == 0: // the block number is in the next word
			stored[a]++
			p.Code[pc+1] = uint32(stored[a])
		case c == stored[a] && b != 0: // duplicates the previous SETLIST
			p.Code[pc] = filler
		default:
			stored[a]++
			p.Code[pc] = instruction(op, a, min(stored[a], maxC)<<9|b)
		}
	}
}

// index adds p and its nested functions to the chunk. It repairs their bytecode and replaces their
// line numbers with instruction indexes, as described for chunk.
func (c *chunk) index(p *lua.FunctionProto) {
	endScopes(p)
	fixConstructors(p)
	for _, inst := range instructions(p) {
		c.sealedGlobals = c.sealedGlobals || opcode(inst) == lua.OP_SETGLOBAL
		c.slowInstructions = c.slowInstructions || opcode(inst) == lua.OP_SETTABLE
	}
	c.funcs = append(c.funcs, p)
	c.first = append(c.first, len(c.lines))
	for pc, line := range p.DbgSourcePositions {
		p.DbgSourcePositions[pc] = len(c.lines)
		c.lines = append(c.lines, int32(line))
	}
	// The compiler preallocates a thousand instructions per function. Cloning the slices releases
	// the unused capacity.
	p.Code = slices.Clone(p.Code)
	p.Constants = slices.Clone(p.Constants)
	p.DbgLocals = slices.Clone(p.DbgLocals)
	p.DbgCalls = nil
	for _, f := range p.FunctionPrototypes {
		c.index(f)
	}
}

// line returns the source line of an instruction.
func (c *chunk) line(instruction int) int {
	if uint(instruction) >= uint(len(c.lines)) {
		return 0
	}
	return int(c.lines[instruction])
}

// position formats the location of an instruction for an error message, for example
// "user_script:3".
func (c *chunk) position(instruction int) string {
	return c.name + ":" + strconv.Itoa(c.line(instruction))
}

// locate returns the function that contains an instruction, and the instruction's index within that
// function.
func (c *chunk) locate(instruction int) (*lua.FunctionProto, int) {
	// Find the last function that starts at or before the instruction.
	f := sort.SearchInts(c.first, instruction+1) - 1
	return c.funcs[f], instruction - c.first[f]
}

// size estimates the chunk's memory usage in bytes. The constants approximate the sizes of
// gopher-lua's structures.
func (c *chunk) size() int {
	n := 500 + 4*cap(c.lines)
	for _, f := range c.funcs {
		n += 1600 + 16*cap(f.Code) + 64*cap(f.Constants)
		n += 56*cap(f.DbgLocals) + 16*cap(f.DbgUpvalues)
		for _, constant := range f.Constants {
			if text, ok := constant.(lua.LString); ok {
				n += len(text)
			}
		}
		for _, local := range f.DbgLocals {
			n += len(local.Name)
		}
	}
	return n
}

// explainSyntax rewords a parser or compiler error to match Lua's message as closely as possible.
func explainSyntax(name, source string, err error) error {
	lastLine := 1 + strings.Count(strings.TrimRight(source, "\n"), "\n")
	var parsed *parse.Error
	var compiled *lua.CompileError
	switch {
	case errors.As(err, &parsed):
		line := parsed.Pos.Line
		token := parsed.Token
		if line == parse.EOF {
			line = lastLine
			token = "<eof>"
		}
		message := strings.TrimSpace(parsed.Message)
		message = strings.Replace(message, "unterminated", "unfinished", 1)
		return fmt.Errorf("%s:%d: %s near '%s'", name, line, message, token)
	case errors.As(err, &compiled):
		return fmt.Errorf("%s:%d: %s", name, compiled.Line, compiled.Message)
	}
	return fmt.Errorf("%s:%d: %w", name, lastLine, err)
}

// chunkName returns the display name of a chunk that a script compiles with load or loadstring. As
// in Lua, a name that starts with '=' or '@' is used without that prefix. Any other name is treated
// as source code and abbreviated to the start of its first line.
func chunkName(name string) string {
	const maxShown = 43
	if strings.HasPrefix(name, "=") || strings.HasPrefix(name, "@") {
		return strings.Clone(name[1:min(len(name), 60)])
	}
	line := name
	if end := strings.IndexAny(line, "\r\n"); end >= 0 {
		line = line[:end]
	}
	line = line[:min(len(line), maxShown)]
	if len(line) < len(name) {
		line += "..."
	}
	return `[string "` + line + `"]`
}
