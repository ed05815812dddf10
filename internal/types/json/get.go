package json

import (
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// doGet implements JSON.GET, which returns the values at zero or more paths as JSON text. Without a
// path, it returns the whole document. A JSONPath, which starts with $, yields an array of all
// matches, whereas a legacy path such as ".a.b" yields only its first match.
func doGet(x *execution) {
	// The printer is reused by later commands, so the whitespace options must not outlive this one.
	defer func() { x.printer.layout = layout{} }()
	paths := x.parseGetOptions(make([][]byte, 0, 4))
	if len(paths) == 0 {
		// An index past the last argument selects the default path, which is the root.
		x.pathArg(len(x.args))
	} else if len(paths) == 1 {
		x.paths.parse(paths[0], &x.path)
	}
	if !x.ok() || !x.open(x.args[1]) {
		return
	}
	if x.doc.root == nil {
		x.w.Null()
		return
	}
	x.printer.printReply(func() {
		if len(paths) > 1 {
			x.printPaths(paths)
		} else if !x.printMatches(x.path.legacy) {
			x.fail(errNoPath)
		}
		x.printer.sendText()
	})
}

// parseGetOptions parses the options of JSON.GET and appends the remaining arguments to paths.
func (x *execution) parseGetOptions(paths [][]byte) [][]byte {
	for args := x.args[2:]; len(args) > 0; args = args[1:] {
		var option *[]byte
		var format []byte
		switch parse.Keyword(args[0]) {
		case "noescape": // ignored since version 2 of Redis's module
			continue
		case "indent":
			option = &x.printer.indent
		case "newline":
			option = &x.printer.newline
		case "space":
			option = &x.printer.space
		case "format":
			option = &format
		}
		switch {
		case option == nil:
			paths = append(paths, args[0])
			continue
		case len(args) == 1:
			x.failArity()
			return nil
		}
		args = args[1:]
		*option = args[0]
		if format != nil {
			x.checkFormat(format)
		}
	}
	return paths
}

// checkFormat validates the argument of the FORMAT option. The option is otherwise unsupported, but
// some clients always send it with its default value.
func (x *execution) checkFormat(format []byte) bool {
	return parse.Choice(format, "string", "json") != 0 || x.fail(errFormat)
}

// printMatches prints the values that x.path selects as a JSON array. If onlyFirst is true, it
// prints just the first value instead, and returns false if there is none.
func (x *execution) printMatches(onlyFirst bool) (found bool) {
	p := &x.printer
	if !onlyFirst {
		p.open('[')
		x.eachMatch(p.element)
		p.close(']')
		return true
	}
	v := x.firstMatch()
	if v != nil {
		p.value(v)
	}
	return v != nil
}

// printPaths prints a JSON object with one member per distinct path. If all paths are legacy paths,
// each member holds the path's first match. Otherwise every member holds an array of all matches.
func (x *execution) printPaths(paths [][]byte) {
	legacy := true
	for _, text := range paths {
		legacy = legacy && isLegacy(text)
	}
	seen := map[string]bool{}
	x.printer.open('{')
	for _, text := range paths {
		if seen[string(text)] {
			continue
		}
		if !x.paths.parse(text, &x.path) {
			return
		}
		seen[string(text)] = true
		if x.printer.name(appendAllEscaped(nil, text)) && !x.printMatches(legacy) {
			x.fail(errNoPath)
		}
	}
	x.printer.close('}')
}

// doMGet implements JSON.MGET. Like MGET, it returns null for a key of another type.
func doMGet(x *execution) {
	keys := x.args[1 : len(x.args)-1]
	w := x.w
	if !x.pathArg(len(x.args) - 1) {
		return
	}
	records := new(store.Collection)
	w.Array(len(keys))
	x.printer.printReply(func() {
		for i := 0; i < len(keys) && x.ok() && !w.Exceeded(); i++ {
			found := x.call.View(keys[i], kind, records)
			if found {
				x.doc.load(records)
				found = x.printMatches(x.path.legacy)
			}
			if found {
				x.printer.sendText()
			} else {
				w.Null()
			}
		}
	})
}
