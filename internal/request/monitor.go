package request

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// MaxScriptCallBytes limits the total size of the MONITOR lines that describe the commands
	// called by one request's scripts. It is enough for about 25,000 short commands. The limit is
	// needed because the lines are sent along with the request's reply.
	MaxScriptCallBytes = 1 << 20
	// EndOfScript separates the lines of different scripts in a transaction. It never occurs within
	// a line.
	EndOfScript = "\x00"
)

// MonitorLines accumulates commands in the format that MONITOR uses, but without the timestamp:
//
//	[0 lua] "INCR" "visits"
type MonitorLines struct {
	Text     []byte
	Database int  // database selected for the next command
	full     bool // the limit was reached, and further commands are ignored
}

// Add appends the line for a command. The command's keys must be in stored form, that is, with
// their database prefix, which Add removes for display. from is the client's address, or "lua" for
// a command called by a script.
//
// Add skips administrative commands and commands that contain a password. Once Text reaches
// approximately limit bytes, it truncates the line and ignores all further commands.
func (m *MonitorLines) Add(from string, c Command, limit int) {
	if m.full || c.Spec.Flags&(command.FlagAdmin|command.FlagNoAuth) != 0 {
		return
	}
	if c.Spec.Tag == command.TagSelect { // as in Redis, the SELECT line shows the new database
		if db, err := ParseDatabase(c.Args[1], database.Max); err == nil {
			m.Database = db
		}
	}
	shown := slices.Clone(c.Args)
	keys := c.Spec.KeysOf(c.Args)
	for i := range keys.Len() {
		_, shown[keys.Position(i)] = database.Split(keys.At(i))
	}
	if c.Spec.IsScript() { // numkeys may have a database prefix; see Keyspace.StoreKeys
		_, shown[2] = database.Split(shown[2])
	}
	m.Text = fmt.Appendf(m.Text, "[%d %s]", m.Database, from)
	for _, arg := range shown {
		m.full = len(m.Text)+len(arg) > limit
		if m.full {
			m.Text = append(m.Text, ` "... (too long: the rest is left out)"`...)
			break
		}
		m.Text = fmt.Append(m.Text, " ", resp.Quote(arg))
	}
	m.Text = append(m.Text, "\r\n"...)
}
