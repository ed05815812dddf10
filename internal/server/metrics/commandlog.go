package metrics

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// SlowAfter is the duration from which on a command is traced, and logged if the setting is not changed.
const SlowAfter = config.DefaultSlowAfter * time.Microsecond

// SlowLog is the CommandLog of slow commands, for SLOWLOG and LATENCY.
type SlowLog struct {
	CommandLog
	LogLimiter // for the warnings about slow commands
	// Forwarded has the slow requests that this node has executed for others. They are in the SLOWLOG of those.
	Forwarded CommandLog
	// Forgotten is the ID of the last command that LATENCY does not show.
	Forgotten atomic.Int64
}

// CommandLog remembers the last commands that have exceeded a limit of time or size. It is safe for
// concurrent use after Init.
type CommandLog struct {
	mu   sync.Mutex
	id   int64           // of the last command; guarded by mu
	kept []LoggedCommand // guarded by mu; the newest is the last
	// account holds the memory of kept.
	account budget.Account
}

// LoggedCommand is a command that has taken long, or has a large request or reply.
type LoggedCommand struct {
	wire.SlowRequest
	ID    int64    // from 1
	Args  []string // all words of the request, shortened; nil: not known
	Bytes int64    // of the request or the reply; 0 for a slow command

	// Began and Ended place a slow command in time. They are zero for a large request or reply.
	Began, Ended time.Time
	// Waited is true if a slow command is not known to have run for long, so another
	// command may have delayed it.
	Waited bool
	blame  blame
}

// KeyName returns a stored key as text: user:1 of database 3 as "3 › user:1".
func KeyName(stored []byte) string {
	db, key := database.Split(stored)
	if db == 0 {
		return resp.OneLine(key)
	}
	return fmt.Sprintf("%d › %s", db, resp.OneLine(key))
}

// Words returns Args. Without them, it returns the names of the commands, the scripts and the keys.
func (c *LoggedCommand) Words() []string {
	if c.Args != nil {
		return c.Args
	}
	words := append(strings.Fields(c.Command), c.Scripts...)
	for _, key := range c.Keys {
		_, name := database.Split(key.Stored)
		word := string(name)
		if key.Cut {
			word += "..."
		}
		words = append(words, word)
	}
	if c.MoreKeys {
		words = append(words, "... (more keys)")
	}
	return words
}

// The memory of a LoggedCommand and of each of its words, without the text.
const (
	slowCommandBytes = 320
	slowWordOverhead = 32
)

// Init charges the memory of the commands to a budget.
func (l *CommandLog) Init(memory *budget.Budget) { l.account.Open(memory) }

// LogLimiter allows one log line a second, so that a frequent event cannot fill the disk. It is safe for
// concurrent use.
type LogLimiter struct {
	last   atomic.Int64 // unix ms of the last line
	passed atomic.Int64 // events since then that were not logged
}

// MayLog reports whether a log line may be written at the time now (unix ms). skipped is the number
// of refusals since the last line.
func (l *LogLimiter) MayLog(now int64) (skipped int64, ok bool) {
	last := l.last.Load()
	if now-last < time.Second.Milliseconds() || !l.last.CompareAndSwap(last, now) {
		l.passed.Add(1)
		return 0, false
	}
	return l.passed.Swap(0), true
}

// size returns the memory of the command in bytes, roughly.
func (c *LoggedCommand) size() int {
	n := slowCommandBytes + len(c.Command) + len(c.Name)
	for _, arg := range slices.Concat(c.Args, c.Scripts) {
		n += slowWordOverhead + len(arg)
	}
	for _, key := range c.Keys {
		n += 2*slowWordOverhead + len(key.Name) + len(key.Stored)
	}
	return n
}

// Keep remembers a command, and returns its ID. Above most commands or mostBytes, it forgets the
// recent victims of other commands first (see blame), and otherwise the oldest commands.
func (l *CommandLog) Keep(c LoggedCommand, most int, mostBytes int64) (id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.id++
	c.ID = l.id
	l.markVictims(&c)
	l.kept = append(l.kept, c)
	l.account.Add(c.size())
	for len(l.kept) > most || l.account.Held() > mostBytes {
		l.forget(l.leastNotable())
	}
	return c.ID
}

// forget removes the command at index i. The caller holds mu.
func (l *CommandLog) forget(i int) {
	l.account.Give(l.kept[i].size())
	if i > 0 {
		l.kept = slices.Delete(l.kept, i, i+1)
		return
	}
	l.kept[0] = LoggedCommand{}
	l.kept = l.kept[1:]
}

// Count returns the number of logged commands since the start.
func (l *CommandLog) Count() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return uint64(l.id)
}

// Reset forgets all commands.
func (l *CommandLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kept = nil
	l.account.Give(int(l.account.Held()))
}

// Commands returns the last commands, the newest first.
func (l *CommandLog) Commands() []LoggedCommand {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := append([]LoggedCommand{}, l.kept...)
	slices.Reverse(all)
	return all
}

// SLOWLOG has this many words of a request, and this many bytes of each, as in Redis.
const (
	slowWordsMost = 32
	slowWordBytes = 128
)

// SlowWords returns a request for SLOWLOG. Administrators' commands and logins can have passwords,
// so only their names are shown.
func SlowWords(spec *command.Spec, args [][]byte) []string {
	secret := len(args)
	if spec.Flags&(command.FlagAdmin|command.FlagNoAuth) != 0 {
		secret = 1
		if spec.Parent != nil {
			secret = 2
		}
	}
	keys := spec.KeysOf(args)
	args = WithoutLogin(spec, args)
	place := 0
	words := make([]string, 0, min(len(args), slowWordsMost))
	for i, arg := range args {
		if i == slowWordsMost-1 && len(args) > slowWordsMost {
			return append(words, fmt.Sprintf("... (%d more arguments)", len(args)-i))
		}
		if place < keys.Len() && keys.Place(place) == i {
			_, arg = database.Split(arg)
			place++
		}
		switch more := len(arg) - slowWordBytes; {
		case i >= secret:
			words = append(words, redacted)
		case more > 0:
			words = append(words, fmt.Sprintf("%s... (%d more bytes)", arg[:slowWordBytes], more))
		default:
			words = append(words, string(arg))
		}
	}
	return words
}

// redacted stands for a word that may be a password.
const redacted = "(redacted)"

// WithoutLogin hides the user and password that a request has for another server. It does not modify args.
func WithoutLogin(spec *command.Spec, args [][]byte) [][]byte {
	if spec.Tag != command.TagMigrate {
		return args
	}
	const firstOption = 6
	args = slices.Clone(args)
	hide := 0
	for i := firstOption; i < len(args); i++ {
		switch {
		case hide > 0:
			args[i] = []byte(redacted)
			hide--
		case resp.EqualFold(args[i], "auth"):
			hide = 1
		case resp.EqualFold(args[i], "auth2"):
			hide = 2
		}
	}
	return args
}
