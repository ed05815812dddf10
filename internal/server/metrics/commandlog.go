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

// SlowAfter is the latency above which a command is traced. It is also the default threshold for
// the slow log.
const SlowAfter = config.DefaultSlowAfter * time.Microsecond

// SlowLog records slow commands for SLOWLOG and LATENCY.
type SlowLog struct {
	CommandLog
	LogLimiter // rate-limits warnings about slow commands
	// Forwarded holds the slow requests that this node executed on behalf of other servers. They
	// are stored separately because they appear in the SLOWLOG of the server that forwarded them.
	Forwarded CommandLog
	// LatencyResetID is the ID of the newest command that LATENCY RESET has cleared. LATENCY
	// reports only later commands.
	LatencyResetID atomic.Int64
}

// CommandLog retains the most recent commands that exceeded a time or size threshold. It is safe
// for concurrent use after Init.
type CommandLog struct {
	mu      sync.Mutex
	id      int64           // most recently assigned ID; guarded by mu
	entries []LoggedCommand // guarded by mu; oldest first
	// account tracks the memory used by entries.
	account budget.Account
}

// LoggedCommand describes a command that was slow, or whose request or reply was large.
type LoggedCommand struct {
	wire.SlowRequest
	ID    int64    // starts at 1
	Args  []string // the request's arguments, truncated; nil if unknown
	Bytes int64    // size of the request or reply; 0 for a slow command

	// Began and Ended are the start and end times of a slow command. They are zero for a large
	// request or reply.
	Began, Ended time.Time
	// Waited is true if there is no evidence that a slow command spent its time executing. Such a
	// command may have been delayed by another one.
	Waited bool
	blame  blame
}

// KeyName formats a stored key for display. For example, it returns "3 › user:1" for the key user:1
// in database 3.
func KeyName(stored []byte) string {
	db, key := database.Split(stored)
	if db == 0 {
		return resp.OneLine(key)
	}
	return fmt.Sprintf("%d › %s", db, resp.OneLine(key))
}

// Words returns the words to display for the command. If Args is unknown, it builds them from the
// names of the commands, scripts and keys.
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

// Estimated memory overhead of a LoggedCommand and of each of its words, excluding the text itself.
const (
	slowCommandBytes = 320
	slowWordOverhead = 32
)

// Init sets the budget that the log's memory is charged to.
func (l *CommandLog) Init(memory *budget.Budget) { l.account.Open(memory) }

// LogLimiter limits a log message to one line per second, so that a frequent event cannot fill the
// disk. It is safe for concurrent use.
type LogLimiter struct {
	last    atomic.Int64 // time of the last line, in Unix ms
	skipped atomic.Int64 // lines suppressed since then
}

// MayLog reports whether a line may be logged at time now, in Unix milliseconds. If so, skipped is
// the number of lines that were suppressed since the previous one.
func (l *LogLimiter) MayLog(now int64) (skipped int64, ok bool) {
	last := l.last.Load()
	if now-last < time.Second.Milliseconds() || !l.last.CompareAndSwap(last, now) {
		l.skipped.Add(1)
		return 0, false
	}
	return l.skipped.Swap(0), true
}

// size returns the approximate memory usage of c in bytes.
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

// Add adds a command to the log and returns its ID. It then evicts entries until the log holds at
// most maxEntries commands and maxBytes bytes. Recent commands that were merely delayed by other
// commands are evicted first (see blame), followed by the oldest commands.
func (l *CommandLog) Add(c LoggedCommand, maxEntries int, maxBytes int64) (id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.id++
	c.ID = l.id
	l.markVictims(&c)
	l.entries = append(l.entries, c)
	l.account.Add(c.size())
	for len(l.entries) > maxEntries || l.account.Held() > maxBytes {
		l.evict(l.nextToEvict())
	}
	return c.ID
}

// evict removes the command at index i. The caller must hold l.mu.
func (l *CommandLog) evict(i int) {
	l.account.Give(l.entries[i].size())
	if i > 0 {
		l.entries = slices.Delete(l.entries, i, i+1)
		return
	}
	// Remove the oldest entry without copying the rest. Clearing it lets its memory be collected.
	l.entries[0] = LoggedCommand{}
	l.entries = l.entries[1:]
}

// Count returns the total number of commands logged since startup.
func (l *CommandLog) Count() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return uint64(l.id)
}

// Reset removes all commands from the log.
func (l *CommandLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
	l.account.Give(int(l.account.Held()))
}

// Commands returns a copy of the logged commands, newest first.
func (l *CommandLog) Commands() []LoggedCommand {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := append([]LoggedCommand{}, l.entries...)
	slices.Reverse(all)
	return all
}

// As in Redis, SLOWLOG limits the number of arguments that it shows for a request, and the length
// of each argument.
const (
	maxSlowWords  = 32
	slowWordBytes = 128
)

// SlowWords formats a request for SLOWLOG, truncating long arguments and argument lists. Admin and
// login commands may contain passwords, so everything after their name is redacted.
func SlowWords(spec *command.Spec, args [][]byte) []string {
	firstSecret := len(args)
	if spec.Flags&(command.FlagAdmin|command.FlagNoAuth) != 0 {
		firstSecret = 1
		// The name of a subcommand, such as CONFIG SET, has two words.
		if spec.Parent != nil {
			firstSecret = 2
		}
	}
	keys := spec.KeysOf(args)
	args = RedactCredentials(spec, args)
	nextKey := 0
	words := make([]string, 0, min(len(args), maxSlowWords))
	for i, arg := range args {
		if i == maxSlowWords-1 && len(args) > maxSlowWords {
			return append(words, fmt.Sprintf("... (%d more arguments)", len(args)-i))
		}
		// Show keys as the client sent them, without the internal database prefix.
		if nextKey < keys.Len() && keys.Position(nextKey) == i {
			_, arg = database.Split(arg)
			nextKey++
		}
		switch excess := len(arg) - slowWordBytes; {
		case i >= firstSecret:
			words = append(words, redacted)
		case excess > 0:
			words = append(words, fmt.Sprintf("%s... (%d more bytes)", arg[:slowWordBytes], excess))
		default:
			words = append(words, string(arg))
		}
	}
	return words
}

// redacted replaces an argument that may be a password.
const redacted = "(redacted)"

// RedactCredentials returns args with any credentials for another server redacted. Only MIGRATE
// carries such credentials, in its AUTH and AUTH2 options. The original slice is not modified.
func RedactCredentials(spec *command.Spec, args [][]byte) [][]byte {
	if spec.Tag != command.TagMigrate {
		return args
	}
	// The options follow "MIGRATE host port key db timeout".
	const firstOption = 6
	args = slices.Clone(args)
	toRedact := 0
	for i := firstOption; i < len(args); i++ {
		switch {
		case toRedact > 0:
			args[i] = []byte(redacted)
			toRedact--
		// AUTH is followed by a password, and AUTH2 by a user name and a password.
		case resp.EqualFold(args[i], "auth"):
			toRedact = 1
		case resp.EqualFold(args[i], "auth2"):
			toRedact = 2
		}
	}
	return args
}
