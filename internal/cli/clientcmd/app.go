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

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/client"
)

// Env is the environment of a command: arguments, streams, and terminal. Tests replace it.
type Env struct {
	Args     []string // without the program's name
	In       io.Reader
	Out, Err io.Writer
	// Whether each stream is a terminal.
	InTerminal, OutTerminal, ErrTerminal bool
	Getenv                               func(string) string
	// Width returns the width of the terminal in characters.
	Width func() int
	Now   func() time.Time
	// Seed returns a random number. It is used if the user gives no seed.
	Seed func() uint64
	// ReadPassword reads a password from the terminal without showing it.
	ReadPassword func(prompt string) (string, error)
	// NewLineEditor returns a line editor for the shell.
	NewLineEditor func(aids typingAids) lineEditor
	// Dial replaces net.Dialer.DialContext, for tests.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// GuardMemory is called before a command loads an earlier state. It returns a function that measures how many more
	// bytes the process may use, or nil if there is no limit. GuardMemory itself may be nil.
	GuardMemory func() (free func() int64)
	// Interruptible returns a context that ends when the user presses Ctrl-C.
	Interruptible func(context.Context) (context.Context, context.CancelFunc)
}

func (e *Env) since(t time.Time) time.Duration { return e.Now().Sub(t) }

// DefaultAddress is the default address of a server.
const DefaultAddress = "127.0.0.1:8342"

// session is the state that all lines of a shell share: the settings and the connections.
type session struct {
	*Env
	shell     bool // the lines come from standard input
	prompting bool // a person types them
	conn      connection
	replies   replyFormat
	broken    bool           // the last error was that of a connection
	warned    bool           // of a password file that other users can read
	commands  *cobra.Command // see tree

	remote remote         // for Redis commands
	client *client.Client // for the program's own commands; nil: not connected yet
	// clientTimeout and clientDatabase are the options of client.
	clientTimeout  time.Duration
	clientDatabase int

	base    context.Context    // does not end with Ctrl-C
	release context.CancelFunc // restores the normal effect of Ctrl-C
}

// connection holds the flags for the connection to the server.
type connection struct {
	address      string
	user         string
	passwordFile string
	useTLS       bool
	caFile       string
	certFile     string
	keyFile      string
	serverName   string
	connections  int           // of the Go client; 0: its default
	timeout      time.Duration // default timeout of the shell's lines; 0: the general default
	hasTimeLimit bool          // the user has set it

	host, port, url string
	urlTLS          *tls.Config
	database        int
	password        string
	hasPassword     bool // password is known: from the command line, the terminal, or AUTH
	noAuthWarning   bool
}

// app runs one command line of a session.
type app struct {
	*session
	json    bool
	noColor bool
	verbose bool // of the commands that show a cluster
	timeout time.Duration
	// hasTimeLimit is set if the user has chosen timeout. Otherwise a Redis command may take any time.
	hasTimeLimit bool
	sending      sendFlags
	timeline     string // of an archive; "": its only one
	command      string // that has failed, such as "cluster drain"; "": a Redis command
}

// Run runs the command in env.Args and returns the exit code.
func Run(ctx context.Context, env *Env) int {
	s := &session{Env: env}
	defer s.close()
	s.base = ctx
	ctx, s.release = env.Interruptible(ctx)
	defer s.release()
	return s.run(ctx, env.Args)
}

// run runs one command line.
func (s *session) run(ctx context.Context, args []string) int {
	a := &app{session: s}
	root := newRoot(a)
	root.SetOut(s.Out) // the commands for completion remember it
	args, err := forCobra(completeRoot(root), args)
	if err != nil {
		return a.report(err)
	}
	root.SetArgs(append([]string{}, args...)) // nil would mean the arguments of the process
	root.SetIn(s.In)
	root.SetErr(s.Err)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	if cmd != nil {
		a.command = strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), "vega-client"))
	}
	var silent *silentError
	e, explained := errors.AsType[*explanation](err)
	explained = explained && (e.isReply || e.endsScript) // the outcome of a Redis command
	if ctx.Err() != nil && statusCode(err) != exitUnknown && !explained && !errors.As(err, &silent) {
		err = context.Canceled // other errors are only consequences
	}
	return a.report(err)
}

// tree returns the commands of the shell, to look at.
func (s *session) tree() *cobra.Command {
	if s.commands == nil {
		s.commands = completeRoot(newRoot(&app{session: &session{Env: s.Env, shell: true}}))
	}
	return s.commands
}

func (s *session) close() {
	s.remote.close()
	s.closeClient()
}

func (s *session) closeClient() {
	if s.client != nil {
		_ = s.client.Close() // all errors of the commands have been reported
		s.client = nil
	}
}

// bindConnection defines the flags for the connection.
func (s *session) bindConnection(flags *pflag.FlagSet) {
	c := &s.conn
	flags.StringVar(&c.address, "addr", DefaultAddress,
		"`HOST:PORT` of the server, or of some nodes of a cluster, separated by commas (env VEGA_ADDR)")
	c.bindAddressFlags(flags)
	flags.StringVar(&c.user, "user", "",
		"user `NAME` (env VEGA_USER); the password comes from VEGA_PASSWORD, --password-file or a prompt")
	flags.StringVar(&c.passwordFile, "password-file", "", "read the password from the first line of `FILE`")
	flags.BoolVar(&c.useTLS, "tls", false, "use TLS with the system's CA certificates")
	flags.StringVar(&c.caFile, "tls-ca", "", "use TLS with the CA certificates in `FILE` (PEM)")
	flags.StringVar(&c.certFile, "tls-cert", "", "client certificate `FILE` (PEM)")
	flags.StringVar(&c.keyFile, "tls-key", "", "key `FILE` of the client certificate (PEM)")
	flags.StringVar(&c.serverName, "tls-server-name", "",
		"`NAME` in the server's certificate, if it differs from the host in --addr")
	flags.String("context", "", "use the flags above from the context `NAME` of the settings file (env VEGA_CONTEXT)")
}

// bindOutput defines the flags that every command has, also in the shell.
func (a *app) bindOutput(flags *pflag.FlagSet) {
	usual := cmp.Or(a.conn.timeout, 5*time.Second) // in the shell: the timeout with which it was started
	flags.DurationVar(&a.timeout, "timeout", usual,
		"time limit for each request; Redis commands have none unless it is set")
	flags.BoolVar(&a.json, "json", false, "print results and errors as JSON, one object per line")
	flags.BoolVar(&a.noColor, "no-color", a.Getenv("NO_COLOR") != "", "no colours (env NO_COLOR)")
}

// db returns the client for all databases. The first call connects.
func (a *app) db(ctx context.Context) (*client.Client, error) { return a.open(ctx, 0) }

// selectedDB returns the client for the database of -n or SELECT.
func (a *app) selectedDB(ctx context.Context) (*client.Client, error) {
	return a.open(ctx, a.conn.database)
}

func (a *app) open(ctx context.Context, database int) (*client.Client, error) {
	if a.clientTimeout != a.timeout || a.clientDatabase != database {
		a.closeClient() // this line of the shell needs other options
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
	a.client, err = client.Open(ctx, options) // DialTimeout limits the time for each address
	return a.client, err
}

// options converts the flags to options of the Go client.
func (s *session) options(timeout time.Duration) (client.Options, error) {
	o := client.Options{
		Addresses: strings.Split(s.conn.address, ","), Username: s.conn.user, Name: "vega-client",
		Timeout: timeout, Connections: s.conn.connections, Dial: s.Dial,
		DialTimeout: max(timeout, s.conn.timeout), // a line of the shell with a short timeout needs a new connection
	}
	for i, address := range o.Addresses {
		o.Addresses[i] = strings.TrimSpace(address)
		// In a container, VEGA_ADDR is the address on which the server listens. No certificate has it.
		if port, ok := strings.CutPrefix(address, "0.0.0.0:"); ok {
			o.Addresses[i] = "127.0.0.1:" + port
		}
		if !strings.Contains(address, ":") {
			return o, usagef("--addr %s has no port: write HOST:PORT, for example %s", address, DefaultAddress)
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

// exactly is like cobra.ExactArgs, but its error names the missing arguments.
func exactly(names ...string) cobra.PositionalArgs { return between(len(names), names...) }

// between accepts at least least arguments, and at most one for each name.
func between(least int, names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return usagef("%s is missing", names[len(args)])
		case len(args) > len(names):
			return usagef("unexpected argument %q; quote arguments that contain spaces", args[len(names)])
		}
		return nil
	}
}

// exclusive returns an error if the user sets more than one of these flags.
func exclusive(cmd *cobra.Command, names ...string) {
	earlier := cmd.PreRunE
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
		if earlier != nil {
			return earlier(cmd, args)
		}
		return nil
	}
}
