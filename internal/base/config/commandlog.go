package config

// DefaultSlowAfter is the default value of slowlog-log-slower-than, in microseconds. At or above
// this threshold, the commands in a pipeline are timed as a group rather than individually.
const DefaultSlowAfter = 100_000

// LargeBytes is the lowest COMMANDLOG size threshold that does not require measuring each command
// individually.
const LargeBytes = 64 << 10

// MeasuresEach reports whether any SLOWLOG or COMMANDLOG threshold is low enough that each command
// must be measured individually.
func (c *Server) MeasuresEach() bool {
	low := func(limit, usual int) bool { return limit >= 0 && limit < usual }
	return low(c.SlowAfter, DefaultSlowAfter) ||
		low(c.LargeRequestBytes, LargeBytes) || low(c.LargeReplyBytes, LargeBytes)
}

func commandLogSettings(c *Server) []*Setting {
	const cost = "Below 64 KiB, each command is measured, as with a low `slowlog-log-slower-than`."
	return []*Setting{
		{
			Name: "slowlog-log-slower-than", Redis: "commandlog-execution-slower-than",
			Example: "10000", Runtime: true,
			Help: "microseconds from which on a command is in SLOWLOG; -1 for never",
			Detail: "From the default on, the commands of a pipeline are timed together, and their " +
				"values are not remembered. With less, each command is timed, which costs about 0.1 µs.",
			value: intValue(&c.SlowAfter, -1, 1<<40),
		},
		{
			Name: "slowlog-max-len", Redis: "commandlog-slow-execution-max-len",
			Example: "1000", Runtime: true,
			Help:  "slow commands that SLOWLOG remembers",
			value: intValue(&c.SlowKept, 0, 100_000),
		},
		{
			Name: "commandlog-request-larger-than", Example: "100000", Runtime: true,
			Help: "bytes from which on a request is in COMMANDLOG; -1 for never", Detail: cost,
			value: intValue(&c.LargeRequestBytes, -1, 1<<40),
		},
		{
			Name: "commandlog-large-request-max-len", Example: "1000", Runtime: true,
			Help:  "large requests that COMMANDLOG remembers",
			value: intValue(&c.LargeRequestsKept, 0, 100_000),
		},
		{
			Name: "commandlog-reply-larger-than", Example: "100000", Runtime: true,
			Help: "bytes of its reply from which on a command is in COMMANDLOG; -1 for never", Detail: cost,
			value: intValue(&c.LargeReplyBytes, -1, 1<<40),
		},
		{
			Name: "commandlog-large-reply-max-len", Example: "1000", Runtime: true,
			Help:  "commands with large replies that COMMANDLOG remembers",
			value: intValue(&c.LargeRepliesKept, 0, 100_000),
		},
	}
}
