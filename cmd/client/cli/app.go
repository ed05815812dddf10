package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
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
	// Width and Height return the size of the terminal in characters.
	Width, Height func() int
	Now           func() time.Time
	// Seed returns a random number. It is used if the user gives no seed.
	Seed func() uint64
	// ReadPassword reads a password from the terminal without showing it.
	ReadPassword func(prompt string) (string, error)
	// NewLineEditor returns a line editor for the shell.
	NewLineEditor func(complete completer) lineEditor
	// Keys returns the keys that the user presses, without showing them, until it is closed.
	Keys func() (io.ReadCloser, error)
	// Interruptible returns a context that ends when the user presses Ctrl-C.
	Interruptible func(context.Context) (context.Context, context.CancelFunc)
}

// DefaultAddress is the default address of a server.
const DefaultAddress = "127.0.0.1:8342"

// session is the state that all lines of a shell share: the connection settings and the client.
type session struct {
	env    *Env
	shell  bool
	conn   connection
	client *client.Client // nil: not connected yet
	warned bool           // of a password file that other users can read

	clientTimeout time.Duration // timeout of client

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
}

// app runs one command line.
type app struct {
	env     *Env
	session *session
	json    bool
	noColor bool
	timeout time.Duration
}

// Run runs the command in env.Args and returns the exit code.
func Run(ctx context.Context, env *Env) int {
	s := &session{env: env}
	defer s.close()
	s.base = ctx
	ctx, s.release = env.Interruptible(ctx)
	defer s.release()
	return s.run(ctx, env.Args)
}

// run runs one command line.
func (s *session) run(ctx context.Context, args []string) int {
	a := &app{env: s.env, session: s}
	root := newRoot(a)
	root.SetArgs(append([]string{}, protectNegative(args)...)) // nil would mean the arguments of the process
	root.SetIn(s.env.In)
	root.SetOut(s.env.Out)
	root.SetErr(s.env.Err)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	var usage *usageError
	if errors.As(err, &usage) && usage.command == "" && cmd != nil {
		usage.command = strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), "vega-client"))
	}
	var silent *silentError
	if ctx.Err() != nil && statusCode(err) != exitUnknown && !errors.As(err, &silent) {
		err = context.Canceled // other errors are only consequences
	}
	return a.report(err)
}

func (s *session) close() {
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

func orElse(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}

// bindOutput defines the flags that every command has, also in the shell.
func (a *app) bindOutput(flags *pflag.FlagSet) {
	usual := a.session.conn.timeout // in the shell: the timeout with which the shell was started
	if usual == 0 {
		usual = 5 * time.Second
	}
	flags.DurationVar(&a.timeout, "timeout", usual, "time limit for each request")
	flags.BoolVar(&a.json, "json", false, "print results and errors as JSON, one object per line")
	flags.BoolVar(&a.noColor, "no-color", a.env.Getenv("NO_COLOR") != "", "no colours (env NO_COLOR)")
}

// db returns the client. The first call connects.
func (a *app) db(ctx context.Context) (*client.Client, error) {
	s := a.session
	if s.client != nil && s.clientTimeout != a.timeout {
		s.close() // this line of the shell has another timeout
	}
	if s.client != nil {
		return s.client, nil
	}
	s.clientTimeout = a.timeout
	options, err := s.options(a.timeout)
	if err != nil {
		return nil, err
	}
	s.client, err = client.Open(ctx, options) // DialTimeout limits the time for each address
	return s.client, err
}

// options converts the flags to options of the Go client.
func (s *session) options(timeout time.Duration) (client.Options, error) {
	o := client.Options{
		Addresses: strings.Split(s.conn.address, ","), Username: s.conn.user, Name: "vega-client",
		Timeout: timeout, Connections: s.conn.connections,
		DialTimeout: max(timeout, s.conn.timeout), // a line of the shell with a short timeout needs a new connection
	}
	for i, address := range o.Addresses {
		o.Addresses[i] = strings.TrimSpace(address)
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

// password returns the password from the environment, a file or the terminal. There is no flag for it,
// because other users could see it in the list of processes.
func (s *session) password() (string, error) {
	if s.conn.passwordFile != "" {
		return s.readPasswordFile()
	}
	if p := s.env.Getenv("VEGA_PASSWORD"); p != "" {
		return p, nil
	}
	if s.conn.user == "" {
		return "", nil
	}
	if !s.env.InTerminal || !s.env.ErrTerminal {
		return "", usagef("--user %s needs a password: set VEGA_PASSWORD or use --password-file", s.conn.user)
	}
	return s.env.ReadPassword(fmt.Sprintf("Password of %s at %s: ", s.conn.user, s.conn.address))
}

func (s *session) readPasswordFile() (string, error) {
	name := s.conn.passwordFile
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o007 != 0 && !s.warned {
		s.warned = true
		fmt.Fprintf(s.env.Err, "vega-client: warning: other users can read %s; use: chmod 600 %s\n", name, name)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	line, _, _ := strings.Cut(string(text), "\n")
	return strings.TrimSuffix(line, "\r"), nil
}

// tls returns the TLS configuration, or nil if no flag asks for TLS.
func (c *connection) tls() (*tls.Config, error) {
	if !c.useTLS && c.caFile == "" && c.certFile == "" && c.serverName == "" {
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.serverName}
	if c.caFile != "" {
		text, err := os.ReadFile(c.caFile)
		if err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("--tls-ca: there is no PEM certificate in %s", c.caFile)
		}
	}
	if (c.certFile == "") != (c.keyFile == "") {
		return nil, usagef("--tls-cert and --tls-key must be used together")
	}
	if c.certFile != "" {
		pair, err := tls.LoadX509KeyPair(c.certFile, c.keyFile)
		if err != nil {
			return nil, fmt.Errorf("--tls-cert: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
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
