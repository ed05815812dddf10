package hash

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// hashExpiryCommands are the commands on hashes whose fields can expire.
func hashExpiryCommands() []*command.Spec {
	const perField = "O(N), N being the number of fields in the request"
	const fields = " FIELDS numfields:integer field..."
	expire := func(name, unit, when string, do func(*command.Call)) *command.Spec {
		return &command.Spec{
			Name: name, Arity: -6, Flags: command.FlagWrite | command.FlagFast, KeyFlags: "RW update",
			Since: "7.4.0", Complexity: perField, Syntax: "key " + unit + parse.ConditionSyntax + fields,
			Summary: "Sets the expiry of fields in a hash, " + when + ".",
			Do:      do,
		}
	}
	read := func(name, summary string, do func(*command.Call)) *command.Spec {
		return &command.Spec{
			Name: name, Arity: -5, Flags: command.FlagReadOnly | command.FlagFast, KeyFlags: "RO access",
			Since: "7.4.0", Complexity: perField, Syntax: "key" + fields,
			Summary: "Returns " + summary + "; -1: no expiry, -2: no such field.",
			Do:      do,
		}
	}
	changing := func(s *command.Spec) *command.Spec {
		s.Tips = []string{"nondeterministic_output"}
		return s
	}
	return []*command.Spec{
		expire("hexpire", "seconds", "in seconds from now", doHExpire(parse.InSeconds)),
		expire("hpexpire", "milliseconds", "in milliseconds from now", doHExpire(parse.InMillis)),
		expire("hexpireat", "unix-time-seconds", "as a time in unix seconds", doHExpire(parse.AtSeconds)),
		expire("hpexpireat", "unix-time-milliseconds", "as a time in unix milliseconds", doHExpire(parse.AtMillis)),
		changing(read("httl", "the remaining time to live of fields in a hash, in seconds", doHTTL(true, 1000))),
		changing(read("hpttl", "the remaining time to live of fields in a hash, in milliseconds", doHTTL(true, 1))),
		read("hexpiretime", "when fields of a hash expire, in unix seconds", doHTTL(false, 1000)),
		read("hpexpiretime", "when fields of a hash expire, in unix milliseconds", doHTTL(false, 1)),
		{
			Name: "hpersist", Arity: -5, Flags: command.FlagWrite | command.FlagFast, KeyFlags: "RW update",
			Since: "7.4.0", Complexity: perField, Syntax: "key" + fields,
			Summary: "Removes the expiry of fields in a hash.",
			Do:      doHPersist,
		},
		{
			Name: "hgetdel", Arity: -5, Flags: command.FlagWrite | command.FlagFast, KeyFlags: "RW access delete",
			Unbounded: command.AlwaysUnbounded,
			Since:     "8.0.0", Complexity: perField, Syntax: "key" + fields,
			Summary:     "Removes fields from a hash and returns their values.",
			Do:          doHGetDel,
			Events:      [2]string{"hdel"},
			ReturnsData: true,
		},
		{
			Name: "hgetex", Arity: -5, Flags: command.FlagWrite | command.FlagFast, KeyFlags: "RW access update",
			Unbounded: command.AlwaysUnbounded,
			Since:     "8.0.0", Complexity: perField,
			Syntax:      "key expiration:[" + parse.ExpirySyntax + " | PERSIST]" + fields,
			Summary:     "Returns the values of fields in a hash and sets or removes their expiry.",
			Do:          doHGetEX,
			ReturnsData: true,
		},
		{
			Name: "hsetex", Arity: -6,
			Flags: command.FlagWrite | command.FlagDenyOOM | command.FlagFast, KeyFlags: "RW update",
			Since: "8.0.0", Complexity: perField,
			Syntax: "key condition:[FNX | FXX] expiration:[" + parse.ExpirySyntax +
				" | KEEPTTL] FIELDS numfields:integer data:(field value)...",
			Summary: "Sets fields of a hash, optionally with a condition and an expiry.",
			Do:      doHSetEX,
			Events:  [2]string{"hset"},
		},
	}
}
