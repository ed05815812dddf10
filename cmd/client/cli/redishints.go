package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Usage errors for people who know redis-cli.

// unknownFirstWord is the error for a command that vega-client does not have.
func unknownFirstWord(root *cobra.Command, word string) error {
	if ours, ok := map[string]string{"set": "put", "dbsize": "count", "auth": "--user"}[strings.ToLower(word)]; ok {
		return usagef("unknown command %q; did you mean %s?", word, ours)
	}
	return usagef("%v (send Redis commands with redis-cli, to the same host and port)", unknownCommand(root, word))
}

// flagError is the error for wrong flags.
func flagError(cmd *cobra.Command, err error) error {
	if words := cmd.Flags().Args(); !cmd.HasParent() && len(words) > 0 {
		// the -1 of "lrange list 0 -1" is not the mistake
		return unknownFirstWord(cmd, words[0])
	}
	// In the shell, the address is fixed. Commands such as follow have two servers.
	hasAddress := cmd.Flags().Lookup("addr") != nil && cmd.GroupID != groupBulk
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && hasAddress {
		switch unknown.GetSpecifiedName() {
		case "p", "port", "host":
			return usagef("%v; give the server's address with --addr HOST:PORT", err)
		case "a", "pass", "password":
			return usagef("%v; give the password in VEGA_PASSWORD or with --password-file", err)
		}
	}
	return &usageError{err: err}
}
