package redisconf

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// This file drives the conversion of a Redis configuration to VegaDB settings. All directives are
// first read into Lines. Several passes then each convert a group of related directives, and give
// every line that they handle a Verdict and a reason to show to the user. Any remaining line gets
// its verdict from the tables in reasons.go.

// Options provides Convert and CommandLine.Apply with access to files.
type Options struct {
	ReadFile func(path string) ([]byte, error)
	Glob     func(pattern string) ([]string, error)
	// UsersFile is the path to which the caller will write Result.Users. It is used only by
	// Convert.
	UsersFile string
}

// Result is a converted configuration.
type Result struct {
	Settings config.Server
	Users    string // contents of the ACL file, or empty if none is needed
	Lines    []*Line
	Warnings []string // warnings about durability and access

	// These fields locate Redis's data files. Dir is empty unless a directive sets it, and the
	// other names are relative to Dir.
	Dir, SnapshotFile, AppendFile, AppendDir string
	// AppendOnly reports whether Redis would load the append-only files instead of the snapshot.
	AppendOnly bool

	// OnInterrupt and OnTerminate hold the lowercase options of SHUTDOWN, such as "nosave", that
	// apply when the server receives SIGINT or SIGTERM.
	OnInterrupt, OnTerminate []string
}

const (
	// DefaultPort is Redis's default port.
	DefaultPort = "6379"
	// Subdirectory is the name of VegaDB's data directory when it is placed inside Redis's
	// directory.
	Subdirectory = "vega-data"
)

// Verdict describes what the conversion did with a directive.
type Verdict string

// These are the possible verdicts. Taken means that the directive was converted, NotNeeded that it
// serves no purpose in VegaDB, and NotPossible that VegaDB cannot do what it asks.
const (
	Taken       Verdict = "taken"
	Lowered     Verdict = "lowered" // converted, but capped at VegaDB's maximum
	NotNeeded   Verdict = "not needed"
	NotPossible Verdict = "not possible"
)

// Line is one directive of the Redis configuration, together with its verdict.
type Line struct {
	File          string // empty for a command-line flag
	Number        int
	Name          string // lowercase
	Verdict       Verdict
	Reason        string
	args          []string // may contain secrets
	unclosedQuote bool     // the flag's values could not be parsed
}

// location identifies the line in messages, as in "redis.conf:7: maxmemory", or "--maxmemory" for a
// flag.
func (l *Line) location() string {
	if l.File == "" {
		return "--" + printable(l.Name)
	}
	return fmt.Sprintf("%s:%d: %s", l.File, l.Number, printable(l.Name))
}

// printable returns the name of a directive or user for a message. Misplaced quotes or line breaks
// can make a password a part of the name, so it omits everything from the first space or the first
// character that begins a password rule. It also stops after an invisible character, which it shows.
func printable(name string) string {
	if i := strings.IndexAny(name, " \t\r\n><#!"); i >= 0 {
		name = name[:i] + "..."
	}
	for i, r := range name {
		if !unicode.IsPrint(r) {
			return fmt.Sprintf("%s<%U>...", name[:i], r)
		}
	}
	return name
}

func (l *Line) String() string {
	return fmt.Sprintf("%s: %s: %s", l.location(), l.Verdict, l.Reason)
}

// joined returns all values of the line, separated by spaces.
func (l *Line) joined() string { return strings.Join(l.args, " ") }

// setVerdict sets the line's verdict and reason. It does nothing if l is nil, so callers need not
// check whether the directive was present.
func (l *Line) setVerdict(v Verdict, format string, args ...any) {
	if l != nil {
		l.Verdict = v
		l.Reason = fmt.Sprintf(format, args...)
	}
}

// converter holds the state of one call to Convert or CommandLine.Apply.
type converter struct {
	Result
	opts Options
	// serving is true if the settings are for a server that is starting up, rather than for a
	// generated file. In that case, anything that the directives do not specify keeps the server's
	// own setting instead of taking Redis's default.
	serving   bool
	host      string // used if there is no bind directive
	bytesRead int
	err       error // first error encountered
}

// Convert converts the Redis or Valkey configuration file at path. It returns an error if a file
// cannot be read, or if a directive that affects durability or access is invalid.
func Convert(path string, o Options) (*Result, error) {
	c := &converter{opts: o, host: "0.0.0.0"}
	c.Settings = config.Default()
	c.Settings.Addr = "127.0.0.1:" + DefaultPort
	// A firewall that was set up for Redis's port would not cover a second one.
	c.Settings.RedisClusterAddr = config.RedisClusterNone
	if err := c.read(path, 0); err != nil {
		return nil, err
	}
	c.convert()
	return &c.Result, cmp.Or(c.err, c.Settings.Validate())
}

// convert processes all lines and assigns a verdict to each.
func (c *converter) convert() {
	c.convertPlainLines()
	c.convertDurability()
	passwordless := c.convertUsers()
	c.convertNetwork(passwordless)
	for _, line := range c.Lines {
		if line.Verdict != "" && isDirective(line.Name) {
			continue
		}
		line.Verdict, line.Reason = explain(line.Name)
		if line.Verdict == NotNeeded && !listed(severalValues, line.Name) {
			c.value(line) // an extra word may be a misplaced file name or flag
		}
	}
}

// fail makes the whole conversion fail because of line. Only the first error is retained.
func (c *converter) fail(line *Line, reason string) {
	if c.err == nil {
		c.err = fmt.Errorf("%s %s", line.location(), reason)
	}
}

func (c *converter) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// applySetting sets a parameter on behalf of line, and records the verdict. If the resulting
// settings would be invalid, it leaves them unchanged and the verdict is NotPossible. Otherwise the
// line's reason lists every setting that changed.
func (c *converter) applySetting(line *Line, name, value string) {
	updated := c.Settings
	err := config.SetParameter(&updated, name, value)
	if name == "proto-max-bulk-len" || name == "client-output-buffer-limit" {
		updated.RaiseLimits()
	}
	if err == nil && !c.serving { // a server validates once all settings are known
		err = updated.Validate()
	}
	if err != nil {
		line.setVerdict(NotPossible, "%v", err)
		return
	}
	var changes []string
	for _, s := range config.Settings() {
		if s.Get(&updated) != s.Get(&c.Settings) || s.Name == name || s.Redis == name {
			changes = append(changes, s.Name+" = "+cmp.Or(s.Get(&updated), `""`))
		}
	}
	c.Settings = updated
	line.setVerdict(Taken, "%s", strings.Join(changes, ", "))
}

// sameMeaning lists the directives that VegaDB accepts under the same name and with the same
// meaning.
const sameMeaning = `
	maxmemory maxmemory-policy maxclients timeout tcp-keepalive notify-keyspace-events
	proto-max-bulk-len client-query-buffer-limit unixsocketperm acl-pubsub-default acllog-max-len
	slowlog-log-slower-than slowlog-max-len commandlog-execution-slower-than commandlog-slow-execution-max-len
	commandlog-request-larger-than commandlog-large-request-max-len
	commandlog-reply-larger-than commandlog-large-reply-max-len log-format`

// logLevels maps Redis's log levels to VegaDB's. It must not be modified.
var logLevels = map[string]string{
	"debug": "debug", "verbose": "debug", "notice": "info", "warning": "warn", "nothing": "error",
}

// bytewiseLocales lists the values of locale-collate that order strings as VegaDB does. The empty
// value, Redis's default, selects the locale of the environment. The slice must not be modified.
var bytewiseLocales = []string{"", "c", "posix", "c.utf-8", "c.utf8"}

// convertPlainLines converts the directives that do not depend on any other directive.
func (c *converter) convertPlainLines() {
	for _, line := range c.Lines {
		value := line.joined()
		isBloomDefault, _ := rdb.IsBloomDefault(line.Name, value)
		size, _ := config.ParseSize(value) // 0 if the value is not a size
		switch name := line.Name; {
		case name == "proto-max-bulk-len" && size > command.MaxValueBytes:
			c.applySetting(line, name, config.FormatSize(command.MaxValueBytes))
			line.setVerdict(Lowered, "%s", line.Reason)
		case name == "unixsocketperm" && value == "0":
			line.setVerdict(NotNeeded, "0 sets no permissions; unix-socket-mode allows only the owner by default")
		// Both stream-idmp-duration and stream-idmp-maxsize default to 100.
		case strings.HasPrefix(name, "stream-idmp-") && value == "100", isBloomDefault:
			line.setVerdict(NotNeeded, "it is the default")
		case searchDefaults[name] != "" && strings.EqualFold(value, searchDefaults[name]):
			line.setVerdict(NotNeeded, "it is the default")
		case strings.HasPrefix(name, "stream-idmp-"):
			line.setVerdict(NotPossible, "use XCFGSET to set it for each stream")
		case strings.HasPrefix(name, "bf-"):
			line.setVerdict(NotPossible, fixedBloomDefaults)
		case strings.HasPrefix(name, "stream-node-"):
			line.setVerdict(NotNeeded, "it is the default")
			if err := config.SetParameter(new(config.Server), name, value); err != nil {
				line.setVerdict(NotPossible, "%v", cmp.Or(errors.Unwrap(err), err))
			}
		case name == "locale-collate" && slices.Contains(bytewiseLocales, strings.ToLower(value)):
			line.setVerdict(NotNeeded, "SORT and scripts compare bytes")
		case name == "locale-collate":
			line.setVerdict(NotPossible, "SORT and scripts always compare bytes: remove the setting")
		case listed(sameMeaning, name):
			c.applySetting(line, name, value)
		case name == "loglevel":
			c.applySetting(line, "log-level", cmp.Or(logLevels[strings.ToLower(value)], value))
		case name == "availability-zone":
			c.applySetting(line, "zone", value)
		case name == "client-output-buffer-limit":
			c.convertOutputLimit(line, value)
		case name == "databases":
			if n, err := strconv.Atoi(value); err == nil && n <= database.Low {
				line.setVerdict(NotNeeded, "VegaDB always has at least %d databases", database.Low)
			} else {
				c.applySetting(line, name, value)
			}
		case name == "loadmodule":
			convertModule(line)
		case name == "sentinel": // has no value when given as a flag
		case unsupported[name] != "" && slices.Contains([]string{"", "0", "no", "no one"}, strings.ToLower(value)):
			line.setVerdict(NotNeeded, "it is off")
		}
	}
	// If a directive is repeated, c.last marks all but its last line as replaced.
	const others = " loglevel availability-zone databases locale-collate stream-node-max-bytes " +
		"stream-node-max-entries"
	for name := range strings.FieldsSeq(sameMeaning + others) {
		c.last(name)
	}
	for name := range unsupported {
		c.last(name)
	}
	for name := range searchDefaults {
		c.last(name)
	}
}

func (c *converter) convertOutputLimit(line *Line, value string) {
	c.applySetting(line, line.Name, value)
	// An empty reason means that the directive changed no setting.
	if line.Verdict == Taken && line.Reason == "" {
		line.setVerdict(NotNeeded, "all clients share output-limit = %s", config.FormatSize(c.Settings.OutputLimit))
	}
}

// convertModule sets the verdict of a loadmodule directive, guessing the module from its file name.
func convertModule(line *Line) {
	file := ""
	if len(line.args) > 0 {
		file = strings.ToLower(filepath.Base(line.args[0]))
	}
	switch {
	case strings.Contains(file, "search") && len(line.args) == 1:
		line.setVerdict(NotNeeded, "search is built in, but indexes are not copied: recreate them in "+
			"VegaDB with FT.CREATE")
	case !strings.Contains(file, "json") && !strings.Contains(file, "bloom"):
		line.setVerdict(NotPossible, "VegaDB does not load modules; JSON and Bloom filters are built in")
	case len(line.args) > 1:
		line.setVerdict(NotPossible, "JSON and Bloom filters are built in, but take no arguments; "+fixedBloomDefaults)
	default:
		line.setVerdict(NotNeeded, "JSON and Bloom filters (BF.*) are built in, but not the other probabilistic types")
	}
}

// convertDurability converts the persistence directives. The resulting settings are never less
// durable than Redis's.
func (c *converter) convertDurability() {
	c.SnapshotFile = c.fileName("dbfilename", "dump.rdb")
	c.AppendFile = c.fileName("appendfilename", "appendonly.aof")
	c.AppendDir = c.fileName("appenddirname", "appendonlydir")
	aofLine, hasLog := c.boolValue("appendonly", "no")
	c.AppendOnly = hasLog
	saves := c.all("save")
	schedule := c.schedule(saves)
	c.OnInterrupt = c.shutdownOptions("shutdown-on-sigint")
	c.OnTerminate = c.shutdownOptions("shutdown-on-sigterm")
	savesOnSignal := slices.Contains(c.OnInterrupt, "save") || slices.Contains(c.OnTerminate, "save")
	hasSnapshots := len(saves) == 0 || schedule != "" || savesOnSignal
	if wantsDisk := hasLog || (hasSnapshots && len(saves) > 0); wantsDisk && c.Settings.InMemory {
		// Blame the first save line, or the appendonly line if there is none.
		c.fail(cmp.Or(append(saves, aofLine)...), "requires data on disk, but in-memory is set: remove one of them")
	}
	fsyncLine, policy := c.stringValue("appendfsync", c.Settings.Fsync)
	if fsyncLine != nil && !hasLog && strings.EqualFold(policy, "no") {
		policy = config.FsyncEverySec // Redis syncs snapshots regardless of appendfsync
	}
	dirLine := c.last("dir")
	if !hasLog && !hasSnapshots {
		c.Settings.InMemory = true
		c.Settings.Save = ""
		for _, line := range append(saves, aofLine) {
			line.setVerdict(Taken, "in-memory = true")
		}
		fsyncLine.setVerdict(NotNeeded, "nothing is written to disk")
		dirLine.setVerdict(Taken, "nothing is written to it")
		c.warn(`durability is off (in-memory), as with save "" and appendonly no: all data is lost when the server stops`)
		return
	}
	aofLine.setVerdict(NotNeeded, "every write goes to the log")
	for _, line := range saves {
		c.applySetting(line, "save", schedule)
	}
	c.applySetting(fsyncLine, "fsync", policy)
	switch c.Settings.Fsync {
	case config.FsyncEverySec:
		c.warn("fsync = everysec, converted from appendfsync: a power failure can lose the last second of " +
			"acknowledged writes")
	case config.FsyncNever:
		c.warn("fsync = never, converted from appendfsync: a power failure can lose any number of " +
			"acknowledged writes")
	}
	if dirLine != nil {
		c.applySetting(dirLine, "data-dir", filepath.Join(c.Dir, Subdirectory))
		dirLine.Reason += "; use --import on first startup to load Redis's snapshot"
	}
}

// schedule returns the value of the save setting. As in Redis, each line adds to the schedule, and
// an empty line clears it.
func (c *converter) schedule(saves []*Line) (schedule string) {
	for _, line := range saves {
		pairs := strings.Trim(line.joined(), `"' `)
		if err := config.SetParameter(new(config.Server), "save", pairs); err != nil {
			c.fail(line, "needs pairs of seconds and changes")
		}
		if pairs == "" {
			schedule = ""
		}
		schedule = strings.TrimSpace(schedule + " " + pairs)
	}
	return schedule
}

// shutdownOptions returns the options of a shutdown-on-sigint or shutdown-on-sigterm directive.
func (c *converter) shutdownOptions(directive string) []string {
	line := c.last(directive)
	if line == nil {
		return nil
	}
	options := strings.Fields(strings.ToLower(line.joined()))
	isUnknown := func(option string) bool { return !listed("default save nosave now force safe failover", option) }
	conflicts := slices.Contains(options, "save") && slices.Contains(options, "nosave")
	if conflicts || slices.ContainsFunc(options, isUnknown) {
		c.fail(line, "needs default, or options of SHUTDOWN such as save, nosave and force")
	}
	line.setVerdict(NotNeeded, "the log has every write, and the save setting decides about dump.rdb")
	if c.serving {
		line.setVerdict(Taken, "it decides whether the signal writes the snapshot file")
	}
	return options
}

// fileName returns the value of a directive that names one of Redis's files, or fallback if the
// directive is absent.
func (c *converter) fileName(directive, fallback string) string {
	line, name := c.stringValue(directive, fallback)
	line.setVerdict(NotNeeded, "VegaDB has its own log and snapshots")
	if c.serving {
		line.setVerdict(Taken, "the server looks for Redis's data there")
	}
	return name
}
