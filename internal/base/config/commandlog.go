package config

// This file defines the settings for SLOWLOG and for COMMANDLOG, its extension to large requests
// and replies. Measuring every command has a cost, so by default the server measures a whole
// pipeline of commands at once. That is precise enough for high thresholds. If a threshold is
// lowered below the cutoffs defined here, the server measures each command instead.

// DefaultSlowAfter is the default value of slowlog-log-slower-than, in microseconds. At or above
// this threshold, the commands in a pipeline are timed as a group rather than individually.
const DefaultSlowAfter = 100_000

// LargeBytes is the lowest COMMANDLOG size threshold that does not require measuring each command
// individually.
const LargeBytes = 64 << 10

// MeasuresEach reports whether any SLOWLOG or COMMANDLOG threshold is low enough that each command
// must be measured individually.
func (c *Server) MeasuresEach() bool {
	// A negative threshold disables that log.
	isLow := func(threshold, cutoff int) bool { return threshold >= 0 && threshold < cutoff }
	return isLow(c.SlowAfter, DefaultSlowAfter) ||
		isLow(c.LargeRequestBytes, LargeBytes) || isLow(c.LargeReplyBytes, LargeBytes)
}

// commandLogSettings returns the settings for SLOWLOG and COMMANDLOG, which record slow commands,
// large requests and large replies. The returned rows store their values in c.
func commandLogSettings(c *Server) []*Setting {
	const costDetail = "With a value below 64 KiB, each command is measured individually, as with a low " +
		"`slowlog-log-slower-than`."
	return []*Setting{
		{
			Name: "slowlog-log-slower-than", Redis: "commandlog-execution-slower-than",
			Example: "10000", Runtime: true,
			Help: "Record commands that take at least this many microseconds in SLOWLOG. Use -1 to disable",
			Detail: "At or above the default, the commands in a pipeline are timed as a group and their " +
				"values are not recorded. With a lower threshold, each command is timed individually, " +
				"which adds about 0.1 µs per command.",
			value: intValue(&c.SlowAfter, -1, 1<<40),
		},
		{
			Name: "slowlog-max-len", Redis: "commandlog-slow-execution-max-len",
			Example: "1000", Runtime: true,
			Help:  "Maximum number of entries in SLOWLOG",
			value: intValue(&c.SlowKept, 0, 100_000),
		},
		{
			Name: "commandlog-request-larger-than", Example: "100000", Runtime: true,
			Help: "Record requests of at least this many bytes in COMMANDLOG. Use -1 to disable", Detail: costDetail,
			value: intValue(&c.LargeRequestBytes, -1, 1<<40),
		},
		{
			Name: "commandlog-large-request-max-len", Example: "1000", Runtime: true,
			Help:  "Maximum number of large-request entries in COMMANDLOG",
			value: intValue(&c.LargeRequestsKept, 0, 100_000),
		},
		{
			Name: "commandlog-reply-larger-than", Example: "100000", Runtime: true,
			Help:   "Record commands with replies of at least this many bytes in COMMANDLOG. Use -1 to disable",
			Detail: costDetail,
			value:  intValue(&c.LargeReplyBytes, -1, 1<<40),
		},
		{
			Name: "commandlog-large-reply-max-len", Example: "1000", Runtime: true,
			Help:  "Maximum number of large-reply entries in COMMANDLOG",
			value: intValue(&c.LargeRepliesKept, 0, 100_000),
		},
	}
}
