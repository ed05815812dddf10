package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// putFlags are the flags of put and cas for conditions and expiry.
type putFlags struct {
	ttl                 ttlFlag
	at                  timeFlag
	keepTTL             bool
	ifAbsent, ifPresent bool
	ifVersion           uint64
	file                string
}

func (p *putFlags) options(cmd *cobra.Command) []client.Option {
	var o []client.Option
	if p.ttl.d > 0 {
		o = append(o, client.WithTTL(p.ttl.d))
	}
	if !p.at.t.IsZero() {
		o = append(o, client.WithExpireAt(p.at.t))
	}
	if p.keepTTL {
		o = append(o, client.KeepTTL())
	}
	if p.ifAbsent {
		o = append(o, client.IfAbsent())
	}
	if p.ifPresent {
		o = append(o, client.IfPresent())
	}
	if cmd.Flags().Changed("if-version") {
		o = append(o, client.IfVersion(p.ifVersion))
	}
	return o
}

func (p *putFlags) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Var(&p.ttl, "ttl", "let the entry expire after `TTL`: 90s, 15m, 24h, 7d or seconds")
	f.Var(&p.at, "expire-at", "let the entry expire at `TIME`: 2030-01-31T12:00:00Z or unix seconds")
	f.BoolVar(&p.keepTTL, "keep-ttl", false, "keep the expiry of an existing entry")
	f.StringVar(&p.file, "file", "", "take the value from `FILE`; - is standard input")
	exclusive(cmd, "ttl", "expire-at", "keep-ttl")
}

func (a *app) putCommand() *cobra.Command {
	var p putFlags
	cmd := &cobra.Command{
		Use:   "put KEY [VALUE]",
		Short: "Store a value under a key",
		Long: `Store a value under a key and print the entry's new version. When the command returns, the
write is as durable as the server guarantees (by default: on its disk).`,
		Example: `  vega-client put greeting "hello, world"
  vega-client put session:42 token --ttl 30m
  vega-client put photo --file photo.jpg
  date | vega-client put now -
  vega-client put lock me --if-absent --ttl 10s`,
		Args: between(1, "KEY", "VALUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			value, err := a.value(args, 1, p.file)
			if err != nil {
				return err
			}
			db, err := a.db(cmd.Context())
			if err != nil {
				return err
			}
			version, err := db.Put(cmd.Context(), args[0], value, p.options(cmd)...)
			if err != nil {
				return conditionError(err, args[0])
			}
			return a.printVersion(args[0], version)
		},
	}
	p.bind(cmd)
	cmd.Flags().BoolVar(&p.ifAbsent, "if-absent", false, "only if the key does not exist (exit code 4 otherwise)")
	cmd.Flags().BoolVar(&p.ifPresent, "if-present", false, "only if the key exists (exit code 3 otherwise)")
	cmd.Flags().Uint64Var(&p.ifVersion, "if-version", 0,
		"only if the entry has version `N`; 0: if the key does not exist (exit code 4 otherwise)")
	exclusive(cmd, "if-absent", "if-present", "if-version")
	return cmd
}

func (a *app) printVersion(key string, version uint64) error {
	fields := keyFields(key)
	fields["version"] = version
	return a.printDone(fmt.Sprintf("version %d", version), strconv.FormatUint(version, 10), fields)
}

// value returns the value for a put: from the argument at position i, from standard input, or from a file.
func (a *app) value(args []string, i int, file string) ([]byte, error) {
	switch {
	case len(args) > i && file != "":
		return nil, usagef("use either the argument VALUE or --file, not both")
	case len(args) <= i && file == "":
		return nil, usagef("VALUE is missing (or --file FILE, or - for standard input)")
	case len(args) > i && args[i] != "-":
		return []byte(args[i]), nil
	case file != "" && file != "-":
		return os.ReadFile(file)
	case a.session.shell:
		return nil, usagef("the shell cannot read a value from standard input: use --file FILE")
	}
	value, err := io.ReadAll(a.env.In)
	if err != nil {
		return nil, fmt.Errorf("read the value from standard input: %w", err)
	}
	return value, nil
}

// conditionError returns a clear message for a condition that is not met.
func conditionError(err error, key string) error {
	name := resp.OneLine([]byte(key))
	var failed *client.Error
	switch {
	case errors.Is(err, client.ErrNotFound):
		return &keyError{err: err, text: name + ": not found"}
	case errors.Is(err, client.ErrAlreadyExists):
		return &keyError{err: err, text: name + ": already exists"}
	case errors.Is(err, client.ErrVersionMismatch) && errors.As(err, &failed):
		if failed.Version == 0 {
			return &keyError{err: err, text: name + ": the key does not exist"}
		}
		return &keyError{err: err, text: fmt.Sprintf("%s: the entry now has version %d", name, failed.Version)}
	case errors.Is(err, client.ErrConditionFailed):
		return &keyError{err: err, text: name + ": the condition is not met"}
	case errors.Is(err, client.ErrNotInteger), errors.Is(err, client.ErrOverflow):
		return &keyError{err: err, text: name + ": " + plainMessage(err)}
	}
	return err
}

func (a *app) casCommand() *cobra.Command {
	var p putFlags
	cmd := &cobra.Command{
		Use:   "cas KEY VERSION [VALUE]",
		Short: "Store a value if the entry still has a version (compare and set)",
		Long: `Store a value only if the entry still has the given version. Version 0 means: only if the key
does not exist. If the version is different, the exit code is 4, and the message contains the
present version.`,
		Example: `  vega-client get counter --meta        shows the version, here 17
  vega-client cas counter 17 "new value"
  vega-client cas leader 0 me --ttl 10s`,
		Args: between(2, "KEY", "VERSION", "VALUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			seen, err := strconv.ParseUint(args[1], 10, 64)
			if err != nil {
				return usagef("VERSION %q is not a number", args[1])
			}
			value, err := a.value(args, 2, p.file)
			if err != nil {
				return err
			}
			db, err := a.db(cmd.Context())
			if err != nil {
				return err
			}
			version, err := db.CompareAndPut(cmd.Context(), args[0], seen, value, p.options(cmd)...)
			if err != nil {
				return conditionError(err, args[0])
			}
			return a.printVersion(args[0], version)
		},
	}
	p.bind(cmd)
	return cmd
}
