package definitions

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// Client libraries expect Redis's exact wording for these errors, which do not start with a code
// such as ERR. The first word of each message is therefore passed as the code. The error values are
// shared and must not be modified.
var (
	// ErrExists is returned by FT.CREATE if the index name is already in use.
	ErrExists = resp.NewError("Index", "already exists")

	errUnknownToDrop = resp.NewError("Unknown", "index name")
	errUnknownTarget = resp.NewError("Unknown", "index name (or name is an alias itself)")
	errAliasExists   = resp.NewError("Alias", "already exists")
	errAliasIsName   = resp.NewError("Alias", "conflicts with an existing index name")
	errUnknownAlias  = resp.NewError("Alias", "does not exist")
)

// MaxIndexes is the maximum number of indexes in a database. The limit exists because every index
// that covers a key adds work to each write of that key.
const MaxIndexes = 1000

// Check is a permission check. It returns an error if the client is not allowed to use an index
// with the given schema.
type Check func(*schema.Schema) error

// Change applies FT.CREATE, FT.ALTER, FT.DROPINDEX, FT.DROP or one of the FT.ALIAS* commands to s.
// The command name must be in lowercase, and the caller must already have validated the number of
// args, which exclude the command name. Change calls check for every index that the command
// affects.
//
// If Change returns an error, s may have been partially modified and must be discarded.
func (s *Set) Change(command string, args []string, check Check) error {
	return changes[command](s, args[0], args[1:], check)
}

// changes maps each command name to its implementation. It is never modified.
var changes = map[string]func(s *Set, name string, args []string, check Check) error{
	"ft.create": (*Set).create,
	"ft.alter":  (*Set).alter,
	"ft.aliasadd": func(s *Set, alias string, args []string, check Check) error {
		return s.addAlias(alias, args[0], check)
	},
	"ft.aliasdel": func(s *Set, alias string, _ []string, check Check) error {
		return s.removeAlias(alias, check)
	},
	"ft.aliasupdate": func(s *Set, alias string, args []string, check Check) error {
		if err := s.removeAlias(alias, check); err != nil && err != errUnknownAlias {
			return err
		}
		return s.addAlias(alias, args[0], check)
	},
	"ft.dropindex": dropCommand("FT.DROPINDEX", "DD"),
	// The empty option is accepted too, so an empty final argument counts as no option.
	"ft.drop": dropCommand("FT.DROP", "KEEPDOCS", ""),
}

// create implements FT.CREATE. Like the other commands, it modifies s first and then calls
// Index.Check, which both validates the schema and checks permissions.
func (s *Set) create(name string, args []string, check Check) error {
	// As in Redis, a new index may shadow an existing alias. The client must have access to the
	// alias's index, because it could otherwise hijack another user's searches.
	existing := s.Find(name)
	if existing != nil && (existing.Name == name || existing.Check(check) != nil) {
		return ErrExists
	}
	if len(*s) >= MaxIndexes {
		return resp.Errf("a database can have at most %d indexes; nothing was executed", MaxIndexes)
	}
	args, err := schema.Normalize(args)
	if err != nil {
		return err
	}
	x := NewIndex(name, args)
	*s = append(*s, *x)
	return x.Check(check)
}

// dropCommand returns the implementation of a command that drops an index and accepts at most one
// of the given options.
func dropCommand(command string, options ...string) func(*Set, string, []string, Check) error {
	return func(s *Set, name string, args []string, check Check) error {
		hasOption := len(args) == 1 && slices.Contains(options, strings.ToUpper(args[0]))
		if len(args) > 0 && !hasOption {
			return resp.Errf("unknown argument for %s", command)
		}
		return s.drop(name, check)
	}
}

// Check parses the index definition and passes the resulting schema to check.
func (x *Index) Check(check Check) error {
	parsed, err := schema.Parse(x.Args())
	if err != nil {
		return err
	}
	return check(parsed)
}

// alter implements FT.ALTER by appending the new fields to the index's stored FT.CREATE arguments.
func (s Set) alter(name string, args []string, check Check) (err error) {
	x := s.Find(name)
	a := schema.Arguments{Unread: args}
	switch {
	case x == nil:
		return Unknown(name)
	case a.Accept("SKIPINITIALSCAN"):
		return schema.Unsupported("SKIPINITIALSCAN in FT.ALTER")
	case !a.Accept("SCHEMA") || !a.Accept("ADD") || !a.More():
		return resp.Err("FT.ALTER requires SCHEMA ADD and at least one field")
	}
	if x.parsed == nil {
		x.parsed, err = schema.Parse(x.Args())
		if err != nil {
			return err
		}
	}
	header := []string{"SCHEMA"}
	if x.parsed.JSON {
		header = []string{"ON", "JSON", "SCHEMA"}
	}
	// Validate the added arguments as a schema of their own, behind a minimal header. Otherwise, a
	// leading option such as NOINDEX would modify the index's last existing field.
	added, err := schema.Normalize(slices.Concat(header, a.Unread))
	if err != nil {
		return err
	}
	added = added[len(header):]
	unchanged := len(x.parsed.Fields) - 1
	if err := x.parsed.Extend(added); err != nil {
		return err
	}
	x.appendArgs(added)
	// The other fields were checked when they were added.
	changed := *x.parsed
	changed.Fields = changed.Fields[unchanged:]
	return check(&changed)
}

func (s *Set) drop(name string, check Check) error {
	x := s.Find(name)
	if x == nil {
		return errUnknownToDrop
	}
	if err := x.Check(check); err != nil {
		return err
	}
	// name may be an alias, so delete by the index's real name.
	name = x.Name
	*s = slices.DeleteFunc(*s, func(x Index) bool { return x.Name == name })
	return nil
}

func (s Set) addAlias(alias, name string, check Check) error {
	x := s.byName(name)
	switch {
	case x == nil:
		return errUnknownTarget
	case s.byName(alias) != nil:
		return errAliasIsName
	case s.byAlias(alias) != nil:
		return errAliasExists
	}
	x.Aliases = append(x.Aliases, alias)
	return x.Check(check)
}

func (s Set) removeAlias(alias string, check Check) error {
	x := s.byAlias(alias)
	if x == nil {
		return errUnknownAlias
	}
	x.Aliases = slices.DeleteFunc(x.Aliases, func(other string) bool { return other == alias })
	return x.Check(check)
}

// AddMissing adds each index in others whose name is not already used by an index in s. It omits
// any alias that is already in use.
func (s *Set) AddMissing(others Set) {
	for _, x := range others {
		if s.byName(x.Name) == nil {
			x.Aliases = slices.DeleteFunc(x.Aliases, func(alias string) bool { return s.Find(alias) != nil })
			*s = append(*s, x)
		}
	}
}
