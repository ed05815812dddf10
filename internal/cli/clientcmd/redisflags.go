package clientcmd

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
)

// This file provides compatibility with the redis-cli command line. It defines redis-cli's flags
// and decides whether a command line is a Redis command or a built-in command.

// sendFlags controls how a Redis command that is given on the command line is sent.
type sendFlags struct {
	lastArgFromStdin bool
	repeat           int // negative means forever
	intervalSeconds  float64
}

// bindRedisFlags defines the flags that apply only to Redis commands. They must precede the
// command.
func (a *app) bindRedisFlags(flags *pflag.FlagSet) {
	f := &a.sending
	r := &a.replies
	flags.BoolVarP(&f.lastArgFromStdin, "stdin", "x", false, "read the last argument from standard input")
	flags.IntVarP(&f.repeat, "repeat", "r", 1, "send the command `N` times; -1 sends it until Ctrl-C")
	flags.Float64VarP(&f.intervalSeconds, "interval", "i", 0, "wait `SECONDS` between commands when using --repeat")
	flags.BoolVar(&r.raw, "raw", false, "print replies without quoting or numbering (default in a pipe)")
	flags.BoolVar(&r.readable, "no-raw", false, "print formatted replies even in a pipe")
	flags.StringVarP(&r.delimiter, "delimiter", "d", "\n", "print `TEXT` between the elements of a raw reply")
	flags.StringVarP(&r.terminator, "terminator", "D", "\n", "print `TEXT` after a raw reply")
	flags.BoolVarP(&r.resp2, "resp2", "2", false, "use RESP2 (default in a pipe)")
	flags.BoolVarP(&r.resp3, "resp3", "3", false, "use RESP3 (default on a terminal and with --json)")
	// These two flags are accepted and ignored. In redis-cli, they enable behavior that vega-client
	// always has.
	flags.BoolP("cluster-mode", "c", false, "")
	flags.BoolP("exit-code", "e", false, "")
	flags.Lookup("cluster-mode").Hidden = true
	flags.Lookup("exit-code").Hidden = true
}

// bindAddressFlags defines redis-cli's connection flags.
func (c *connectionSettings) bindAddressFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&c.host, "host", "h", "", "server `HOST`; overrides the host in --addr")
	flags.StringVarP(&c.port, "port", "p", "", "server `PORT`; overrides the port in --addr")
	flags.StringVarP(&c.url, "url", "u", "", "server, user and database as a `URL`: redis://USER:PASSWORD@HOST:PORT/DB")
	flags.IntVarP(&c.database, "db", "n", 0, "use database `N`")
	flags.StringVarP(&c.password, "pass", "a", "", "`PASSWORD` to log in with; visible to other users "+
		"of this machine")
	flags.BoolVar(&c.noAuthWarning, "no-auth-warning", false, "do not warn about a password on the command line")
}

// redisFlagNames is a pflag normalization function that accepts redis-cli's names for the TLS
// flags.
func redisFlagNames(flags *pflag.FlagSet, name string) pflag.NormalizedName {
	// The undo command has its own --key flag, which must not be mapped to --tls-key.
	if name == "key" && flags.Name() == "undo" {
		return pflag.NormalizedName(name)
	}
	names := map[string]string{"cacert": "tls-ca", "cert": "tls-cert", "key": "tls-key", "sni": "tls-server-name"}
	return pflag.NormalizedName(cmp.Or(names[name], name))
}

// applyURL takes the settings that were not given explicitly on the command line from --url.
func (c *connectionSettings) applyURL(flags *pflag.FlagSet) error {
	c.hasPassword = flags.Changed("pass")
	if c.url == "" {
		return nil
	}
	o, err := client.ParseURL(c.url)
	if err != nil {
		return usagef("--url: %s", cmp.Or(errors.Unwrap(err), err))
	}
	for name, value := range map[string]string{"addr": strings.Join(o.Addresses, ","), "user": o.Username} {
		if value != "" && !flags.Changed(name) {
			_ = flags.Set(name, value) // a string flag accepts any value
		}
	}
	if !flags.Changed("db") {
		c.database = o.Database
	}
	if !c.hasPassword && o.Password != "" {
		c.password = o.Password
		c.hasPassword = true
	}
	c.urlTLS = o.TLS
	return nil
}

// applyAddressFlags validates -n and the address, warns about a password on the command line, and
// applies -h and -p. It must be called once --addr has its final value.
func (s *session) applyAddressFlags() error {
	c := &s.conn
	if c.database < 0 || c.database >= database.Max {
		return usagef("-n %d: the database must be a number from 0 to %d", c.database, database.Max-1)
	}
	if server := c.address + c.host + c.port; strings.Contains(server, "://") || strings.Contains(server, "@") {
		// Later errors would quote the address, and with it the password.
		return usagef("an address must be host:port; use -u for a URL")
	}
	if c.hasPassword && !c.noAuthWarning {
		s.note("vega-client: warning: other users can see a password on the command line; VEGA_PASSWORD is safer")
	}
	if c.host != "" || c.port != "" {
		first, _, _ := strings.Cut(c.address, ",")
		host, port, _ := net.SplitHostPort(first) // session.options reports a malformed address
		c.address = net.JoinHostPort(cmp.Or(c.host, host), cmp.Or(c.port, port))
	}
	return nil
}

// flagError converts a flag parsing error into the error that is shown to the user.
func flagError(cmd *cobra.Command, err error) error {
	if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok && missing.GetSpecifiedName() == "h" {
		return pflag.ErrHelp // -h without a host is a request for help
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedName() == "pipe" {
		return usagef("instead of --pipe, use: vega-client load - --format resp")
	}
	if words := cmd.Flags().Args(); cmd.Name() == "cluster" && len(words) > 0 {
		// Report the misspelled subcommand instead, since the flag may be valid for the intended
		// one.
		return unknownCommand(cmd, words[0])
	}
	return usageError{err}
}

// isRedisCommand reports whether words should be sent to the server as a Redis command, as opposed
// to running a built-in command. Names that exist as both are resolved as follows:
//
//   - SCAN and MEMORY are Redis commands if they are followed by an argument.
//   - RESTORE is a Redis command if it is followed by more than one argument.
//   - Otherwise, dump, restore and cluster nodes are built-in commands when written in lowercase.
func isRedisCommand(root *cobra.Command, words []string) bool {
	builtin := subcommand(root, words[0])
	spec, length := specOf(words)
	switch {
	case builtin == nil || spec == nil:
		// Unknown names go to the server, except for cobra's hidden shell completion commands.
		return builtin == nil && !strings.HasPrefix(words[0], "__complete")
	case builtin.Name() == "dump":
		return words[0] != builtin.Name()
	case builtin.Name() == "scan", builtin.Name() == "memory":
		return hasArguments(words, 1)
	case builtin.Name() == "restore":
		return words[0] != builtin.Name() || hasArguments(words, 2)
	}
	// The remaining case is CLUSTER. A Redis subcommand is sent to the server unless it is written
	// in lowercase and also names a built-in subcommand.
	return length == 2 && (subcommand(builtin, words[1]) == nil || words[1] != strings.ToLower(words[1]))
}

// isLiteral reports whether all words after the command name are arguments that must not be parsed
// as flags.
func isLiteral(root *cobra.Command, words []string) bool {
	return isNativeWrite(words[0]) || isRedisCommand(root, words)
}

// hasArguments reports whether the command name is followed by at least n words that are not flags.
func hasArguments(words []string, n int) bool {
	isFlag := func(word string) bool { return strings.HasPrefix(word, "-") }
	return len(words) > n && !slices.ContainsFunc(words[1:n+1], isFlag)
}

// subcommand returns the subcommand of parent with the given name, ignoring case, or nil if there
// is none.
func subcommand(parent *cobra.Command, name string) *cobra.Command {
	for _, c := range parent.Commands() {
		if strings.EqualFold(c.Name(), name) {
			return c
		}
	}
	return nil
}

// asksForHelp reports whether words consist of just a Redis command name and --help. A line such as
// "SET k --help" does not qualify: it may come from a script that wants to store that value, so it
// must not exit successfully without writing it.
func asksForHelp(words []string) bool {
	_, length := specOf(words)
	return slices.Equal(words[length:], []string{"--help"})
}

// rewriteForCobra rewrites a command line for cobra. It inserts "--" before a Redis command, so
// that an argument such as the -1 in "LRANGE k 0 -1" is not parsed as a flag, and it lowercases the
// names of built-in commands. It also translates redis-cli's --scan flag into the scan command.
func rewriteForCobra(root *cobra.Command, args []string) ([]string, error) {
	// Parse the leading flags without applying them, only to find where the command starts.
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.Usage = func() {}
	flags.SetNormalizeFunc(redisFlagNames)
	flags.AddFlagSet(root.PersistentFlags())
	flags.AddFlagSet(root.Flags())
	flags.SetInterspersed(false)
	args = slices.Clone(args)
	if err := flags.ParseAll(args, func(*pflag.Flag, string) error { return nil }); err != nil {
		unknown, ok := errors.AsType[*pflag.NotExistError](err)
		if at := slices.Index(args, "--scan"); at >= 0 && ok && unknown.GetSpecifiedName() == "scan" {
			return slices.Concat([]string{"scan", "--keys-only"}, args[:at], args[at+1:]), nil
		}
		return args, nil // cobra reports the error
	}
	at := len(args) - flags.NArg()
	before := args[:at]
	words := args[at:]
	switch {
	// There is no command, or the user has already written "--" before it.
	case len(words) == 0 || flags.ArgsLenAtDash() == 0:
		return args, nil
	case !isLiteral(root, words):
		parent := root
		for i, word := range words {
			if parent = subcommand(parent, word); parent == nil {
				break
			}
			words[i] = parent.Name()
		}
		return args, nil
	case asksForHelp(words):
		return slices.Concat(before, []string{"help"}, words[:len(words)-1]), nil
	}
	// Reject misplaced flags. Otherwise "DEL k --addr other:8342" would delete three keys on the
	// wrong server.
	for _, word := range words[1:] {
		name, _, _ := strings.Cut(word, "=")
		if name == "--help" || (strings.HasPrefix(name, "--") && flags.Lookup(name[2:]) != nil) {
			return nil, usagef("write %s before the command; to pass it as an argument, write -- "+
				"before the command", name)
		}
	}
	return slices.Concat(before, []string{"--"}, words), nil
}
