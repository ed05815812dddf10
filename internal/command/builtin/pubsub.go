package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// pubsubCommands returns the publish/subscribe commands. The definitions are only metadata; the
// commands are implemented elsewhere. Besides the documentation that COMMAND DOCS reports, they use
// these fields:
//   - FindChannels selects the arguments that are channels, since channels are not keys.
//     ArgsFrom(n) selects all arguments from index n onward.
//   - Scope is what the command applies to: the connection or the whole cluster.
//   - Role is how it is handled after MULTI. RoleOnData runs it in transaction order, and
//     RoleFrontEnd after the rest of the transaction.
//   - Access classifies it for the audit log and read-only consoles.
//   - Like names an earlier command from which unset fields, except Access and Tag, are copied.
func pubsubCommands() []*command.Spec {
	const flags = command.FlagPubSub | notInScripts
	const publishFlags = command.FlagPubSub | immediate
	help := command.HelpSubcommand("6.2.0")
	// The leading "-" removes PUBSUB HELP from the ACL category of its group.
	help.Categories = "-pubsub"
	specs := []*command.Spec{
		{
			Name: "subscribe", Flags: flags, Since: "2.0.0", Syntax: "channel...",
			Complexity: "O(N), where N is the number of channels",
			Summary:    "Subscribes to the given channels.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleFrontEnd,
				Access: command.AccessRead, Traits: command.Subscribes | command.WhileSubscribed,
			},
			Targets: command.Targets{FindChannels: command.ArgsFrom(1)},
		},
		{
			Name: "unsubscribe", Flags: flags, Since: "2.0.0", Syntax: "[channel...]",
			Complexity: "O(N), where N is the number of channels",
			Summary:    "Unsubscribes from the given channels, or from all channels if none are given.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleFrontEnd,
				Access: command.AccessRead, Traits: command.Subscribes | command.WhileSubscribed,
			},
		},
		{
			Name: "psubscribe", Like: "subscribe", Syntax: "pattern:pattern...",
			Complexity: "O(N), where N is the number of patterns",
			Summary:    "Subscribes to all channels whose names match the given patterns.",
			Handling:   command.Handling{Access: command.AccessRead, Tag: command.TagPSubscribe},
		},
		{
			Name: "punsubscribe", Like: "unsubscribe", Syntax: "[pattern:pattern...]",
			Complexity: "O(N), where N is the number of patterns",
			Summary:    "Unsubscribes from the given patterns, or from all patterns if none are given.",
			Handling:   command.Handling{Access: command.AccessRead},
		},
		{
			Name: "ssubscribe", Like: "subscribe", Since: "7.0.0", Syntax: "shardchannel...",
			Summary:  "Subscribes to the given sharded channels.",
			Handling: command.Handling{Access: command.AccessRead},
			// The channels are declared like keys so that cluster clients route the command by
			// channel.
			Targets: command.Targets{KeySpecs: []command.KeySpec{command.KeysFrom(1, "not_key")}},
		},
		{
			Name: "sunsubscribe", Like: "unsubscribe", Since: "7.0.0", Syntax: "[shardchannel...]",
			Summary:  "Unsubscribes from the given sharded channels, or from all of them if none are given.",
			Handling: command.Handling{Access: command.AccessRead},
			Targets:  command.Targets{KeySpecs: []command.KeySpec{command.KeysFrom(1, "not_key")}},
		},
		{
			Name: "publish", Flags: publishFlags, Since: "2.0.0", Syntax: "channel message",
			Complexity: "O(N+M), where N is the number of subscribers to the channel and M is the number " +
				"of subscribed patterns",
			Summary: "Sends a message to a channel's subscribers on all nodes.",
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleOnData, Access: command.AccessWrite,
				Traits: command.Publishes,
			},
			Targets: command.Targets{FindChannels: firstArgument},
		},
		{
			Name: "spublish", Flags: publishFlags, Since: "7.0.0", Syntax: "shardchannel message",
			Complexity: "O(N), where N is the number of subscribers to the channel",
			Summary:    "Sends a message to a sharded channel's subscribers on all nodes.",
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleOnData,
				Access: command.AccessWrite, Traits: command.Publishes, Tag: command.TagSPublish,
			},
			Targets: command.Targets{
				KeySpecs:     []command.KeySpec{command.KeyAt(1, "not_key")},
				FindChannels: firstArgument,
			},
		},
		{
			Name: "pubsub", Since: "2.8.0", SubFlags: command.FlagPubSub | command.AlwaysServed,
			Summary:  "Commands for inspecting the subscriptions of this node's clients.",
			Handling: command.Handling{Scope: command.ScopeCluster, Role: command.RoleOnData},
			Subs: []*command.Spec{
				{
					Name:       "channels",
					Complexity: "O(N), where N is the number of channels",
					Syntax:     "[pattern:pattern]",
					Summary:    "Lists the channels that have subscribers.",
					Handling:   command.Handling{Access: command.AccessRead},
				},
				{
					Name:       "numsub",
					Complexity: "O(N), where N is the number of channels", Syntax: "[channel...]",
					Summary:  "Returns the number of subscribers to each given channel.",
					Handling: command.Handling{Access: command.AccessRead},
					Targets:  command.Targets{FindChannels: command.ArgsFrom(2)},
				},
				{
					Name: "numpat", Complexity: "O(1)",
					Summary:  "Returns the number of patterns that clients have subscribed to.",
					Handling: command.Handling{Access: command.AccessRead},
				},
				{
					Name: "shardchannels", Like: "channels", Since: "7.0.0",
					Summary:  "Lists the sharded channels that have subscribers.",
					Handling: command.Handling{Access: command.AccessRead},
				},
				{
					Name: "shardnumsub", Like: "numsub", Since: "7.0.0",
					Syntax:   "[shardchannel...]",
					Summary:  "Returns the number of subscribers to each given sharded channel.",
					Handling: command.Handling{Access: command.AccessRead},
				},
				help,
			},
		},
	}
	return command.InGroup("pubsub", specs)
}

// firstArgument is the Spec.FindChannels function of the commands that publish to a single channel.
func firstArgument(args [][]byte) [][]byte { return args[1:2] }
