package clientcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// Command groups in the output of --help.
const (
	groupData   = "data"
	groupBulk   = "bulk"
	groupBackup = "backup"
	groupServer = "server"
)

// newRoot builds the command tree for one command line. The root command itself handles everything
// that is not a built-in subcommand: it sends its arguments to the server as a Redis command or, if
// there are none, starts the shell. Inside the shell, the connection flags are omitted, because all
// lines share one connection.
func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:     "vega-client",
		Short:   "Command-line client for VegaDB",
		Version: version.Build(),
		Long: `vega-client sends commands to a VegaDB node, cluster or router. It accepts every Redis command,
in uppercase or lowercase, as well as the commands below. For Redis commands, put and delete,
flags must come before the command. Use "help COMMAND" for details, as in "help hset".

Without a command, vega-client starts an interactive shell. If standard input is not a terminal,
it runs each line of input as a command.`,
		Example: `  vega-client                               # start the shell
  vega-client put greeting "hello, world"
  vega-client get greeting
  vega-client delete greeting
  vega-client -h db1 -p 8342 --json hgetall user:1
  vega-client -x set photo < photo.jpg
  echo 'incr visits' | vega-client
  vega-client bench --workload b --callers 256 --plot latency.svg`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, words []string) error {
			a.hasTimeLimit = a.conn.hasTimeLimit || cmd.Flags().Changed("timeout")
			if !a.shell {
				a.replies.choose(a.OutTerminal, a.json)
			}
			switch {
			case len(words) > 0:
				return a.redisCommand(cmd.Context(), words)
			case a.shell:
				return cmd.Help()
			}
			return a.interactive(cmd.Context())
		},
	}
	root.SetGlobalNormalizationFunc(redisFlagNames)
	root.SetFlagErrorFunc(flagError)
	root.AddGroup(
		&cobra.Group{ID: groupData, Title: "Keys and values:"},
		&cobra.Group{ID: groupBulk, Title: "Import, migration and testing:"},
		&cobra.Group{ID: groupBackup, Title: "Backups and undo:"},
		&cobra.Group{ID: groupServer, Title: "Server and cluster:"},
	)
	commandline.PlainHelp(root)
	flags := root.PersistentFlags()
	flags.SortFlags = false
	root.Flags().SortFlags = false
	if a.shell {
		a.sending.repeat = 1
		root.Example = ""
		root.CompletionOptions.DisableDefaultCmd = true
	} else {
		a.bindConnection(flags)
		a.bindRedisFlags(root.Flags())
	}
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return a.prepare(cmd) }
	a.bindOutput(flags)
	flags.Bool("help", false, "show help for the command") // no -h shorthand, which sets the host
	for group, commands := range map[string][]*cobra.Command{
		groupData: append(a.nativeWrites(),
			a.deletePrefixCommand(), a.scanCommand(), a.changesCommand(), a.casCommand(), a.locateCommand()),
		groupBulk: {
			a.dumpCommand(), a.loadCommand(), a.surveyCommand(), a.followCommand(), a.promoteCommand(),
			a.leadCommand(), a.benchCommand(), a.checkCommand(),
		},
		groupBackup: {a.backupCommand(), a.restoreCommand(), a.historyCommand(), a.undoCommand()},
		groupServer: {
			a.clusterCommand(), a.memoryCommand(), a.dictionaryCommand(), a.slowCommand(), a.topCommand(),
			a.versionCommand(), a.licensesCommand(),
		},
	} {
		for _, c := range commands {
			c.GroupID = group
			applyCommandDefaults(c)
			root.AddCommand(c)
		}
	}
	root.SetHelpCommand(a.helpCommand())
	return root
}

// addCobraDefaults adds the default commands and flags, which cobra would otherwise add only during
// execution.
func addCobraDefaults(root *cobra.Command) *cobra.Command {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	root.InitDefaultVersionFlag()
	return root
}

// prepare resolves and validates the connection settings before a command runs.
func (s *session) prepare(cmd *cobra.Command) error {
	if !s.shell {
		if err := s.fillConnection(cmd.Flags()); err != nil {
			return err
		}
	}
	if s.remote.inMulti && cmd.HasParent() && cmd.Name() != "help" {
		return usagef("%s is not a Redis command, so it cannot be part of a transaction", cmd.Name())
	}
	// These commands ignore the selected database, so reject -n instead of letting it appear to
	// limit them.
	usesDatabaseZero := cmd.Name() == "bench" || cmd.Name() == "check"
	isBackup := cmd.GroupID == groupBackup && (cmd.Name() == "backup" || cmd.Name() == "restore")
	coversAll := isBackup || (cmd.GroupID == groupBulk && !usesDatabaseZero)
	if cmd.GroupID == groupBulk && (cmd.Name() == "load" || cmd.Name() == "dump") {
		return nil // see chosenDatabase
	}
	if (coversAll && cmd.Flags().Changed("db")) || (cmd.GroupID == groupBulk && s.conn.database != 0) {
		return usagef("%s cannot be limited to database %d", cmd.Name(), s.conn.database)
	}
	return nil
}

// unknownCommand returns the error for an unknown subcommand of parent, with a suggestion if there
// is one.
func unknownCommand(parent *cobra.Command, name string) error {
	if topLevel := subcommand(parent.Root(), name); topLevel != nil && topLevel.GroupID == groupBackup {
		return usagef("%s is not a subcommand of %s; did you mean vega-client %[1]s?", name, parent.Name())
	}
	parent.SuggestionsMinimumDistance = 2
	if s := parent.SuggestionsFor(name); len(s) > 0 {
		return usagef("unknown command %q; did you mean %s?", name, strings.Join(s, " or "))
	}
	return usagef("unknown command %q", name)
}

// applyCommandDefaults applies the common defaults to c and its subcommands. Help lists flags in
// declaration order, and a command that does not set Args requires exactly the arguments named in
// its Use line, such as one for "drain NODE".
func applyCommandDefaults(c *cobra.Command) {
	c.Flags().SortFlags = false
	if c.Args == nil {
		c.Args = exactArgs(strings.Fields(c.Use)[1:]...)
	}
	for _, sub := range c.Commands() {
		applyCommandDefaults(sub)
	}
}
