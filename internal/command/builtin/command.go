package builtin

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// WriteCommand executes COMMAND or one of its subcommands, and writes the reply to w. The request
// must already have been validated by Table.Resolve.
func WriteCommand(t *command.Table, w *resp.Writer, args [][]byte) {
	if len(args) == 1 {
		writeInfoOfAll(t, w)
		return
	}
	sub := t.Lookup(args[0]).Sub(args[1])
	if sub.Tag == command.TagHelp {
		WriteHelp(w, sub.Parent)
		return
	}
	commandHandlers[sub.Name](t, w, args[2:])
}

// commandHandlers maps each subcommand of COMMAND to its implementation. It must not be modified.
var commandHandlers = map[string]func(t *command.Table, w *resp.Writer, args [][]byte){
	"count":           func(t *command.Table, w *resp.Writer, _ [][]byte) { w.Count(len(t.All())) },
	"docs":            writeDocsOf,
	"getkeys":         func(t *command.Table, w *resp.Writer, args [][]byte) { writeKeysOf(t, w, args, false) },
	"getkeysandflags": func(t *command.Table, w *resp.Writer, args [][]byte) { writeKeysOf(t, w, args, true) },
	"info":            writeInfoOf,
	"list":            writeList,
}

// writeInfoOf executes COMMAND INFO for the named commands, or for all commands if names is empty.
// An unknown name yields a null.
func writeInfoOf(t *command.Table, w *resp.Writer, names [][]byte) {
	if len(names) == 0 {
		writeInfoOfAll(t, w)
		return
	}
	w.Array(len(names))
	for _, name := range names {
		if w.Exceeded() {
			return
		}
		WriteInfo(w, t.Find(string(name)))
	}
}

func writeInfoOfAll(t *command.Table, w *resp.Writer) {
	w.Array(len(t.All()))
	for _, s := range t.All() {
		WriteInfo(w, s)
	}
}

// writeDocsOf executes COMMAND DOCS for the named commands, or for all commands if names is empty.
// Unknown names are omitted.
func writeDocsOf(t *command.Table, w *resp.Writer, names [][]byte) {
	var specs []*command.Spec
	for _, name := range names {
		if s := t.Find(string(name)); s != nil {
			specs = append(specs, s)
		}
	}
	if len(names) == 0 {
		specs = t.All()
	}
	writeDocsOfAll(w, specs)
}

func writeDocsOfAll(w *resp.Writer, specs []*command.Spec) {
	w.Map(len(specs))
	for _, s := range specs {
		if w.Exceeded() {
			return
		}
		WriteDocs(w, s)
	}
}

// writeKeysOf executes COMMAND GETKEYS, or COMMAND GETKEYSANDFLAGS if withFlags is true. request is
// the command whose keys are to be returned.
func writeKeysOf(t *command.Table, w *resp.Writer, request [][]byte, withFlags bool) {
	s := t.Lookup(request[0])
	if s != nil && len(s.Subs) > 0 && len(request) > 1 {
		s = s.Sub(request[1])
	}
	switch {
	case s == nil:
		w.Errf("Invalid command specified")
	case !s.Keyed():
		w.Errf("The command has no key arguments")
	case !s.ArityOK(len(request)):
		w.Errf("Invalid number of arguments specified for command")
	case !numKeysMatches(s, request):
		w.Errf("Invalid arguments specified for command")
	default:
		keys := s.KeysOf(request)
		w.Array(keys.Len())
		for i := range keys.Len() {
			if withFlags {
				w.Array(2)
			}
			w.Bulk(keys.At(i))
			if withFlags {
				writeWords(w, "", strings.Fields(strings.TrimSuffix(s.FlagsOfKey(request, i), " incomplete")))
			}
		}
	}
}

// numKeysMatches reports whether the numkeys argument of a request is at least 1 and does not
// exceed the number of keys that follow it. It returns true for commands without a numkeys
// argument, and for scripts, whose keys are optional.
func numKeysMatches(s *command.Spec, request [][]byte) bool {
	for _, k := range s.KeySpecs {
		if !k.Counted || k.Keyword != "" || s.Flags&command.FlagNoMandatoryKeys != 0 {
			continue
		}
		n, _ := resp.ParseInt(request[k.Index])
		// remaining is the number of arguments after numkeys, divided by k.Step and rounded up.
		if remaining := (len(request) - k.Index - 2 + k.Step) / k.Step; n < 1 || n > int64(remaining) {
			return false
		}
	}
	return true
}

// writeList executes COMMAND LIST. filter is either empty or has the form "FILTERBY kind value". A
// MODULE filter matches nothing, because all commands are built in.
func writeList(t *command.Table, w *resp.Writer, filter [][]byte) {
	matches := func(*command.Spec) bool { return true }
	if len(filter) > 0 {
		if len(filter) != 3 || !resp.EqualFold(filter[0], "filterby") {
			w.Error(command.ErrSyntax)
			return
		}
		value := strings.ToLower(string(filter[2]))
		switch {
		case resp.EqualFold(filter[1], "module"):
			matches = func(*command.Spec) bool { return false }
		case resp.EqualFold(filter[1], "aclcat"):
			matches = func(s *command.Spec) bool { return s.InCategory(value) }
		case resp.EqualFold(filter[1], "pattern"):
			matches = func(s *command.Spec) bool { return glob.Match([]byte(value), []byte(s.FullName())) }
		default:
			w.Error(command.ErrSyntax)
			return
		}
	}
	var names []string
	for id := range t.MaxID() + 1 {
		s := t.ByID(uint16(id))
		if matches(s) {
			names = append(names, s.FullName())
		}
	}
	w.Strings(names)
}
