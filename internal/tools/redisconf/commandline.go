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
// flags are returned as they are, so that the server reports them.
func (l *CommandLine) Take(args []string, own *pflag.FlagSet) (others []string) {
	isStdin := func(i int) bool { return args[i] == Stdin && (i == 0 || i == len(args)-1) }
	for i := 0; i < len(args); i++ {
		if isStdin(i) {
			l.Files = append(l.Files, Stdin)
			continue
		}
		line := parseFlag(args[i])
		flag := own.Lookup(line.Name)
		isRedis := isDirective(line.Name)
		if flag == nil && !isRedis {
			others = append(others, args[i])
			continue
		}
		// The first value may look like a flag, as in --requirepass --secret.
		valueIsOptional := listed("save sentinel", line.Name) || (flag != nil && flag.NoOptDefVal != "")
		if len(line.args) == 0 && !valueIsOptional && i+1 < len(args) {
			i++
			line.args = []string{args[i]}
		}
		hasMoreWords := func() bool {
			return i+1 < len(args) && !strings.HasPrefix(args[i+1], "--") && !isStdin(i+1)
		}
		// The server's own error would quote the second word of a password.
		splitPassword := line.Name == "requirepass" && (len(line.args) > 1 || hasMoreWords())
		// Redis's timeout has no unit, and limits the wait for replicas. The server's own needs a unit.
		waitsForReplicas := line.Name == "shutdown-timeout" && strings.Trim(line.joined(), "0123456789") == ""
		if flag != nil && !listed(dependent, line.Name) && !splitPassword && !waitsForReplicas {
			others = append(others, line.forServer()...)
			continue
		}
		for hasMoreWords() {
			i++
			line.args = append(line.args, args[i])
		}
		l.flags = append(l.flags, line)
	}
	return others
}

// parseFlag parses --name, --name=value, and "--name value…". For another argument, the line has no name.
func parseFlag(arg string) *Line {
	line := &Line{}
	text, isFlag := strings.CutPrefix(arg, "--")
	if name, value, ok := strings.Cut(text, "="); isFlag && ok && !strings.Contains(name, " ") {
		line.Name = strings.ToLower(name)
		line.args = []string{value}
	} else if isFlag {
		line.setWords([]byte(text))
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
