package clientcmd

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// casFlags holds the flags of the cas command, which specify the value's source and its expiry.
type casFlags struct {
	ttl     time.Duration
	at      time.Time
	keepTTL bool
	file    string
}

// options converts the expiry flags to client options.
func (p *casFlags) options() []client.Option {
	var o []client.Option
	if p.ttl > 0 {
		o = append(o, client.WithTTL(p.ttl))
	}
	if !p.at.IsZero() {
		o = append(o, client.WithExpireAt(p.at))
	}
	if p.keepTTL {
		o = append(o, client.KeepTTL())
	}
	return o
}

func (p *casFlags) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	ttlVar(f, &p.ttl, "expire the entry after `TTL`: 90s, 15m, 24h, 7d or a number of seconds")
	f.Func("expire-at", "expire the entry at `TIME`: 2030-01-31T12:00:00Z or Unix seconds",
		func(s string) (err error) {
			p.at, err = parseTime(s)
			return err
		})
	f.BoolVar(&p.keepTTL, "keep-ttl", false, "keep the expiry of an existing entry")
	f.StringVar(&p.file, "file", "", "read the value from `FILE` (- for standard input)")
	exclusive(cmd, "ttl", "expire-at", "keep-ttl")
}

// casValue returns the value to store, taken from the VALUE argument, standard input or a file.
// args holds the arguments that follow VERSION.
func (a *app) casValue(args []string, file string) ([]byte, error) {
	switch {
	case len(args) > 0 && file != "":
		return nil, usagef("use either the argument VALUE or --file, not both")
	case len(args) == 0 && file == "":
		return nil, usagef("VALUE is missing: pass a value, --file FILE, or - to read standard input")
	case len(args) > 0 && args[0] != "-":
		return []byte(args[0]), nil
	case file != "" && file != "-":
		return os.ReadFile(file)
	case a.shell:
		return nil, usagef("the shell cannot read a value from standard input: use --file FILE")
	}
	value, err := io.ReadAll(a.In)
	if err != nil {
		return nil, fmt.Errorf("read the value from standard input: %w", err)
	}
	return value, nil
}

// casCommand returns the cas (compare-and-set) command. Every entry has a version that changes on
// each write, so a script can read an entry and write it back only if no one else has changed it in
// the meantime.
func (a *app) casCommand() *cobra.Command {
	var p casFlags
	cmd := &cobra.Command{
		Use:   "cas KEY VERSION [VALUE]",
		Short: "Store a value if the entry's version has not changed (compare and set)",
		Long: `Store a value only if the entry is still at the given version. Use version 0 to store it only
if the key does not exist. If the version does not match, the exit code is 4 and the error
message includes the current version.`,
		Example: `  vega-client vega version counter      # prints the version, for example 17
  vega-client cas counter 17 "new value"
  vega-client cas leader 0 me --ttl 10s`,
		Args: rangeArgs(2, "KEY", "VERSION", "VALUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			expected, err := strconv.ParseUint(args[1], 10, 64)
			if err != nil {
				return usagef("VERSION %q is not a number", args[1])
			}
			value, err := a.casValue(args[2:], p.file)
			if err != nil {
				return err
			}
			db, err := a.selectedDB(cmd.Context())
			if err != nil {
				return err
			}
			version, err := db.CompareAndPut(cmd.Context(), args[0], expected, value, p.options()...)
			if err != nil {
				return fmt.Errorf("%s: %w", resp.OneLine(args[0]), err)
			}
			fields := keyFields(args[0])
			fields["version"] = version
			return a.printDone(fmt.Sprint("version ", version), fmt.Sprint(version), fields)
		},
	}
	p.bind(cmd)
	return cmd
}
