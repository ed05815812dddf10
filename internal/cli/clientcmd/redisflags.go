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

// The command line of redis-cli: its flags, and which words are a Redis command.

// sendFlags control how the Redis command of the command line is sent.
type sendFlags struct {
	lastFromInput   bool
	repeat          int // negative: forever
	intervalSeconds float64
}

// bindRedisFlags defines the flags that apply only to Redis commands, before the command.
func (a *app) bindRedisFlags(flags *pflag.FlagSet) {
	f := &a.sending
	r := &a.replies
	flags.BoolVarP(&f.lastFromInput, "stdin", "x", false, "read the last argument from standard input")
	flags.IntVarP(&f.repeat, "repeat", "r", 1, "send the command `N` times; -1: until Ctrl-C")
	flags.Float64VarP(&f.intervalSeconds, "interval", "i", 0, "wait `SECONDS` between the repetitions")
	flags.BoolVar(&r.raw, "raw", false, "print replies without quotes and numbers, as in a pipe")
	flags.BoolVar(&r.readable, "no-raw", false, "print replies as on a terminal")
	flags.StringVarP(&r.between, "delimiter", "d", "\n", "`TEXT` between the elements of a raw reply")
	flags.StringVarP(&r.after, "terminator", "D", "\n", "`TEXT` after a raw reply")
	flags.BoolVarP(&r.resp2, "resp2", "2", false, "use RESP2 (default in a pipe)")
	flags.BoolVarP(&r.resp3, "resp3", "3", false, "use RESP3 (default on a terminal and with --json)")
	// redis-cli needs these two for what vega-client always does.
	flags.BoolP("cluster-mode", "c", false, "")
	flags.BoolP("exit-code", "e", false, "")
	flags.Lookup("cluster-mode").Hidden = true
	flags.Lookup("exit-code").Hidden = true
}

// bindAddressFlags defines the flags of redis-cli for the connection.
func (c *connection) bindAddressFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&c.host, "host", "h", "", "`HOST` of the server, instead of that in --addr")
	flags.StringVarP(&c.port, "port", "p", "", "`PORT` of the server, instead of that in --addr")
	flags.StringVarP(&c.url, "url", "u", "", "server, user and database as a `URL`: redis://USER:PASSWORD@HOST:PORT/DB")
	flags.IntVarP(&c.database, "db", "n", 0, "database `N`, 0 to 15")
	flags.StringVarP(&c.password, "pass", "a", "", "the `PASSWORD`; other users of the machine can see it")
	flags.BoolVar(&c.noAuthWarning, "no-auth-warning", false, "do not warn of a password on the command line")
}

// redisFlagNames lets the TLS flags have the names of redis-cli, too.
func redisFlagNames(flags *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "key" && flags.Name() == "undo" { // it has its own --key, which must not replace --tls-key
		return pflag.NormalizedName(name)
	}
	names := map[string]string{"cacert": "tls-ca", "cert": "tls-cert", "key": "tls-key", "sni": "tls-server-name"}
	return pflag.NormalizedName(cmp.Or(names[name], name))
}

// applyURL gives the flags that the command line lacks their values from --url.
func (c *connection) applyURL(flags *pflag.FlagSet) error {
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
			_ = flags.Set(name, value) // every text is valid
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

// applyAddressFlags completes the connection when --addr has its final value.
func (s *session) applyAddressFlags() error {
	c := &s.conn
	if c.database < 0 || c.database >= database.Count {
		return usagef("-n %d: a database is a number from 0 to %d", c.database, database.Count-1)
	}
	if c.hasPassword && !c.noAuthWarning {
		s.note("vega-client: warning: other users can see a password on the command line; VEGA_PASSWORD is safer")
	}
	if c.host != "" || c.port != "" {
		first, _, _ := strings.Cut(c.address, ",")
		host, port, _ := net.SplitHostPort(first) // options reports what is then missing
		c.address = net.JoinHostPort(cmp.Or(c.host, host), cmp.Or(c.port, port))
	}
	return nil
}

// flagError is the error for wrong flags.
func flagError(cmd *cobra.Command, err error) error {
	if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok && missing.GetSpecifiedName() == "h" {
		return pflag.ErrHelp // -h without a host
	}
	if words := cmd.Flags().Args(); cmd.Name() == "cluster" && len(words) > 0 {
		return unknownCommand(cmd, words[0]) // the first mistake: the flag may be right for the command that was meant
	}
	return usageError{err}
}

// isRedisCommand reports whether words go to the server as they are. The others are a command of this
// program. Some names are both: SCAN and MEMORY have an argument, RESTORE has more than one, and otherwise
// dump, restore and cluster nodes in lower case are the program's.
func isRedisCommand(root *cobra.Command, words []string) bool {
	own := subcommand(root, words[0])
	spec, length := specOf(words)
	switch {
	case own == nil || spec == nil:
		return own == nil && !strings.HasPrefix(words[0], "__complete")
	case own.Name() == "dump":
		return words[0] != own.Name()
	case own.Name() == "scan", own.Name() == "memory":
		return hasArguments(words, 1)
	case own.Name() == "restore":
		return words[0] != own.Name() || hasArguments(words, 2)
	}
	return length == 2 && (subcommand(own, words[1]) == nil || words[1] != strings.ToLower(words[1]))
}

// isLiteral reports whether the words after a command's name are all arguments, and never flags.
func isLiteral(root *cobra.Command, words []string) bool {
	return isNativeWrite(words[0]) || isRedisCommand(root, words)
}

// hasArguments reports whether n words that are no flags follow the name of a command.
func hasArguments(words []string, n int) bool {
	isFlag := func(word string) bool { return strings.HasPrefix(word, "-") }
	return len(words) > n && !slices.ContainsFunc(words[1:n+1], isFlag)
}

// subcommand finds a command by its name, in any case.
func subcommand(parent *cobra.Command, name string) *cobra.Command {
	for _, c := range parent.Commands() {
		if strings.EqualFold(c.Name(), name) {
			return c
		}
	}
	return nil
}

// asksForHelp reports whether words are only the name of a Redis command and --help. SET k --help may
// come from a script that wants to store this value, so it must not succeed without a write.
func asksForHelp(words []string) bool {
	_, length := specOf(words)
	return slices.Equal(words[length:], []string{"--help"})
}

// forCobra prepares a command line. It puts "--" before a Redis command, so that the -1 of LRANGE k 0 -1
// is no flag, and it writes the program's own commands in lower case.
func forCobra(root *cobra.Command, args []string) ([]string, error) {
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
		return args, nil // cobra reports it
	}
	at := len(args) - flags.NArg()
	before := args[:at]
	words := args[at:]
	switch {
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
	for _, word := range words[1:] { // DEL k --addr other:8342 must not delete three keys here
		name, _, _ := strings.Cut(word, "=")
		if name == "--help" || (strings.HasPrefix(name, "--") && flags.Lookup(name[2:]) != nil) {
			return nil, usagef("write %s before the command; if it is an argument, write -- before the command", name)
		}
	}
	return slices.Concat(before, []string{"--"}, words), nil
}
