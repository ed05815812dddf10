package request

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// MaxScriptCallBytes limits the lines that MONITOR shows for the scripts of one request: about
	// 25,000 short commands. They travel with the reply.
	MaxScriptCallBytes = 1 << 20
	// EndOfScript separates the lines of the scripts in a transaction. No line contains it.
	EndOfScript = "\x00"
)

// MonitorLines are commands as MONITOR shows them, without the time:
//
//	[0 lua] "INCR" "visits"
type MonitorLines struct {
	Text     []byte
	Database int  // of the next command
	full     bool // the last line says that the rest is left out
}

// Add appends the line of a command with stored keys. It leaves out commands for administrators, and commands
// with a password. from is the client's address, or "lua". Text grows to about limit bytes.
func (m *MonitorLines) Add(from string, c Command, limit int) {
	if m.full || c.Spec.Flags&(command.FlagAdmin|command.FlagNoAuth) != 0 {
		return
	}
	if c.Spec.Tag == command.TagSelect { // as in Redis, its line has the new database
		if db, err := ParseDatabase(c.Args[1]); err == nil {
			m.Database = db
		}
	}
	shown := slices.Clone(c.Args)
	keys := c.Spec.KeysOf(c.Args)
	for i := range keys.Len() {
		_, shown[keys.Place(i)] = database.Split(keys.At(i))
	}
	if c.Spec.IsScript() { // see Keyspace.StoreKeys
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
