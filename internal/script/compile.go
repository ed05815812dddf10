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

// A chunk is compiled source. Its prototypes can be shared by several VMs.
//
// gopher-lua's error messages begin with the name of the source and the line. For messages such as Redis's
// ("attempt to index field 'x' (a nil value)"), the engine must know the instruction that failed. Therefore
// the name that the VM sees is a mark followed by the chunk's number, and a "line" is the number of the
// instruction within the chunk. locate converts them back.
type chunk struct {
	name  string               // in messages
	proto *lua.FunctionProto   // the main function, linked
	funcs []*lua.FunctionProto // all functions in the chunk, as they were compiled
	first []int                // the number of the first instruction of each
	lines []int32              // the source line of each instruction

	// sealedGlobals is set if the code must see the globals through machine.environment: it assigns
	// to a global, or belongs to a library. Other code saves a lookup.
	sealedGlobals bool
	// slowInstructions is set if the code can fill a large array with one instruction, or may have long strings.
	slowInstructions bool
}

// nameMark begins the names that the VM sees.
const nameMark = "\x00script"

// compile compiles source. number distinguishes the chunks of one VM: 0 is the script itself.
func compile(source, name string, number int, l linker) (c *chunk, err error) {
	defer func() {
		// The compiler panics where it finds a limit exceeded. Nothing is shared with it.
		if r := recover(); r != nil {
			c = nil
			err = fmt.Errorf("%s: cannot compile: %v", name, r)
		}
	}()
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
	main := proto.FunctionPrototypes[0]
	c.index(main)
	c.proto = l.link(main)
	return c, nil
}

// The most that parser and compiler allocate, in bytes: see TestCompileCost_CoversTheCompiler.
const (
	sourceByteCost = 6
	tokenCost      = 600
	functionCost   = 24 << 10
	blockCost      = 3 << 10
)

// blockTokens belong to statements that can get temporary variables, or marks of their scope.
var blockTokens = []int{'=', parse.TDo, parse.TRepeat, parse.TIn, parse.TThen}

// compileCost returns the memory that compiling source needs. It stops counting above limit.
func compileCost(source string, limit int) int {
	cost := 2*functionCost + sourceByteCost*len(source)
	scanner := parse.NewScanner(strings.NewReader(source), "")
	lexer := new(parse.Lexer)
	for cost <= limit {
		token, err := scanner.Scan(lexer)
		switch {
		case err != nil, token.Type == parse.EOF:
			return cost
		case token.Type == parse.TFunction, token.Type == parse.TBreak: // see rewriter.loop
			cost += functionCost
		case slices.Contains(blockTokens, token.Type):
			cost += blockCost
		}
		cost += tokenCost
	}
	return cost
}

// fixConstructors corrects the code of table constructors. Each SETLIST stores the next 50 elements.
// gopher-lua gets its number wrong when a named field or a call follows a multiple of 50, and above 511.
func fixConstructors(p *lua.FunctionProto) {
	const largestC = 0x1ff
	var stored [256]int // by the register of the table: its SETLISTs so far
	for pc, inst := range instructions(p) {
		a := argA(inst)
		b := argB(inst)
		c := argC(inst)
		switch op := opcode(inst); {
		case op == lua.OP_NEWTABLE:
			stored[a] = 0
			if c == 0 {
				p.Code[pc] |= 1 << 9 // the first field gets a small map, and not one for 32 fields
			}
		case op != lua.OP_SETLIST:
		case c == 0: // the next word has the number
			stored[a]++
			p.Code[pc+1] = uint32(stored[a])
		case c == stored[a] && b != 0: // a repetition
			p.Code[pc] = filler
		default:
			stored[a]++
			p.Code[pc] = instruction(op, a, min(stored[a], largestC)<<9|b)
		}
	}
}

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
	// The compiler leaves room for a thousand instructions in each function.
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

// position returns the place of an instruction as messages show it: "user_script:3".
func (c *chunk) position(instruction int) string {
	return c.name + ":" + strconv.Itoa(c.line(instruction))
}

// locate returns the function that an instruction belongs to, and its index there.
func (c *chunk) locate(instruction int) (*lua.FunctionProto, int) {
	f := sort.SearchInts(c.first, instruction+1) - 1
	return c.funcs[f], instruction - c.first[f]
}

// size estimates the memory of a chunk in bytes.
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

// explainSyntax returns the error in Lua's wording, as far as the parser's error allows.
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

// chunkName is the name of a chunk that a script compiles itself: '=' and '@' introduce a name, anything
// else is source, of which the first line is shown.
func chunkName(name string) string {
	const shown = 43
	if strings.HasPrefix(name, "=") || strings.HasPrefix(name, "@") {
		return strings.Clone(name[1:min(len(name), 60)])
	}
	line := name
	if end := strings.IndexAny(line, "\r\n"); end >= 0 {
		line = line[:end]
	}
	line = line[:min(len(line), shown)]
	if len(line) < len(name) {
		line += "..."
	}
	return `[string "` + line + `"]`
}
