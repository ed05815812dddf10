package keys

import (
	"github.com/prakashpandey/vegadb/internal/command"
)

func objectCommand() *command.Spec {
	sub := func(name, summary string, do func(c *command.Call)) *command.Spec {
		return &command.Spec{
			Name: name, Arity: 3, Flags: command.FlagReadOnly, KeyFlags: "RO", FirstKey: 2, LastKey: 2, KeyStep: 1,
			Since: "2.2.3", Complexity: "O(1)", Syntax: "key", Summary: summary, Do: do,
			Tips: []string{"nondeterministic_output"},
		}
	}
	return &command.Spec{
		Name: "object", Arity: -2, Since: "2.2.3", Complexity: "Depends on the subcommand", Group: "generic",
		Summary: "Commands about how values are stored.",
		Subs: []*command.Spec{
			sub("encoding", "Returns how Redis would store the value, with its default limits.", doObjectEncoding),
			sub("freq", "Is refused, as in Redis without an LFU policy.", doObjectFreq),
			sub("idletime", "Returns 0: VegaDB does not record when a key was last used.", objectReply(0)),
			sub("refcount", "Returns 1.", objectReply(1)),
			command.HelpSubcommand("6.2.0"),
		},
	}
}

// objectReply returns a command that replies with v if the key exists.
func objectReply(v int64) func(c *command.Call) {
	return func(c *command.Call) {
		if c.Entry(c.Args[2]) == nil {
			c.W.Null()
			return
		}
		c.W.Int(v)
	}
}

func doObjectFreq(c *command.Call) {
	if c.Entry(c.Args[2]) == nil {
		c.W.Null()
		return
	}
	c.W.Errorf("ERR", "An LFU maxmemory policy is not selected, access frequency not tracked. "+
		"Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.")
}

func doObjectEncoding(c *command.Call) {
	e := c.Entry(c.Args[2])
	if e == nil {
		c.W.Null()
		return
	}
	c.W.BulkString(c.Table().TypeOf(e.Kind).Encoding(e))
}
