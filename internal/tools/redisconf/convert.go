package redisconf

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// Options are what Convert and CommandLine.Apply need from their caller.
type Options struct {
	ReadFile func(path string) ([]byte, error)
	Glob     func(pattern string) ([]string, error)
	// UsersFile is where the caller will write Result.Users. Only Convert needs it.
	UsersFile string
}

// Result is a converted configuration.
type Result struct {
	Settings config.Server
	Users    string // the text of an ACL file; "": none is needed
	Lines    []*Line
	Warnings []string // about durability and access

	// Where Redis keeps its data. Dir is "" unless a line sets it; the other names are relative to it.
	Dir, SnapshotFile, AppendFile, AppendDir string
}

const (
	// DefaultPort is the port of Redis.
	DefaultPort = "6379"
	// Subdirectory is the name of the data directory inside a directory that has Redis's files.
	Subdirectory = "vega-data"
)

// Verdict is the outcome for a line.
type Verdict string

// The verdicts.
const (
	Taken       Verdict = "taken"
	Lowered     Verdict = "lowered" // taken with VegaDB's maximum
	NotNeeded   Verdict = "not needed"
	NotPossible Verdict = "not possible"
)

// Line is a directive of the old configuration.
type Line struct {
	File          string // "": the line is a flag
	Number        int
	Name          string // in lower case
	Verdict       Verdict
	Reason        string
	args          []string // they may be secret
	unclosedQuote bool     // the values of this flag cannot be parsed
}

// place returns "redis.conf:7: maxmemory", or "--maxmemory" for a flag.
func (l *Line) place() string {
	if l.File == "" {
		return "--" + l.Name
	}
	return fmt.Sprintf("%s:%d: %s", l.File, l.Number, l.Name)
}

func (l *Line) String() string {
	return fmt.Sprintf("%s: %s: %s", l.place(), l.Verdict, l.Reason)
}

// joined returns all values of the line, separated by spaces.
func (l *Line) joined() string { return strings.Join(l.args, " ") }

// judge sets the verdict. l may be nil, for a directive that the file does not have.
func (l *Line) judge(v Verdict, format string, args ...any) {
	if l != nil {
		l.Verdict = v
		l.Reason = fmt.Sprintf(format, args...)
	}
}

// converter is the state of one call of Convert.
type converter struct {
	Result
	opts Options
	// serving is set if the settings are for a server that is starting, and not for a file. Where the
	// lines say nothing, the server's own settings apply then, and not the defaults of Redis.
	serving   bool
	host      string // applies without bind
	bytesRead int
	err       error // the first one
}

// Convert reads a configuration file of Redis or Valkey. It returns an error if a file cannot be read, or if a
// line about durability or access is invalid.
func Convert(path string, o Options) (*Result, error) {
	c := &converter{opts: o, host: "0.0.0.0"}
	c.Settings = config.Default()
	c.Settings.Addr = "127.0.0.1:" + DefaultPort
	if err := c.read(path, 0); err != nil {
		return nil, err
	}
	c.convert()
	return &c.Result, cmp.Or(c.err, c.Settings.Validate())
}

// convert gives each line a verdict.
func (c *converter) convert() {
	c.convertPlainLines()
	c.convertDurability()
	open := c.convertUsers()
	c.convertNetwork(open)
	for _, line := range c.Lines {
		if line.Verdict != "" && isDirective(line.Name) {
			continue
		}
		line.Verdict, line.Reason = explain(line.Name)
		if line.Verdict == NotNeeded && !listed(severalValues, line.Name) {
			c.value(line) // a further word may be a misplaced file or flag
		}
	}
}

func (c *converter) fail(line *Line, reason string) {
	if c.err == nil {
		c.err = fmt.Errorf("%s %s", line.place(), reason)
	}
}

func (c *converter) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// take sets a parameter for a line, if the settings stay valid. The reason names all settings that change.
func (c *converter) take(line *Line, name, value string) {
	now := c.Settings
	err := config.SetParameter(&now, name, value)
	if name == "proto-max-bulk-len" || name == "client-output-buffer-limit" {
		now.RaiseLimits()
	}
	if err == nil && !c.serving { // a server validates its settings when they are complete
		err = now.Validate()
	}
	if err != nil {
		line.judge(NotPossible, "%v", err)
		return
	}
	var changes []string
	for _, s := range config.Settings() {
		if s.Get(&now) != s.Get(&c.Settings) || s.Name == name || s.Redis == name {
			changes = append(changes, s.Name+" = "+cmp.Or(s.Get(&now), `""`))
		}
	}
	c.Settings = now
	line.judge(Taken, "%s", strings.Join(changes, ", "))
}

// sameMeaning has the directives that are settings of VegaDB under these names.
const sameMeaning = `
	maxmemory maxmemory-policy maxclients timeout tcp-keepalive notify-keyspace-events
	proto-max-bulk-len client-query-buffer-limit unixsocketperm acl-pubsub-default acllog-max-len
	slowlog-log-slower-than slowlog-max-len commandlog-execution-slower-than commandlog-slow-execution-max-len
	commandlog-request-larger-than commandlog-large-request-max-len
	commandlog-reply-larger-than commandlog-large-reply-max-len log-format`

// logLevels has VegaDB's level for each of Redis. Read only.
var logLevels = map[string]string{
	"debug": "debug", "verbose": "debug", "notice": "info", "warning": "warn", "nothing": "error",
}

// convertPlainLines converts the directives that do not depend on others.
func (c *converter) convertPlainLines() {
	for _, line := range c.Lines {
		value := line.joined()
		isBloomDefault, _ := rdb.IsBloomDefault(line.Name, value)
		size, _ := config.ParseSize(value) // 0 for other values
		switch name := line.Name; {
		case name == "proto-max-bulk-len" && size > command.MaxValueBytes:
			c.take(line, name, config.FormatSize(command.MaxValueBytes))
			line.judge(Lowered, "%s", line.Reason)
		case name == "unixsocketperm" && value == "0":
			line.judge(NotNeeded, "0 sets no permissions; unix-socket-mode allows only the owner by default")
		case strings.HasPrefix(name, "stream-idmp-") && value == "100", isBloomDefault:
			line.judge(NotNeeded, "it is the default")
		case strings.HasPrefix(name, "stream-idmp-"):
			line.judge(NotPossible, "XCFGSET sets it for each stream")
		case strings.HasPrefix(name, "bf-"):
			line.judge(NotPossible, fixedBloomDefaults)
		case listed(sameMeaning, name):
			c.take(line, name, value)
		case name == "loglevel":
			c.take(line, "log-level", cmp.Or(logLevels[strings.ToLower(value)], value))
		case name == "availability-zone":
			c.take(line, "zone", value)
		case name == "client-output-buffer-limit":
			c.convertOutputLimit(line, value)
		case name == "databases":
			if n, err := strconv.Atoi(value); err != nil || n > database.Count {
				line.judge(NotPossible, "VegaDB has %d databases", database.Count)
			} else {
				line.judge(NotNeeded, "VegaDB always has %d databases", database.Count)
			}
		case name == "loadmodule":
			judgeModule(line)
		case name == "sentinel": // as a flag, it has no value
		case withoutCounterpart[name] != "" && slices.Contains([]string{"", "0", "no", "no one"}, strings.ToLower(value)):
			line.judge(NotNeeded, "it is off")
		}
	}
	for name := range strings.FieldsSeq(sameMeaning + " loglevel availability-zone databases") {
		c.last(name)
	}
	for name := range withoutCounterpart {
		c.last(name)
	}
}

func (c *converter) convertOutputLimit(line *Line, value string) {
	c.take(line, line.Name, value)
	if line.Verdict == Taken && line.Reason == "" {
		line.judge(NotNeeded, "all clients have one limit: output-limit = %s", config.FormatSize(c.Settings.OutputLimit))
	}
}

func judgeModule(line *Line) {
	file := ""
	if len(line.args) > 0 {
		file = strings.ToLower(filepath.Base(line.args[0]))
	}
	switch {
	case strings.Contains(file, "search") && len(line.args) == 1:
		line.judge(NotNeeded, "search is built in, but indexes are not copied: send their FT.CREATE to VegaDB")
	case !strings.Contains(file, "json") && !strings.Contains(file, "bloom"):
		line.judge(NotPossible, "VegaDB loads no modules; JSON and Bloom filters are built in")
	case len(line.args) > 1:
		line.judge(NotPossible, "JSON and Bloom filters are built in, but take no arguments; "+fixedBloomDefaults)
	default:
		line.judge(NotNeeded, "JSON and Bloom filters (BF.*) are built in, but not the other probabilistic types")
	}
}

// convertDurability converts the directives about Redis's files. The result is never less durable than Redis.
func (c *converter) convertDurability() {
	c.SnapshotFile = c.fileName("dbfilename", "dump.rdb")
	c.AppendFile = c.fileName("appendfilename", "appendonly.aof")
	c.AppendDir = c.fileName("appenddirname", "appendonlydir")
	aofLine, hasLog := c.yes("appendonly", "no")
	saves := c.all("save")
	hasSnapshots := true
	for _, line := range saves {
		// Whether earlier lines add up or are replaced, only the last one can leave no schedule.
		schedule := strings.Trim(line.joined(), `"' `)
		hasSnapshots = schedule != ""
		if err := config.SetParameter(new(config.Server), "save", schedule); err != nil {
			c.fail(line, "needs pairs of seconds and changes")
		}
	}
	for _, line := range c.Lines {
		if strings.HasPrefix(line.Name, "shutdown-on-") && listed(strings.ToLower(line.joined()), "save") {
			hasSnapshots = true
		}
	}
	if wantsDisk := hasLog || (hasSnapshots && len(saves) > 0); wantsDisk && c.Settings.InMemory {
		c.fail(cmp.Or(append(saves, aofLine)...), "asks for data on disk, but in-memory is set: remove one of them")
	}
	fsyncLine, policy := c.text("appendfsync", c.Settings.Fsync)
	if fsyncLine != nil && !hasLog && strings.EqualFold(policy, "no") {
		policy = config.FsyncEverySec // Redis syncs its snapshots, whatever appendfsync says
	}
	dirLine := c.last("dir")
	if !hasLog && !hasSnapshots {
		c.Settings.InMemory = true
		for _, line := range append(saves, aofLine) {
			line.judge(Taken, "in-memory = true")
		}
		fsyncLine.judge(NotNeeded, "nothing is written to a disk")
		dirLine.judge(Taken, "nothing is written to it")
		c.warn(`durability is off (in-memory), as with save "" and appendonly no: all data is lost when the server stops`)
		return
	}
	aofLine.judge(NotNeeded, "every write goes to the log")
	for _, line := range saves {
		line.judge(NotNeeded, "every write goes to the log, and snapshots follow its size (snapshot-log-bytes)")
	}
	c.take(fsyncLine, "fsync", policy)
	switch c.Settings.Fsync {
	case config.FsyncEverySec:
		c.warn("fsync = everysec, as appendfsync says: a power cut can lose the acknowledged writes of a second")
	case config.FsyncNever:
		c.warn("fsync = never, as appendfsync says: a power cut can lose any number of acknowledged writes")
	}
	if dirLine != nil {
		c.take(dirLine, "data-dir", filepath.Join(c.Dir, Subdirectory))
		dirLine.Reason += "; the first start can read Redis's snapshot with --import"
	}
}

// fileName returns the value of a directive that names one of Redis's files.
func (c *converter) fileName(directive, otherwise string) string {
	line, name := c.text(directive, otherwise)
	line.judge(NotNeeded, "VegaDB has its own log and snapshots")
	if c.serving {
		line.judge(Taken, "the server looks for Redis's data there")
	}
	return name
}
