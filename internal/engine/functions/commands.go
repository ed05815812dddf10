package functions

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// This file implements the subcommands of FUNCTION, with the same syntax and error texts as Redis.
// A subcommand that modifies the libraries passes an edit function to change, which stores the
// edited list for the whole cluster and retries if another client has changed it first.

// A functionCommand executes one subcommand of FUNCTION. The first element of args is FUNCTION
// itself.
type functionCommand func(ctx context.Context, f libraryRequest, w *resp.Writer, args [][]byte) error

var functionCommands = map[string]functionCommand{
	"delete":  functionDelete,
	"dump":    functionDump,
	"flush":   functionFlush,
	"list":    functionList,
	"load":    functionLoad,
	"restore": functionRestore,
	"stats":   functionStats,
}

// A Call is an invocation of any FUNCTION subcommand other than KILL.
type Call struct {
	Name    string           // subcommand name in lower case
	Args    [][]byte         // all arguments, starting with FUNCTION
	Session *command.Session // idempotency key; nil if the client does not retry
	// User is the calling user. Only administrators may see the arguments of other clients' calls
	// or write to a standby.
	User *auth.User
	// ToEachNode is set for a Redis Cluster client, which sends each modification to every primary.
	// The first node to receive it applies it to the whole cluster, so the other nodes must report
	// success for a modification that has already been made.
	ToEachNode bool
}

// OnlyReads reports whether c leaves the libraries unchanged.
func (c *Call) OnlyReads() bool { return c.Name == "dump" || c.Name == "list" || c.Name == "stats" }

// Execute executes c. It either writes the reply to w or returns an error. A call that only reads
// charges its temporary memory to lease, and leaves it to the caller to release the charge.
func (f *Libraries) Execute(ctx context.Context, w *resp.Writer, lease *budget.Lease, c Call) error {
	return functionCommands[c.Name](ctx, libraryRequest{Libraries: f, Call: c, lease: lease}, w, c.Args)
}

// Restore compiles and adds the libraries of an import, replacing any existing libraries with the
// same names.
func (f *Libraries) Restore(ctx context.Context, sources [][]byte) error {
	return libraryRequest{Libraries: f, isImport: true}.restore(ctx, sources, "replace")
}

// functionLoad executes FUNCTION LOAD [REPLACE] code.
func functionLoad(ctx context.Context, f libraryRequest, w *resp.Writer, args [][]byte) error {
	replace := false
	// The options come between "FUNCTION LOAD" and the code, which is the last argument.
	for _, option := range args[2 : len(args)-1] {
		if replace = resp.EqualFold(option, "replace"); !replace {
			return resp.Errf("Unknown option given: %s", option)
		}
	}
	code := args[len(args)-1]
	loaded, err := f.opts.Scripts.LoadLibrary(string(code))
	if err != nil {
		return request.ScriptError(err)
	}
	added := library{loaded, meta.Library{Name: loaded.Name, Code: code}}
	err = f.change(ctx, func(all []library) ([]library, error) {
		at := slices.IndexFunc(all, added.sameName)
		switch {
		case at < 0:
			return append(all, added), nil
		case !replace && !f.isDuplicate(all[at], added):
			return nil, resp.Errf("Library '%s' already exists", loaded.Name)
		}
		all[at] = added
		return all, nil
	})
	if err == nil {
		w.BulkString(loaded.Name)
	}
	return err
}

func (l library) sameName(other library) bool { return l.Name == other.Name }

// isDuplicate reports whether the client has probably already added this library through another
// node.
func (f libraryRequest) isDuplicate(present, added library) bool {
	return f.ToEachNode && bytes.Equal(present.source.Code, added.source.Code)
}

// functionDelete executes FUNCTION DELETE library-name.
func functionDelete(ctx context.Context, f libraryRequest, w *resp.Writer, args [][]byte) error {
	err := f.change(ctx, func(all []library) ([]library, error) {
		remaining := slices.DeleteFunc(all, func(l library) bool { return l.Name == string(args[2]) })
		if len(remaining) == len(all) && !f.ToEachNode {
			return nil, resp.Err("Library not found")
		}
		return remaining, nil
	})
	if err == nil {
		w.OK()
	}
	return err
}

// functionFlush executes FUNCTION FLUSH [ASYNC | SYNC]. The option has no effect.
func functionFlush(ctx context.Context, f libraryRequest, w *resp.Writer, args [][]byte) error {
	switch {
	case len(args) > 3:
		return wrongArgumentsError(args)
	case len(args) == 3 && !resp.EqualFold(args[2], "async") && !resp.EqualFold(args[2], "sync"):
		return resp.Err("FUNCTION FLUSH only supports SYNC|ASYNC option")
	}
	err := f.change(ctx, func([]library) ([]library, error) { return nil, nil })
	if err == nil {
		w.OK()
	}
	return err
}

func wrongArgumentsError(args [][]byte) error {
	return resp.Errf("unknown subcommand or wrong number of arguments for '%s'. Try FUNCTION HELP.", args[1])
}

// functionDump executes FUNCTION DUMP.
func functionDump(ctx context.Context, f libraryRequest, w *resp.Writer, _ [][]byte) error {
	set, err := f.load(ctx)
	if err != nil {
		return err
	}
	var sources [][]byte
	size := 0
	for _, l := range set.all {
		sources = append(sources, l.source.Code)
		size += len(l.source.Code)
	}
	if !f.lease.Grow(size) {
		f.lease.Lack(2 * size) // the payload and the reply
		return f.lease.Err()
	}
	w.Bulk(rdb.DumpLibraries(sources))
	return nil
}

// functionRestore executes FUNCTION RESTORE payload [policy].
func functionRestore(ctx context.Context, f libraryRequest, w *resp.Writer, args [][]byte) error {
	policy := "append"
	if len(args) > 3 {
		policy = strings.ToLower(string(args[3]))
	}
	// REPLAY is the same as FLUSH, except that it is allowed on a standby; see
	// request.Request.Check.
	if policy == "replay" {
		policy = "flush"
		f.isReplay = true
	}
	switch {
	case len(args) > 4:
		return wrongArgumentsError(args)
	case policy != "append" && policy != "flush" && policy != "replace":
		return resp.Err("Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
	}
	sources, err := rdb.RestoreLibraries(args[2])
	if err != nil {
		return resp.Errf("%s", err)
	}
	if err = f.restore(ctx, sources, policy); err == nil {
		w.OK()
	}
	return err
}

// restore compiles and adds libraries from their source code. The policy is one of the FUNCTION
// RESTORE policies: "append", "flush" or "replace".
func (f libraryRequest) restore(ctx context.Context, sources [][]byte, policy string) error {
	var restored []library
	for _, code := range sources {
		loaded, err := f.opts.Scripts.LoadLibrary(string(code))
		if err != nil {
			return request.ScriptError(err)
		}
		restored = append(restored, library{loaded, meta.Library{Name: loaded.Name, Code: bytes.Clone(code)}})
		if err := f.checkSize(restored, nil); err != nil {
			return err
		}
	}
	return f.change(ctx, func(all []library) ([]library, error) {
		if policy == "flush" {
			all = nil
		}
		for _, l := range restored {
			switch at := slices.IndexFunc(all, l.sameName); {
			case at < 0:
				all = append(all, l)
			case policy == "replace", f.isDuplicate(all[at], l):
				all[at] = l
			default:
				return nil, resp.Errf("Library %s already exists", l.Name)
			}
		}
		return all, nil
	})
}

// functionList executes FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE].
func functionList(ctx context.Context, f libraryRequest, w *resp.Writer, args [][]byte) error {
	withCode := false
	var pattern *glob.Pattern
	for i := 2; i < len(args); i++ {
		switch {
		case !withCode && resp.EqualFold(args[i], "withcode"):
			withCode = true
		case pattern == nil && resp.EqualFold(args[i], "libraryname"):
			i++
			if i == len(args) {
				return resp.Err("library name argument was not given")
			}
			compiled, err := glob.Compile(bytes.ToLower(args[i]))
			if err != nil {
				return err
			}
			pattern = compiled
		default:
			return resp.Errf("Unknown argument %s", args[i])
		}
	}
	set, err := f.load(ctx)
	if err != nil {
		return err
	}
	matching := slices.DeleteFunc(slices.Clone(set.all), func(l library) bool {
		return pattern != nil && !pattern.Match([]byte(strings.ToLower(l.Name)))
	})
	w.Array(len(matching))
	for _, l := range matching {
		l.describe(w, withCode)
	}
	return nil
}

// describe writes l's element of the reply to FUNCTION LIST.
func (l library) describe(w *resp.Writer, withCode bool) {
	pairs := []any{"library_name", l.Name, "engine", "LUA", "functions", func() {
		w.Array(len(l.Functions))
		for _, f := range l.Functions {
			describeFunction(w, f)
		}
	}}
	if withCode {
		pairs = append(pairs, "library_code", l.source.Code)
	}
	w.Pairs(pairs...)
}

func describeFunction(w *resp.Writer, f *script.Function) {
	var description any
	if f.Description != "" {
		description = f.Description
	}
	flags := f.Flags()
	w.Pairs("name", f.Name, "description", description, "flags", func() {
		w.Set(len(flags.Names()))
		for _, name := range flags.Names() {
			w.Simple(name)
		}
	})
}

// functionStats executes FUNCTION STATS.
func functionStats(ctx context.Context, f libraryRequest, w *resp.Writer, _ [][]byte) error {
	set, err := f.load(ctx)
	if err != nil {
		return err
	}
	var running any
	if run := f.opts.Running(); run != nil {
		var words []string
		for _, arg := range run.Command {
			// Remove the database prefix that keys have in their stored form.
			_, shown := database.Split(arg)
			words = append(words, string(shown))
		}
		// Hide the keys and arguments, which belong to another client.
		if !f.User.MayAdmin() {
			words = words[:min(len(words), 2)]
		}
		running = func() { w.Pairs("name", run.Name, "command", words, "duration_ms", run.Duration.Milliseconds()) }
	}
	lua := func() { w.Pairs("libraries_count", len(set.all), "functions_count", len(set.byName)) }
	w.Pairs("running_script", running, "engines", func() { w.Pairs("LUA", lua) })
	return nil
}
