package servercmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/cli/redisconf"
)

// newConfig returns the config subcommand. It extends the common subcommand, which prints the
// effective settings, with a --from flag that converts a Redis configuration file.
func newConfig(env *Env, p *commandline.Program[config.Server], redis *redisconf.CommandLine) *cobra.Command {
	cmd := p.Config(
		`Prints the settings that a server would use with the same flags, environment and configuration
file. The output is a configuration file that shows where each setting came from. The value of
requirepass is hidden, so fill it in before you use the file. No server is started.

With --from, it converts a Redis or Valkey configuration file instead. Each line is reported on
standard error as "taken", "not needed" or "not possible", and the exit code is 1 if any line cannot
be converted. Users are written to a new file, named by --users-file (default: users.acl).`,
		"  vega-server config --memory-limit 2GiB > vega-server.toml\n"+
			"  vega-server config --config vega-server.toml\n"+
			"  vega-server config --from /etc/redis/redis.conf > vega-server.toml")
	from := cmd.Flags().String("from", "", "Redis or Valkey configuration file to convert")
	printSettings := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if !cmd.Flags().Changed("from") {
			return printSettings(cmd, args)
		}
		if redis.Given() {
			return errors.New("--from converts only the file; pass the other arguments to the server")
		}
		usersFile := "users.acl"
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if f.Name == "users-file" {
				usersFile = f.Value.String()
			} else if f.Name != "from" {
				err = fmt.Errorf("--from cannot be combined with --%s; convert the file first, then pass "+
					"this flag to the server", f.Name)
			}
		})
		if err != nil {
			return err
		}
		return convertConfig(env, *from, usersFile)
	}
	return cmd
}

// convertConfig implements config --from. It converts the Redis configuration file from, prints the
// result to standard output and a line-by-line report to standard error, and writes any users to
// usersFile.
func convertConfig(env *Env, from, usersFile string) error {
	usersFile, err := filepath.Abs(usersFile)
	if err != nil {
		return err
	}
	r, err := redisconf.Convert(from, redisconf.Options{ReadFile: env.ReadFile, Glob: filepath.Glob, UsersFile: usersFile})
	if err != nil {
		return err
	}
	if r.Users != "" {
		if err := createUsersFile(usersFile, r.Users); err != nil {
			return err
		}
	}
	var header strings.Builder
	fmt.Fprintf(&header, "# Converted from %q\n", from)
	unconverted := 0
	for _, line := range r.Lines {
		fmt.Fprintln(env.Stderr, line)
		if line.Verdict == redisconf.NotPossible {
			unconverted++
		}
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(env.Stderr, "warning:", warning)
		fmt.Fprintln(&header, "# Warning:", warning)
	}
	if _, err := io.WriteString(env.Stdout, header.String()+config.ServerTable().ChangedText(&r.Settings)); err != nil {
		return err
	}
	if unconverted > 0 {
		return fmt.Errorf("the configuration was written, but %d of %d lines could not be converted",
			unconverted, len(r.Lines))
	}
	return nil
}

// createUsersFile creates a users file that only its owner can read. It fails if the file already
// exists.
func createUsersFile(path, text string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		// The existing file could be the aclfile of a running Redis server.
		return fmt.Errorf("%s already exists and was not changed; choose a new file for the users "+
			"with --users-file", path)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
