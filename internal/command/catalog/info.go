package catalog

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// flagNames are the flags in the order and spelling of COMMAND INFO. Read only.
var flagNames = []struct {
	flag command.Flags
	name string
}{
	{command.FlagWrite, "write"}, {command.FlagReadOnly, "readonly"}, {command.FlagDenyOOM, "denyoom"}, {command.FlagAdmin, "admin"},
	{command.FlagNoScript, "noscript"}, {command.FlagBlocking, "blocking"}, {command.FlagLoading, "loading"}, {command.FlagStale, "stale"}, {command.FlagFast, "fast"},
	{command.FlagNoAuth, "no_auth"}, {command.FlagNoAsyncLoading, "no_async_loading"}, {command.FlagNoMulti, "no_multi"},
	{command.FlagAllowBusy, "allow_busy"},
}

func flagWords(s *command.Spec) (words []string) {
	for _, f := range flagNames {
		if s.Flags&f.flag != 0 {
			words = append(words, f.name)
		}
	}
	if s.FindKeys != nil {
		words = append(words, "movablekeys")
	}
	return words
}

// WriteInfo writes a command's entry in the reply of COMMAND INFO. s is nil for an unknown command.
func WriteInfo(w *resp.Writer, s *command.Spec) {
	if s == nil {
		w.Null()
		return
	}
	w.Array(10)
	w.BulkString(s.FullName())
	w.Int(int64(s.Arity))
	writeWords(w, "", flagWords(s))
	w.Int(int64(s.FirstKey))
	w.Int(int64(s.LastKey))
	w.Int(int64(s.KeyStep))
	writeWords(w, "@", s.AllCategories())
	w.Set(len(s.Tips))
	for _, tip := range s.Tips {
		w.BulkString(tip)
	}
	if s.KeyFlags == "" {
		w.Set(0)
	} else {
		w.Set(1)
		writeKeySpec(w, s)
	}
	w.Set(len(s.Subs))
	for _, sub := range s.Subs {
		WriteInfo(w, sub)
	}
}

func writeWords(w *resp.Writer, prefix string, words []string) {
	w.Set(len(words))
	for _, word := range words {
		w.Simple(prefix + word)
	}
}

// writeKeySpec describes how to find the keys of a request: a range that starts at FirstKey. For commands with FindKeys, clients ask with
// COMMAND GETKEYS.
func writeKeySpec(w *resp.Writer, s *command.Spec) {
	w.Map(3)
	w.BulkString("flags")
	writeWords(w, "", strings.Fields(s.KeyFlags))
	if s.FindKeys != nil {
		for _, part := range []string{"begin_search", "find_keys"} {
			w.BulkString(part)
			w.Map(2)
			w.BulkString("type")
			w.BulkString("unknown")
			w.BulkString("spec")
			w.Map(0)
		}
		return
	}
	w.BulkString("begin_search")
	w.Map(2)
	w.BulkString("type")
	w.BulkString("index")
	w.BulkString("spec")
	w.Map(1)
	w.BulkString("index")
	w.Int(int64(s.FirstKey))
	w.BulkString("find_keys")
	w.Map(2)
	w.BulkString("type")
	w.BulkString("range")
	w.BulkString("spec")
	w.Map(3)
	w.BulkString("lastkey") // relative to the first key, or -1
	last := s.LastKey
	if last > 0 {
		last -= s.FirstKey
	}
	w.Int(int64(last))
	w.BulkString("keystep")
	w.Int(int64(s.KeyStep))
	w.BulkString("limit")
	w.Int(0)
}

// WriteDocs writes a command's name and documentation: one pair of the map that COMMAND DOCS returns.
func WriteDocs(w *resp.Writer, s *command.Spec) {
	fields := 4
	if len(s.Args) > 0 {
		fields++
	}
	if len(s.Subs) > 0 {
		fields++
	}
	w.BulkString(s.FullName())
	w.Map(fields)
	w.BulkString("summary")
	w.BulkString(s.Summary)
	w.BulkString("since")
	w.BulkString(s.Since)
	w.BulkString("group")
	w.BulkString(s.Group)
	w.BulkString("complexity")
	w.BulkString(s.Complexity)
	if len(s.Args) > 0 {
		w.BulkString("arguments")
		writeArgs(w, s.Args)
	}
	if len(s.Subs) > 0 {
		w.BulkString("subcommands")
		w.Map(len(s.Subs))
		for _, sub := range s.Subs {
			WriteDocs(w, sub)
		}
	}
}

func writeArgs(w *resp.Writer, args []syntax.Arg) {
	w.Array(len(args))
	for i := range args {
		writeArg(w, &args[i])
	}
}

func writeArg(w *resp.Writer, a *syntax.Arg) {
	leaf := a.Type != syntax.Token && a.Type != syntax.OneOf && a.Type != syntax.Block
	fields := 2
	for _, present := range []bool{leaf, a.Type == syntax.Key, a.Token != "", a.Optional || a.Multiple, len(a.Args) > 0} {
		if present {
			fields++
		}
	}
	w.Map(fields)
	w.BulkString("name")
	w.BulkString(a.Name)
	w.BulkString("type")
	w.BulkString(string(a.Type))
	if leaf {
		w.BulkString("display_text")
		w.BulkString(a.Name)
	}
	if a.Type == syntax.Key {
		w.BulkString("key_spec_index")
		w.Int(0)
	}
	if a.Token != "" {
		w.BulkString("token")
		w.BulkString(a.Token)
	}
	if a.Optional || a.Multiple {
		var flags []string
		if a.Optional {
			flags = append(flags, "optional")
		}
		if a.Multiple {
			flags = append(flags, "multiple")
		}
		w.BulkString("flags")
		writeWords(w, "", flags)
	}
	if len(a.Args) > 0 {
		w.BulkString("arguments")
		writeArgs(w, a.Args)
	}
}

// WriteHelp writes the reply to the HELP subcommand of a container such as CLIENT: its list of subcommands.
func WriteHelp(w *resp.Writer, container *command.Spec) {
	name := strings.ToUpper(container.Name)
	w.Array(1 + 2*len(container.Subs))
	w.Simple(name + " <subcommand> [<arg> ...]. Subcommands are:")
	for _, sub := range container.Subs {
		line := strings.ToUpper(sub.Name)
		if sub.Syntax != "" {
			line += " " + syntax.Print(sub.Args)
		}
		w.Simple(line)
		w.Simple("    " + sub.Summary)
	}
}
