package clientcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// PUT and DELETE use the native protocol, so the Go client sends them directly to the leader of the
// key's partition. In every other respect they behave like SET and DEL: flags come before the
// command, arguments are taken literally (PUT k -1 stores -1), and replies are printed in the same
// format.

// isNativeWrite reports whether word is "put" or "delete", ignoring case.
func isNativeWrite(word string) bool {
	return strings.EqualFold(word, "put") || strings.EqualFold(word, "delete")
}

// nativeWrites returns the put and delete commands.
func (a *app) nativeWrites() []*cobra.Command {
	return []*cobra.Command{{
		Use:   "put KEY VALUE",
		Short: "Store a value under a key",
		Long: `Store VALUE under KEY, replacing any existing value and its expiry. Read it back with get KEY.

The request uses the native protocol and goes directly to the leader of the key's partition.
Flags must come before the command. For expiry, conditions or transactions, use SET.`,
		Example: `  vega-client put city Lisbon
  vega-client get city
  vega-client -x put photo < photo.jpg`,
		DisableFlagsInUseLine: true,
		RunE:                  a.runPut,
	}, {
		Use:   "delete KEY",
		Short: "Delete a key",
		Long: `Delete KEY, and print 1 if it existed or 0 if it did not.

The request uses the native protocol and goes directly to the leader of the key's partition.
Flags must come before the command. For several keys or transactions, use DEL.`,
		Example:               "  vega-client delete city",
		DisableFlagsInUseLine: true,
		RunE:                  a.runDelete,
	}}
}

// sendNative executes a PUT or DELETE command line without interpreting any of its words as flags.
func (a *app) sendNative(ctx context.Context, words []string) error {
	commands := new(cobra.Command)
	commands.AddCommand(a.nativeWrites()...)
	cmd := subcommand(commands, words[0])
	if len(words) != len(strings.Fields(cmd.Use)) {
		return usagef("wrong number of arguments; usage: %s", cmd.Use)
	}
	cmd.SetContext(ctx)
	return cmd.RunE(cmd, words[1:])
}

func (a *app) runPut(cmd *cobra.Command, args []string) error {
	ctx := cmd.Context()
	db, err := a.selectedDB(ctx)
	if err != nil {
		return err
	}
	if _, err := db.Put(ctx, args[0], []byte(args[1])); err != nil {
		return fmt.Errorf("%s: %w", resp.OneLine(args[0]), err)
	}
	return a.printReply(ctx, nil, &resp.Value{Reply: resp.Reply{Kind: '+', Bulk: []byte("OK")}})
}

func (a *app) runDelete(cmd *cobra.Command, args []string) error {
	ctx := cmd.Context()
	db, err := a.selectedDB(ctx)
	if err != nil {
		return err
	}
	existed, err := db.Delete(ctx, args[0])
	if err != nil {
		return fmt.Errorf("%s: %w", resp.OneLine(args[0]), err)
	}
	// Build the RESP integer reply that DEL would have returned.
	count := resp.Value{Reply: resp.Reply{Kind: ':'}}
	if existed {
		count.N = 1
	}
	return a.printReply(ctx, nil, &count)
}
