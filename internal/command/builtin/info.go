package builtin

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file writes the descriptions of a command that COMMAND INFO, COMMAND DOCS and the HELP
// subcommands return, in the same formats as Redis.

// flagWords returns the flags that COMMAND INFO lists for s, including the derived flag
// "movablekeys".
func flagWords(s *command.Spec) []string {
	if slices.ContainsFunc(s.KeySpecs, movable) {
		return append(s.Flags.Names(), "movablekeys")
	}
	return s.Flags.Names()
}

// WriteInfo writes the element of a COMMAND INFO reply that describes s. If s is nil, meaning that
// the command is unknown, it writes a null.
func WriteInfo(w *resp.Writer, s *command.Spec) {
	if s == nil {
		w.Null()
		return
	}
	// The ten elements are the name, arity, flags, first key, last key, key step, ACL categories,
	// tips, key specifications and subcommands.
	w.Array(10)
	w.BulkString(s.FullName())
	w.Int(int64(s.Arity))
	writeWords(w, "", flagWords(s))
	for _, n := range keyRange(s) {
		w.Int(int64(n))
	}
	writeWords(w, "@", s.AllCategories())
	tips := strings.Fields(s.Tips)
	w.Set(len(tips))
	for _, tip := range tips {
		w.BulkString(tip)
	}
	w.Set(len(s.KeySpecs))
	for _, k := range s.KeySpecs {
		writeKeySpec(w, k)
	}
	w.Set(len(s.Subs))
	for _, sub := range s.Subs {
		WriteInfo(w, sub)
	}
}

// writeWords writes words as a set of simple strings, adding prefix to each.
func writeWords(w *resp.Writer, prefix string, words []string) {
	w.Set(len(words))
	for _, word := range words {
		w.Simple(prefix + word)
	}
}

// WriteDocs writes the name and documentation of s as one key-value pair of the map that COMMAND
// DOCS returns.
func WriteDocs(w *resp.Writer, s *command.Spec) {
	fields := []any{"summary", s.Summary, "since", s.Since, "group", s.Group, "complexity", s.Complexity}
	if len(s.Args) > 0 {
		fields = append(fields, "arguments", func() { writeArgs(w, s.Args) })
	}
	if len(s.Subs) > 0 {
		fields = append(fields, "subcommands", func() { writeDocsOfAll(w, s.Subs) })
	}
	w.BulkString(s.FullName())
	w.Pairs(fields...)
}

func writeArgs(w *resp.Writer, args []syntax.Arg) {
	w.Array(len(args))
	for _, a := range args {
		writeArg(w, a)
	}
}

// writeArg writes the COMMAND DOCS description of one argument, including any nested arguments.
func writeArg(w *resp.Writer, a syntax.Arg) {
	fields := []any{"name", a.Name, "type", string(a.Type)}
	if a.Type != syntax.Token && a.Type != syntax.OneOf && a.Type != syntax.Block {
		fields = append(fields, "display_text", a.Name)
	}
	if a.Type == syntax.Key {
		fields = append(fields, "key_spec_index", 0)
	}
	if a.Token != "" {
		fields = append(fields, "token", a.Token)
	}
	var flags []string
	if a.Optional {
		flags = append(flags, "optional")
	}
	if a.Multiple {
		flags = append(flags, "multiple")
	}
	if flags != nil {
		fields = append(fields, "flags", func() { writeWords(w, "", flags) })
	}
	if len(a.Args) > 0 {
		fields = append(fields, "arguments", func() { writeArgs(w, a.Args) })
	}
	w.Pairs(fields...)
}

// WriteHelp writes the reply to the HELP subcommand of a container command such as CLIENT. The
// reply lists the syntax and summary of each subcommand.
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

// movable reports whether the positions of the keys described by k depend on the other arguments,
// so that they cannot be expressed as a fixed range.
func movable(k command.KeySpec) bool { return k.Index == 0 || k.Keyword != "" || k.Counted }

// keyRange returns the position of the first key, the position of the last key and the step between
// keys, for clients that do not understand key specifications. The range covers only keys at fixed
// positions. Sharded channels count as keys here, because clients route them by hash slot.
func keyRange(s *command.Spec) [3]int {
	if s.FirstKey != 0 || len(s.KeySpecs) == 0 || movable(s.KeySpecs[0]) {
		return [3]int{s.FirstKey, s.LastKey, s.KeyStep}
	}
	k := s.KeySpecs[0]
	// A negative Last counts from the end of the request. Otherwise, it is relative to the first
	// key.
	if k.Last < 0 {
		return [3]int{k.Index, k.Last, k.Step}
	}
	return [3]int{k.Index, k.Index + k.Last, k.Step}
}

// writeKeySpec writes a key specification in Redis's format, in which "begin_search" describes
// where the keys start, and "find_keys" describes how to find them from there.
func writeKeySpec(w *resp.Writer, k command.KeySpec) {
	search := func(kind string, properties ...any) func() {
		return func() { w.Pairs("type", kind, "spec", func() { w.Pairs(properties...) }) }
	}
	begin := search("index", "index", k.Index)
	if k.Keyword != "" {
		begin = search("keyword", "keyword", k.Keyword, "startfrom", k.Index)
	}
	find := search("range", "lastkey", k.Last, "keystep", k.Step, "limit", k.Share)
	if k.Counted {
		find = search("keynum", "keynumidx", 0, "firstkey", 1, "keystep", k.Step)
	}
	// An Index of 0 means that clients must use COMMAND GETKEYS to find the keys.
	if k.Index == 0 {
		begin, find = search("unknown"), search("unknown")
	}
	flags := func() { writeWords(w, "", strings.Fields(k.Flags)) }
	w.Pairs("flags", flags, "begin_search", begin, "find_keys", find)
}
