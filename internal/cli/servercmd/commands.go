package servercmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// newHashPassword returns the hash-password subcommand, which turns a password into an ACL rule.
func newHashPassword(env *Env) *cobra.Command {
	return &cobra.Command{
		Use:   "hash-password",
		Short: "create a password hash for the users file",
		Long: `Prompts for a password, or reads one line from standard input, and prints its salted hash with a
leading #. Use the output as a rule in the users file or in ACL SETUSER.
The password cannot be passed as an argument, because other users on the machine could see it.`,
		Example: "  vega-server hash-password\n  printf '%s' \"$PASSWORD\" | vega-server hash-password",
		Args:    commandline.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			password, err := readPassword(env)
			if err != nil {
				return err
			}
			text, err := auth.Hash(password)
			if err != nil {
				return err
			}
			// ReadPassword is set only on a terminal, where a person will read the instructions.
			if env.ReadPassword != nil {
				fmt.Fprint(env.Stderr,
					"\nPaste the last line, including the #, into the users file:\n"+
						"\n  user NAME on #… ~* &* +@all -@dangerous\n\n")
			}
			_, err = fmt.Fprintln(env.Stdout, "#"+text)
			return err
		},
	}
}

// readPassword reads a password from standard input. On a terminal, it prompts twice and checks
// that both entries match. Otherwise it reads the first line.
func readPassword(env *Env) (string, error) {
	if env.ReadPassword == nil {
		password, err := textfile.ReadPassword(env.Stdin)
		if err != nil {
			return "", fmt.Errorf("cannot read the password: %w", err)
		}
		// A stray character would otherwise go unnoticed until the user fails to log in.
		if name := textfile.Invisible(password); name != "" || password != strings.TrimSpace(password) {
			return "", fmt.Errorf("the password contains %s: remove it, or type the password at the prompt",
				cmp.Or(name, "a space at its beginning or end"))
		}
		return password, nil
	}
	ask := func(prompt string) (string, error) {
		fmt.Fprint(env.Stderr, prompt)
		defer fmt.Fprintln(env.Stderr)
		text, err := env.ReadPassword()
		if err != nil {
			return "", fmt.Errorf("cannot read the password: %w", err)
		}
		return text, nil
	}
	first, err := ask("Password: ")
	if err != nil {
		return "", err
	}
	second, err := ask("Again: ")
	if err != nil {
		return "", err
	}
	if first != second {
		return "", errors.New("the two passwords differ")
	}
	return first, nil
}
