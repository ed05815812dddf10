package commandline

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/licenses"
	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/base/version"
)

const versionFlag = "version"

// Program builds the command line of a binary whose settings are stored in a struct of type T. The
// binary's name is Table.Program.
type Program[T any] struct {
	Process
	Table *config.Table[T]
	Short string // one-line description
	Help  Help

	// VersionLine is the line that --version prints. The default is the binary's name followed by
	// its version.
	VersionLine string

	// Origins records where each setting's value came from. The root command fills it in before
	// calling the run function.
	Origins config.Origins
}

// Help holds the handwritten parts of the --help output. The lists of subcommands and settings are
// generated.
type Help struct {
	Usage    string // purpose and usage of the program
	Examples string // printed under the "Examples" heading
	Flags    string // flags that are not settings
}

// Execute runs the command given by args, which must not include the program name, and returns the
// exit code.
func (p *Program[T]) Execute(root *cobra.Command, args []string) int {
	// The slice must not be nil, or cobra would fall back to os.Args.
	root.SetArgs(addVersionFlag(root, append([]string{}, args...)))
	root.SetIn(p.Stdin)
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	defer p.Flush()
	err := root.Execute()
	if err == nil {
		return 0
	}
	// A reader that has seen enough, as in "vega-server licenses | head", needs no message.
	if write, ok := errors.AsType[*fs.PathError](err); !ok || !syserr.Is(write, syserr.BrokenPipe) {
		fmt.Fprintf(p.Stderr, "%s: %s\n", p.Table.Program, OneLine(HideURLCredentials(err.Error())))
	}
	return 1
}

// OneLine turns a multi-line error message into a single line by joining its lines with semicolons.
func OneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
}

// Root returns the root command, which runs when no subcommand is given. It defines a flag for
// every setting, resolves the effective settings from the flags, environment and configuration
// file, and passes them to run.
func (p *Program[T]) Root(run func(cmd *cobra.Command, settings T) error) *cobra.Command {
	root := &cobra.Command{
		Use:               p.Table.Program,
		Short:             p.Short,
		SilenceUsage:      true,
		SilenceErrors:     true,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
	}
	p.Table.AddFlags(root.Flags())
	root.Flags().SortFlags = false
	root.SetFlagErrorFunc(p.flagError)
	root.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || wantsVersion(cmd) {
			return nil
		}
		var names []string
		for _, c := range cmd.Commands() {
			names = append(names, c.Name())
		}
		return fmt.Errorf("unknown command %q%s", args[0], config.Suggestion(args[0], names))
	}
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if wantsVersion(cmd) {
			_, err := fmt.Fprintln(p.Stdout, cmp.Or(p.VersionLine, p.Table.Program+" "+version.Build()))
			return err
		}
		settings, from, err := p.Table.Resolve(cmd.Flags(), p.Environ, p.ReadFile)
		if err != nil {
			return err
		}
		p.Origins = from
		return run(cmd, settings)
	}
	PlainHelp(root)
	defaultHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd == root {
			io.WriteString(p.Stdout, p.help(root))
			return
		}
		defaultHelp(cmd, args)
	})
	return root
}

// addVersionFlag defines --version and -v on root, and returns the arguments to parse. We do not
// use cobra's built-in flag, because only a template can change its output. Templates call methods
// by name, which forces the linker to keep every exported method.
func addVersionFlag(root *cobra.Command, args []string) []string {
	target, _, _ := root.Find(args) // Execute reports any error
	root.Flags().BoolP(versionFlag, "v", false, "version for "+root.Name())
	// "--version check" prints the version, so hide the subcommand's name from cobra.
	next := 1 + slices.IndexFunc(args, func(arg string) bool { return arg == "--"+versionFlag || arg == "-v" })
	wordFollows := next > 0 && next < len(args) && !strings.HasPrefix(args[next], "-")
	if target == root && wordFollows {
		return slices.Delete(args, next, next+1)
	}
	return args
}

// wantsVersion reports whether the root command was called with --version or -v.
func wantsVersion(root *cobra.Command) bool {
	wanted, _ := root.Flags().GetBool(versionFlag) // addVersionFlag has defined it
	return wanted
}

// flagError rewrites a flag parsing error of cmd. For an unknown flag, it suggests only flags that
// cmd accepts, so a subcommand that takes no settings never suggests a setting.
func (p *Program[T]) flagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	takesSettings := cmd.Flags().Lookup(config.FileFlag) != nil
	if !ok || takesSettings || unknown.GetSpecifiedShortnames() != "" {
		return p.Table.FlagError(err)
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	name := "--" + unknown.GetSpecifiedName()
	usage := fmt.Sprintf(" (usage: %s)", cmd.UseLine())
	return fmt.Errorf("unknown flag %s%s", name, cmp.Or(config.Suggestion(name, names), usage))
}

// AcceptSettings defines a flag on the subcommand cmd for every setting in table. The subcommand's
// help refers to the program's help instead of listing all the settings again. Call it before
// defining the subcommand's own flags, which would otherwise be left out of the help too.
func AcceptSettings[T any](cmd *cobra.Command, table *config.Table[T]) {
	table.AddFlags(cmd.Flags())
	cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = true })
	cmd.Long += fmt.Sprintf("\n\nThis command accepts all the settings that %s --help lists.", table.Program)
}

// PlainHelp removes the "[=true|false]" that pflag adds to the help of boolean flags.
func PlainHelp(root *cobra.Command) {
	const noise = "[=true|false]"
	defaultHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		out := cmd.OutOrStdout()
		var text strings.Builder
		cmd.SetOut(&text)
		defaultHelp(cmd, args)
		cmd.SetOut(out)
		_, _ = io.WriteString(out, strings.ReplaceAll(text.String(), noise, strings.Repeat(" ", len(noise))))
	})
}

// help returns the output of --help.
func (p *Program[T]) help(root *cobra.Command) string {
	var b strings.Builder
	main, others := p.Table.Help()
	b.WriteString(p.Help.Usage)
	b.WriteString(main)
	b.WriteString("\nCommands:\n")
	for _, c := range root.Commands() {
		if !c.Hidden && c.Name() != "help" {
			b.WriteString(config.HelpEntry(c.Use, c.Short))
		}
	}
	b.WriteString("\nExamples:\n")
	b.WriteString(p.Help.Examples)
	b.WriteString("\n  --config file                       TOML configuration file\n")
	b.WriteString(config.HelpEntry("--bind host, --port number",
		"set one part of --addr; Redis setting names also work as flags"))
	b.WriteString(p.Help.Flags)
	b.WriteString("  --help                              print this help\n")
	b.WriteString(others)
	return b.String()
}

// Config returns the config subcommand, which prints the effective settings. The arguments are its
// help text; example may be empty.
func (p *Program[T]) Config(long, example string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "config [settings]",
		Short:   "print the effective settings and their sources as a configuration file",
		Long:    long,
		Example: example,
		Args:    NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			settings, from, err := p.Table.Resolve(cmd.Flags(), p.Environ, p.ReadFile)
			if err != nil {
				return err
			}
			_, err = io.WriteString(p.Stdout, p.Table.FileText(&settings, from))
			return err
		},
	}
	AcceptSettings(cmd, p.Table)
	return cmd
}

// Version returns the version subcommand. If details is not empty, it is included in the output; an
// example is "cluster version 2".
func (p *Program[T]) Version(details string) *cobra.Command {
	if details != "" {
		details += ", "
	}
	return &cobra.Command{
		Use:   "version",
		Short: "print the version",
		Args:  NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintf(p.Stdout, "%s %s (%s%s %s/%s)\n",
				p.Table.Program, version.Build(), details, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}

// Licenses returns the licenses subcommand, which prints the licenses of the binary and its
// dependencies.
func (p *Program[T]) Licenses() *cobra.Command {
	return &cobra.Command{
		Use:   "licenses",
		Short: "print the licenses of this program and its dependencies",
		Args:  NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(p.Stdout, licenses.Text())
			return err
		},
	}
}

// NoArgs is a cobra argument validator that rejects all positional arguments.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %[2]q: %[1]s takes no arguments", cmd.Name(), args[0])
	}
	return nil
}
