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

// Stdin is the name under which Apply asks Options.ReadFile for standard input.
const Stdin = "-"

// CommandLine is the part of a server's arguments that only Redis's rules can interpret:
//
//	redis.conf --save 60 1 "--appendonly yes" --LogLevel=warning -
//
// As in Redis, the file comes first, then standard input, and then each flag as one more line.
type CommandLine struct {
	Files []string // may include Stdin
	flags []*Line
}

// dependent has the flags that a server has too, but whose meaning depends on other directives.
const dependent = "dir bind port appendfsync aclfile unixsocket unixsocketperm proto-max-bulk-len"

// Take keeps the flags of Redis, and returns the other arguments. own has the server's flags, which Take
// rewrites from Redis's spelling: "--MaxMemory 1gb" in one argument becomes --maxmemory=1gb. Unknown
// flags are returned too, so that the server reports them.
func (l *CommandLine) Take(args []string, own *pflag.FlagSet) (others []string) {
	// A single dash means standard input only as the first or the last argument.
	isStdin := func(i int) bool { return args[i] == Stdin && (i == 0 || i == len(args)-1) }
	isWord := func(i int) bool { return i < len(args) && !strings.HasPrefix(args[i], "--") && !isStdin(i) }
	for i := 0; i < len(args); i++ {
		if isStdin(i) {
			l.Files = append(l.Files, Stdin)
			continue
		}
		line := parseFlag(args[i])
		if line.unclosedQuote {
			// Apply reports it. The server's own error would quote the argument, which may be a password.
			l.flags = append(l.flags, line)
			continue
		}
		flag := own.Lookup(line.Name)
		if flag == nil && !isDirective(line.Name) {
			if len(line.args) > 0 { // without "=", the server's error would quote the value as a part of the name
				others = append(others, line.forServer()...)
			} else {
				others = append(others, args[i])
			}
			continue
		}
		// The first value may look like a flag, as in --requirepass --secret.
		valueIsOptional := listed("save sentinel", line.Name) || (flag != nil && flag.NoOptDefVal != "")
		if len(line.args) == 0 && !valueIsOptional && i+1 < len(args) {
			i++
			line.args = []string{args[i]}
		}
		if flag != nil && !line.needsRulesOfRedis(isWord(i+1)) {
			others = append(others, line.forServer()...)
			continue
		}
		for isWord(i + 1) {
			i++
			line.args = append(line.args, args[i])
		}
		l.flags = append(l.flags, line)
	}
	return others
}

// needsRulesOfRedis reports whether the converter must handle a flag although the server has one of this name.
func (l *Line) needsRulesOfRedis(wordsFollow bool) bool {
	switch l.Name {
	case "requirepass": // the server's own error would quote the second word of a password
		return len(l.args) > 1 || wordsFollow
	case "shutdown-timeout": // that of Redis has no unit, and limits the wait for replicas
		return strings.Trim(l.joined(), "0123456789") == ""
	}
	return listed(dependent, l.Name)
}

// parseFlag parses --name, --name=value, and "--name value…". For another argument, the line has no name.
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

// setWords sets the name and the values from the text of a line. It returns false if a quote is not closed.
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

// forServer returns a flag as arguments for package pflag.
func (l *Line) forServer() []string {
	if len(l.args) == 0 {
		return []string{"--" + l.Name}
	}
	return append([]string{"--" + l.Name + "=" + l.args[0]}, l.args[1:]...)
}

// Given reports whether there is a file or a flag.
func (l *CommandLine) Given() bool { return len(l.Files)+len(l.flags) > 0 }

// FlagNames returns the names of the flags, such as --requirepass. It returns no word that may be secret.
func (l *CommandLine) FlagNames() (names []string) {
	for _, line := range l.flags {
		if isDirective(line.Name) {
			names = append(names, line.place())
		}
	}
	return slices.Compact(names)
}

// SetsAddress reports whether there is a flag for the host or the port.
func (l *CommandLine) SetsAddress() bool {
	return slices.ContainsFunc(l.flags, func(f *Line) bool { return listed("bind port tls-port", f.Name) })
}

// Apply returns the settings of a server after the files and flags have changed them. It returns an error
// for a line that is not possible, unless its loss is harmless. The caller validates the settings, and
// chooses the data directory.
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
			return nil, fmt.Errorf("%s: a quote is not closed", line.place())
		}
		if err := c.add(line, 0); err != nil {
			return nil, err
		}
	}
	c.convert()
	for _, line := range c.Lines {
		if c.err == nil && line.Verdict == NotPossible && !listed(harmless, line.Name) {
			return nil, fmt.Errorf("%s: %s", line.place(), line.Reason)
		}
	}
	return &c.Result, c.err
}
