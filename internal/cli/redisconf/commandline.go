package redisconf

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Stdin is the path that Apply passes to Options.ReadFile to read standard input.
const Stdin = "-"

// CommandLine lets vega-server accept a redis-server command line. It holds the arguments that must
// be interpreted by Redis's rules, such as:
//
//	redis.conf --save 60 1 "--appendonly yes" --LogLevel=warning -
//
// As in Redis, the file is applied first, then standard input, and then each flag as if it were an
// additional line. Call Take to collect these arguments, and then Apply to convert them to
// settings.
type CommandLine struct {
	Files []string // may include Stdin
	flags []*Line
}

// dependentFlags lists the flags that vega-server also defines, but whose meaning depends on other
// directives.
const dependentFlags = "dir bind port save appendfsync aclfile unixsocket unixsocketperm proto-max-bulk-len"

// Take extracts the Redis flags from args and returns the remaining arguments. These include
// vega-server's own flags, as defined by serverFlags, which Take normalizes from Redis's syntax.
// For example, the single argument "--MaxMemory 1gb" becomes "--maxmemory=1gb". Unknown flags are
// also returned, so that the server can report them.
func (l *CommandLine) Take(args []string, serverFlags *pflag.FlagSet) (rest []string) {
	// A single dash means standard input only as the first or the last argument.
	isStdin := func(i int) bool { return args[i] == Stdin && (i == 0 || i == len(args)-1) }
	isValue := func(i int) bool { return i < len(args) && !strings.HasPrefix(args[i], "--") && !isStdin(i) }
	for i := 0; i < len(args); i++ {
		if isStdin(i) {
			l.Files = append(l.Files, Stdin)
			continue
		}
		line := parseFlag(args[i])
		if line.unclosedQuote {
			// Leave this for Apply to report. The server's own error message would quote the
			// argument, which may be a password.
			l.flags = append(l.flags, line)
			continue
		}
		flag := serverFlags.Lookup(line.Name)
		if flag == nil && !isDirective(line.Name) {
			// Insert "=", or the server's error message would quote the value as part of the name.
			if len(line.args) > 0 {
				rest = append(rest, line.pflagArgs()...)
			} else {
				rest = append(rest, args[i])
			}
			continue
		}
		// The first value may look like a flag, as in --requirepass --secret.
		valueIsOptional := listed("save sentinel", line.Name) || (flag != nil && flag.NoOptDefVal != "")
		if len(line.args) == 0 && !valueIsOptional && i+1 < len(args) {
			i++
			line.args = []string{args[i]}
		}
		// The server handles this flag itself. Any other directive takes all words up to the next
		// flag as its values.
		if flag != nil && !line.needsRedisRules(isValue(i+1)) {
			rest = append(rest, line.pflagArgs()...)
			continue
		}
		for isValue(i + 1) {
			i++
			line.args = append(line.args, args[i])
		}
		l.flags = append(l.flags, line)
	}
	return rest
}

// needsRedisRules reports whether the converter must handle this flag even though the server
// defines a flag with the same name.
func (l *Line) needsRedisRules(wordsFollow bool) bool {
	switch l.Name {
	case "requirepass":
		// The server's own error message would reveal the second word of the password.
		return len(l.args) > 1 || wordsFollow
	case "shutdown-timeout":
		// Redis's setting has no unit, and limits the time spent waiting for replicas.
		return strings.Trim(l.joined(), "0123456789") == ""
	}
	return listed(dependentFlags, l.Name)
}

// parseFlag parses an argument of the form --name, --name=value or "--name value…". For any other
// argument, it returns a Line without a name.
func parseFlag(arg string) *Line {
	line := &Line{}
	text, isFlag := strings.CutPrefix(arg, "--")
	if !isFlag {
		return line
	}
	if name, value, ok := strings.Cut(text, "="); ok && !strings.Contains(name, " ") {
		return &Line{Name: strings.ToLower(name), args: []string{value}}
	}
	if words := strings.Fields(text); !line.setWords([]byte(text)) && len(words) > 1 {
		return &Line{Name: strings.ToLower(words[0]), unclosedQuote: true}
	}
	return line
}

// setWords parses text into the line's name and values. It returns false if text has an unclosed
// quote.
func (l *Line) setWords(text []byte) bool {
	words, ok := resp.SplitJoinedWords(text)
	if !ok || len(words) == 0 {
		return false
	}
	l.Name = strings.ToLower(string(words[0]))
	for _, word := range words[1:] {
		l.args = append(l.args, string(word))
	}
	return true
}

// pflagArgs formats the line as arguments for package pflag.
func (l *Line) pflagArgs() []string {
	if len(l.args) == 0 {
		return []string{"--" + l.Name}
	}
	return append([]string{"--" + l.Name + "=" + l.args[0]}, l.args[1:]...)
}

// Given reports whether the command line contains any Redis configuration file or flag.
func (l *CommandLine) Given() bool { return len(l.Files)+len(l.flags) > 0 }

// FlagNames returns the names of the flags, such as --requirepass. The result never includes
// anything that could be secret.
func (l *CommandLine) FlagNames() (names []string) {
	for _, line := range l.flags {
		if isDirective(line.Name) {
			names = append(names, line.location())
		}
	}
	return slices.Compact(names)
}

// SetsAddress reports whether any flag sets the host or the port.
func (l *CommandLine) SetsAddress() bool {
	return slices.ContainsFunc(l.flags, func(f *Line) bool { return listed("bind port tls-port", f.Name) })
}

// Apply applies the files and flags to settings and returns the result. It fails if a directive has
// the verdict NotPossible, unless ignoring that directive is harmless. The caller is responsible
// for validating the settings and choosing the data directory.
func (l *CommandLine) Apply(settings config.Server, o Options) (*Result, error) {
	host, _, err := net.SplitHostPort(settings.Addr)
	if err != nil {
		return nil, fmt.Errorf("addr: %q is not host:port", settings.Addr)
	}
	c := &converter{opts: o, serving: true, host: host}
	c.Settings = settings
	for _, path := range l.Files {
		if err := c.read(path, 0); err != nil {
			return nil, err
		}
	}
	for _, line := range l.flags {
		if line.unclosedQuote {
			return nil, fmt.Errorf("%s: a quote is not closed", line.location())
		}
		if err := c.add(line, 0); err != nil {
			return nil, err
		}
	}
	c.convert()
	for _, line := range c.Lines {
		if c.err == nil && line.Verdict == NotPossible && !listed(harmless, line.Name) {
			return nil, fmt.Errorf("%s: %s", line.location(), line.Reason)
		}
	}
	return &c.Result, c.err
}
