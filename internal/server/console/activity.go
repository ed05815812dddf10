package console

import (
	"net/http"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// hotMost and slowMost are the numbers of hot keys and slow commands that a reply lists for a node.
const (
	hotMost  = 25
	slowMost = 128
)

// HotKey is a key that clients use often.
type HotKey struct {
	Key    []byte  `json:"key"`
	Name   string  `json:"name"`
	Reads  float64 `json:"reads"` // per second
	Writes float64 `json:"writes"`
}

// LoggedCommand is a slow command with its first key, if that is known.
type LoggedCommand struct {
	metrics.LoggedCommand
	Key     []byte `json:"key,omitempty"` // its beginning
	KeyName string `json:"key_name,omitempty"`
}

// nameOf returns a stored key as text: user:1 of database 3 as "3 › user:1".
func nameOf(stored []byte) string {
	db, key := database.Split(stored)
	if db == 0 {
		return resp.OneLine(key)
	}
	return strconv.Itoa(db) + " › " + resp.OneLine(key)
}

// activity returns the hot keys and the slow commands of all nodes, as a Report for each node id.
func (c *Console) activity(w http.ResponseWriter, r *http.Request) {
	writeJSON(w, c.reports(r, &reportRequest{Activity: true}))
}

// addActivity adds the hot keys and the slow commands of this node.
func (c *Console) addActivity(out *Report) {
	for _, k := range c.opts.HotKeys() {
		hot := HotKey{Key: k.Key, Name: nameOf(k.Key), Reads: round(k.Reads), Writes: round(k.Writes)}
		out.Hot = append(out.Hot, hot)
	}
	slow := c.opts.SlowCommands()
	for _, command := range slow[:min(len(slow), slowMost)] {
		one := LoggedCommand{LoggedCommand: command}
		if key, cut := command.Key.Bytes(); len(key) > 0 {
			one.Key = key
			one.KeyName = nameOf(key)
			if cut {
				one.KeyName += "…"
			}
		}
		out.Slow = append(out.Slow, one)
	}
}
