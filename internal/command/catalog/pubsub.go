package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// pubsubCommands are the commands of publish and subscribe. Channels are no keys: see
// Spec.ChannelsOf.
func pubsubCommands() []*command.Spec {
	const flags = command.FlagPubSub | notInScripts
	const publishes = command.FlagPubSub | immediate
	help := command.HelpSubcommand("6.2.0")
	help.Categories = "-pubsub"
	specs := []*command.Spec{
		{
			Name: "subscribe", Flags: flags, Since: "2.0.0", Syntax: "channel...",
			Complexity: "O(N), N being the number of channels",
			Summary:    "Listens for messages in channels.",
		},
		{
			Name: "unsubscribe", Like: "subscribe", Syntax: "[channel...]",
			Summary: "Stops listening in channels, or in all.",
		},
		{
			Name: "psubscribe", Like: "subscribe", Syntax: "pattern:pattern...",
			Complexity: "O(N), N being the number of patterns",
			Summary:    "Listens for messages in all channels whose names match a pattern.",
		},
		{
			Name: "punsubscribe", Like: "psubscribe", Syntax: "[pattern:pattern...]",
			Summary: "Stops listening for patterns, or for all.",
		},
		{
			Name: "ssubscribe", Like: "subscribe", Since: "7.0.0", Syntax: "shardchannel...",
			KeySpecs: []command.KeySpec{command.KeysFrom(1, "not_key")}, // cluster clients route by the channel
			Summary:  "Listens for messages in sharded channels.",
		},
		{
			Name: "sunsubscribe", Like: "ssubscribe", Syntax: "[shardchannel...]",
			Summary: "Stops listening in sharded channels, or in all.",
		},
		{
			Name: "publish", Flags: publishes, Since: "2.0.0", Syntax: "channel message",
			Complexity: "O(N+M), N being the number of subscribers of the channel, M that of all patterns",
			Summary:    "Sends a message to the subscribers of a channel, on all nodes.",
		},
		{
			Name: "spublish", Flags: publishes, Since: "7.0.0", Syntax: "shardchannel message",
			KeySpecs:   []command.KeySpec{command.KeyAt(1, "not_key")},
			Complexity: "O(N), N being the number of subscribers of the channel",
			Summary:    "Sends a message to the subscribers of a sharded channel, on all nodes.",
		},
		{
			Name: "pubsub", Since: "2.8.0", SubFlags: flags,
			Summary: "Commands about the subscriptions of this node's clients.",
			Subs: []*command.Spec{
				{Name: "channels",
					Complexity: "O(N), N being the number of channels",
					Syntax:     "[pattern:pattern]", Summary: "Lists channels with subscribers."},
				{Name: "numsub",
					Complexity: "O(N), N being the number of channels", Syntax: "[channel...]",
					Summary: "Returns how many subscribers channels have."},
				{Name: "numpat", Complexity: "O(1)",
					Summary: "Returns the number of patterns that clients have subscribed to."},
				{Name: "shardchannels", Like: "channels", Since: "7.0.0",
					Summary: "Lists sharded channels with subscribers."},
				{Name: "shardnumsub", Like: "numsub", Since: "7.0.0",
					Syntax:  "[shardchannel...]",
					Summary: "Returns how many subscribers sharded channels have."},
				help,
			},
		},
	}
	return command.InGroup("pubsub", specs)
}
