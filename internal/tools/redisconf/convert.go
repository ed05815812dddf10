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
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// Options are what Convert needs from its caller. All are required.
type Options struct {
	ReadFile func(path string) ([]byte, error)
	Glob     func(pattern string) ([]string, error)
	// UsersFile is where the caller will write Result.Users.
	UsersFile string
}

// Result is a converted configuration.
type Result struct {
	Settings config.Server
	Users    string // the text of an ACL file; "": none is needed
	Lines    []*Line
	Warnings []string // about durability and access
}

// Verdict is the outcome for a line.
type Verdict string

// The verdicts.
const (
	Taken       Verdict = "taken"
	NotNeeded   Verdict = "not needed"
	NotPossible Verdict = "not possible"
)

// Line is a directive of the old configuration.
type Line struct {
	File    string
	Number  int
	Name    string // in lower case
	Verdict Verdict
	Reason  string
	args    []string // they may be secret
}

func (l *Line) place() string { return fmt.Sprintf("%s:%d", l.File, l.Number) }

func (l *Line) String() string {
	return fmt.Sprintf("%s: %s: %s: %s", l.place(), l.Name, l.Verdict, l.Reason)
}

// judge sets the verdict. l may be nil, for a directive that the file does not have.
func (l *Line) judge(v Verdict, format string, args ...any) {
	if l != nil {
		l.Verdict, l.Reason = v, fmt.Sprintf(format, args...)
	}
}

// converter is the state of one call of Convert.
type converter struct {
	Result
	opts      Options
	dir       string // Redis's working directory; "": that of this process
	bytesRead int
	err       error // the first one
}

// Convert reads a configuration file of Redis or Valkey. It returns an error if a file cannot be read, or if a
// line about durability or access is invalid.
func Convert(path string, o Options) (*Result, error) {
	c := &converter{opts: o}
	c.Settings = config.Default()
	if err := c.read(path, 0); err != nil {
		return nil, err
	}
	c.convertPlainLines()
	c.convertDurability()
	open := c.convertUsers()
	c.convertNetwork(open)
	for _, line := range c.Lines {
		if line.Verdict == "" {
			line.Verdict, line.Reason = explain(line.Name)
		}
	}
	return &c.Result, cmp.Or(c.err, c.Settings.Validate())
}

func (c *converter) fail(line *Line, reason string) {
	if c.err == nil {
		c.err = fmt.Errorf("%s: %s %s", line.place(), line.Name, reason)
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
	if err := cmp.Or(err, now.Validate()); err != nil {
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

// sameMeaning has the directives that are settings of VegaDB under these names. Read only.
var sameMeaning = strings.Fields(`maxmemory maxmemory-policy maxclients timeout tcp-keepalive notify-keyspace-events
	proto-max-bulk-len client-query-buffer-limit unixsocketperm acl-pubsub-default acllog-max-len
	slowlog-log-slower-than slowlog-max-len commandlog-execution-slower-than commandlog-slow-execution-max-len
	commandlog-request-larger-than commandlog-large-request-max-len
	commandlog-reply-larger-than commandlog-large-reply-max-len`)

// logLevels has VegaDB's level for each of Redis. Read only.
var logLevels = map[string]string{
	"debug": "debug", "verbose": "debug", "notice": "info", "warning": "warn", "nothing": "error",
}

// convertPlainLines converts the directives that do not depend on others.
func (c *converter) convertPlainLines() {
	for _, line := range c.Lines {
		value := strings.Join(line.args, " ")
		isBloomDefault, _ := rdb.IsBloomDefault(line.Name, value)
		switch name := line.Name; {
		case name == "unixsocketperm" && value == "0":
			line.judge(NotNeeded, "0 sets no permissions; unix-socket-mode allows only the owner by default")
		case strings.HasPrefix(name, "stream-idmp-") && value == "100", isBloomDefault:
			line.judge(NotNeeded, "it is the default")
		case strings.HasPrefix(name, "stream-idmp-"):
			line.judge(NotPossible, "XCFGSET sets it for each stream")
		case strings.HasPrefix(name, "bf-"):
			line.judge(NotPossible, fixedBloomDefaults)
		case slices.Contains(sameMeaning, name):
			c.take(line, name, value)
		case name == "loglevel":
			c.take(line, "log-level", cmp.Or(logLevels[strings.ToLower(value)], value))
		case name == "log-format" && !strings.EqualFold(value, "json"):
			c.take(line, name, "text")
		case name == "log-format":
			c.take(line, name, value)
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
		case withoutCounterpart[name] != "" && slices.Contains([]string{"", "0", "no", "no one"}, strings.ToLower(value)):
			line.judge(NotNeeded, "it is off")
		}
	}
	for _, name := range append([]string{"loglevel", "log-format", "availability-zone"}, sameMeaning...) {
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
	case !strings.Contains(file, "json") && !strings.Contains(file, "bloom"):
		line.judge(NotPossible, "VegaDB loads no modules")
	case len(line.args) > 1:
		line.judge(NotPossible, "JSON and Bloom filters are built in, but take no arguments; "+fixedBloomDefaults)
	default:
		line.judge(NotNeeded, "JSON and Bloom filters (BF.*) are built in, but not the other probabilistic types")
	}
}

// convertDurability converts appendonly, save, appendfsync and dir.
func (c *converter) convertDurability() {
	aofLine, hasLog := c.yes("appendonly", "no")
	saves := c.all("save")
	// Whether earlier lines add up or are replaced, only the last one can leave no schedule.
	hasSnapshots := len(saves) == 0 || strings.Join(saves[len(saves)-1].args, "") != ""
	fsyncLine, policy := c.text("appendfsync", "always")
	dirLine := c.last("dir")
	if !hasLog && !hasSnapshots {
		c.Settings.InMemory = true
		for _, line := range append(saves, aofLine) {
			line.judge(Taken, "in-memory = true")
		}
		fsyncLine.judge(NotNeeded, "nothing is written to a disk")
		dirLine.judge(NotNeeded, "nothing is written to a disk")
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
		c.take(dirLine, "data-dir", filepath.Join(c.dir, "vega-data"))
		dirLine.Reason += "; the first start can read Redis's snapshot with --import"
	}
}
