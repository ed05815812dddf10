package clientcmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"github.com/gdamore/tcell/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// Env is everything that a command uses from the outside world: its arguments, its streams and the
// terminal. Tests substitute their own implementations.
type Env struct {
	Args     []string // excluding the program name
	In       io.Reader
	Out, Err io.Writer
	// InTerminal, OutTerminal and ErrTerminal report whether each stream is a terminal.
	InTerminal, OutTerminal, ErrTerminal bool
	Getenv                               func(string) string
	// Width returns the width of the terminal in characters.
	Width func() int
	Now   func() time.Time
	// Seed returns a random seed for commands that are run without --seed.
	Seed func() uint64
	// ReadPassword reads a password from the terminal without echoing it.
	ReadPassword func(prompt string) (string, error)
	// NewLineEditor returns a line editor for the shell.
	NewLineEditor func(aids editorHooks) lineEditor
	// OpenScreen takes over the terminal for a full-screen view.
	OpenScreen func() (tcell.Screen, error)
	// Dial, if not nil, replaces net.Dialer.DialContext. It is used by tests.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// GuardMemory, if not nil, is called before a command loads a past state of the data. It
	// returns a function that reports how many more bytes the process may use, or nil if there is
	// no memory limit.
	GuardMemory func() (free func() int64)
	// Interruptible returns a context that is canceled when the user presses Ctrl-C.
	Interruptible func(context.Context) (context.Context, context.CancelFunc)
}

func (e *Env) since(t time.Time) time.Duration { return e.Now().Sub(t) }

// DefaultAddress is the server address that is used when none is configured.
const DefaultAddress = "127.0.0.1:8342"

// session holds the settings and connections that last for the whole process. In the shell, they
// are shared by all input lines.
type session struct {
	*Env
	shell     bool // commands are read from standard input
	prompting bool // a user is typing the commands interactively
	conn      connectionSettings
	replies   replyFormat
	broken    bool           // the last error must stop a script
	warned    bool           // a warning about the password file's permissions was printed
	commands  *cobra.Command // cached by tree
	// selectable lists the databases that checkQueuedSelect has found to exist.
	selectable []string

	remote remote         // for Redis commands
	client *client.Client // for built-in commands; nil until first used
	// clientTimeout and clientDatabase are the options that client was opened with.
	clientTimeout  time.Duration
	clientDatabase int

	base           context.Context    // not canceled by Ctrl-C
	stopInterrupts context.CancelFunc // restores the default handling of Ctrl-C
}

// connectionSettings holds the settings for connecting to the server, most of which come from
// flags.
type connectionSettings struct {
	address      string
	user         string
	passwordFile string
	useTLS       bool
	caFile       string
	certFile     string
	keyFile      string
	serverName   string
	connections  int           // for the Go client; 0 selects its default
	timeout      time.Duration // default for commands in the shell; 0 if unset
	hasTimeLimit bool          // the user set timeout explicitly

	// These fields are set by the redis-cli-compatible flags (see redisflags.go).
	host, port, url string
	urlTLS          *tls.Config
	database        int
	password        string
	// hasPassword is set once password is known from the command line, a prompt or AUTH.
	hasPassword   bool
	noAuthWarning bool
}

// app holds the state for executing one command line within a session.
type app struct {
	*session
	json    bool
	noColor bool
	verbose bool // used by the commands that display cluster state
	timeout time.Duration
	// hasTimeLimit is set if the user set timeout explicitly. Otherwise, Redis commands run without
	// a time limit.
	hasTimeLimit bool
	sending      sendFlags
	timeline     string // archive timeline to read; empty if there is only one
	// noStatus is the error with which the server told top that it has no cluster status.
	noStatus error
	// command names the built-in command that failed, such as "cluster drain". It is empty for a
	// Redis command.
	command string
}

// Run runs the command in env.Args and returns the exit code.
func Run(ctx context.Context, env *Env) int {
	s := &session{Env: env}
	defer s.close()
	s.base = ctx
	ctx, s.stopInterrupts = env.Interruptible(ctx)
	defer s.stopInterrupts()
	return s.run(ctx, env.Args)
}

// run executes one command line and returns its exit code.
func (s *session) run(ctx context.Context, args []string) int {
	a := &app{session: s}
	root := newRoot(a)
	// The completion commands capture the writer when they are created, so set it first.
	root.SetOut(s.Out)
	args, err := rewriteForCobra(addCobraDefaults(root), args)
	if err != nil {
		return a.report(err)
	}
	// The slice must not be nil, or cobra would fall back to os.Args.
	root.SetArgs(append([]string{}, args...))
	root.SetIn(s.In)
	root.SetErr(s.Err)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	if cmd != nil {
		// Record the command's name, which the error message uses to refer to the right --help.
		a.command = strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), "vega-client"))
	}
	// After Ctrl-C, report a plain interruption unless the error tells the user more, for example
	// that the outcome of a write is unknown.
	var silent *silentError
	e, explained := errors.AsType[*explanation](err)
	explained = explained && (e.isReply || e.endsScript) // the outcome of a Redis command
	if ctx.Err() != nil && statusCode(err) != exitUnknown && !explained && !errors.As(err, &silent) {
		// Any other error is a consequence of the interruption.
		if partial, ok := errors.AsType[*loader.PartialError](err); ok {
			partial.Err = context.Canceled
		} else {
			err = context.Canceled
		}
	}
	return a.report(err)
}

// tree returns the shell's command tree. It is meant for inspection only, not for executing
// commands.
func (s *session) tree() *cobra.Command {
	if s.commands == nil {
		s.commands = addCobraDefaults(newRoot(&app{session: &session{Env: s.Env, shell: true}}))
	}
	return s.commands
}

func (s *session) close() {
	s.remote.close()
	s.closeClient()
}

func (s *session) closeClient() {
	if s.client != nil {
		_ = s.client.Close() // the commands have already reported any errors
		s.client = nil
	}
}

// bindConnection defines the connection flags.
func (s *session) bindConnection(flags *pflag.FlagSet) {
	c := &s.conn
	flags.StringVar(&c.address, "addr", DefaultAddress,
		"server address as `HOST:PORT`, or a comma-separated list of cluster nodes (env VEGA_ADDR)")
	c.bindAddressFlags(flags)
	flags.StringVar(&c.user, "user", "",
		"log in as user `NAME` (env VEGA_USER); the password comes from VEGA_PASSWORD, --password-file or a prompt")
	flags.StringVar(&c.passwordFile, "password-file", "", "read the password from the first line of `FILE`")
	flags.BoolVar(&c.useTLS, "tls", false, "use TLS with the system's CA certificates")
	flags.StringVar(&c.caFile, "tls-ca", "", "use TLS with the CA certificates in `FILE` (PEM)")
	flags.StringVar(&c.certFile, "tls-cert", "", "client certificate `FILE` (PEM)")
	flags.StringVar(&c.keyFile, "tls-key", "", "private key `FILE` for the client certificate (PEM)")
	flags.StringVar(&c.serverName, "tls-server-name", "",
		"`NAME` to expect in the server's certificate, if it differs from the host in --addr")
	flags.String("context", "", "take the connection flags from context `NAME` in the settings file "+
		"(env VEGA_CONTEXT)")
}

// bindOutput defines the flags that every command accepts, both on the command line and in the
// shell.
func (a *app) bindOutput(flags *pflag.FlagSet) {
	// In the shell, the default is the timeout that the shell was started with.
	defaultTimeout := cmp.Or(a.conn.timeout, 5*time.Second)
	flags.DurationVar(&a.timeout, "timeout", defaultTimeout,
		"time limit for each request; applies to Redis commands only if set explicitly")
	flags.BoolVar(&a.json, "json", false, "print results and errors as JSON, one object per line")
	flags.BoolVar(&a.noColor, "no-color", a.Getenv("NO_COLOR") != "", "disable colored output (env NO_COLOR)")
}

// db returns a client for commands that operate on all databases. It connects on first use.
func (a *app) db(ctx context.Context) (*client.Client, error) { return a.open(ctx, 0) }

// selectedDB returns a client for the database that was chosen with -n or SELECT.
func (a *app) selectedDB(ctx context.Context) (*client.Client, error) {
	return a.open(ctx, a.conn.database)
}

// open returns the session's client, connecting first if there is none or if it was opened with a
// different timeout or database.
func (a *app) open(ctx context.Context, database int) (*client.Client, error) {
	if a.clientTimeout != a.timeout || a.clientDatabase != database {
		a.closeClient() // this shell command needs different options
	}
	if a.client != nil {
		return a.client, nil
	}
	a.clientTimeout = a.timeout
	a.clientDatabase = database
	options, err := a.options(a.timeout)
	if err != nil {
		return nil, err
	}
	options.Database = database
	a.client, err = client.Open(ctx, options) // DialTimeout applies to each address
	return a.client, err
}

// addresses returns the addresses to dial for --addr.
func (c *connectionSettings) addresses() []string {
	all := strings.Split(c.address, ",")
	for i, address := range all {
		all[i] = strings.TrimSpace(address)
		// In a container, VEGA_ADDR holds the server's listen address, which no certificate is
		// valid for. Connect to the loopback address instead.
		if port, ok := strings.CutPrefix(address, "0.0.0.0:"); ok {
			all[i] = "127.0.0.1:" + port
		}
	}
	return all
}

// options builds the Go client's options from the connection flags.
func (s *session) options(timeout time.Duration) (client.Options, error) {
	o := client.Options{
		Addresses: s.conn.addresses(), Username: s.conn.user, Name: "vega-client",
		Timeout: timeout, Connections: s.conn.connections, Dial: s.Dial,
		// A shell command with a short timeout has to reconnect, so allow at least the session's
		// timeout for dialing.
		DialTimeout: max(timeout, s.conn.timeout),
	}
	for _, address := range o.Addresses {
		if !strings.Contains(address, ":") {
			return o, usagef("--addr %s has no port: use HOST:PORT, for example %s", address, DefaultAddress)
		}
	}
	var err error
	o.Password, err = s.password()
	if err != nil {
		return o, err
	}
	o.TLS, err = s.conn.tls()
	return o, err
}

// exactArgs is like cobra.ExactArgs, but its error names the missing arguments.
func exactArgs(names ...string) cobra.PositionalArgs { return rangeArgs(len(names), names...) }

// rangeArgs returns a validator that accepts from minArgs to len(names) positional arguments. The
// names are used in error messages.
func rangeArgs(minArgs int, names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) < minArgs:
			return usagef("%s is missing", names[len(args)])
		case len(args) > len(names):
			return usagef("unexpected argument %q; quote arguments that contain spaces", args[len(names)])
		}
		return nil
	}
}

// exclusive makes cmd fail with a usage error if more than one of the named flags is set.
func exclusive(cmd *cobra.Command, names ...string) {
	previous := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		var set []string
		for _, name := range names {
			if cmd.Flags().Changed(name) {
				set = append(set, "--"+name)
			}
		}
		if len(set) > 1 {
			return usagef("%s cannot be used together", strings.Join(set, " and "))
		}
		if previous != nil {
			return previous(cmd, args)
		}
		return nil
	}
}
