package catalog

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
)

// pubsubCommands are the commands of publish and subscribe. Channels are no keys: see
// Spec.ChannelsOf.
func pubsubCommands() []*command.Spec {
	const flags = command.FlagPubSub | notInScripts
	const publishes = command.FlagPubSub | immediate
	help := command.HelpSubcommand("6.2.0")
	help.Categories = "-pubsub"
	subscribe := func(name, since, syntax, complexity, summary string) *command.Spec {
		s := &command.Spec{
			Name:       name,
			Flags:      flags,
			Since:      since,
			Complexity: complexity,
			Syntax:     syntax,
			Summary:    summary,
		}
		if strings.Contains(syntax, "shardchannel") { // cluster clients route by it
			s.KeySpecs = []command.KeySpec{command.KeysFrom(1, "not_key")}
		}
		return s
	}
	specs := []*command.Spec{
		subscribe("subscribe", "2.0.0", "channel...",
			"O(N), N being the number of channels", "Listens for messages in channels."),
		subscribe("unsubscribe", "2.0.0", "[channel...]", "O(N), N being the number of channels",
			"Stops listening in channels, or in all."),
		subscribe("psubscribe", "2.0.0", "pattern:pattern...", "O(N), N being the number of patterns",
			"Listens for messages in all channels whose names match a pattern."),
		subscribe("punsubscribe", "2.0.0", "[pattern:pattern...]",
			"O(N), N being the number of patterns", "Stops listening for patterns, or for all."),
		subscribe("ssubscribe", "7.0.0", "shardchannel...", "O(N), N being the number of channels",
			"Listens for messages in sharded channels."),
		subscribe("sunsubscribe", "7.0.0", "[shardchannel...]", "O(N), N being the number of channels",
			"Stops listening in sharded channels, or in all."),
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
