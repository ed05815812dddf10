package clientcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// This file implements "history KEY", which lists the changes to one key, and "history KEY --at
// TIME", which prints the key's past value. Both read the change log, the stored record of all
// recent writes, which openPast opens on the cluster or in an archive (a copy in external storage).
// A past value is rebuilt as for the undo command: a plan selects an earlier snapshot, and the log
// is replayed on top of it up to the requested time. An event is a flush or a swap of databases.

// Maximum number of bytes that the history command prints for each change.
const (
	changeBytesInText = 1 << 10
	changeBytesInJSON = 64 << 10
)

// keyChange is one change in the JSON output of history KEY.
type keyChange struct {
	Time string `json:"time"`
	feedCommand
	OmittedBytes int         `json:"omitted_bytes,omitempty"`
	Event        *undo.Event `json:"event,omitempty"`
}

// listChanges prints the history of changes to a key.
func (a *app) listChanges(ctx context.Context, job *historyJob, key undo.Key) (err error) {
	o := undo.HistoryOptions{MaxChanges: job.limit, MaxArgBytes: changeBytesInText}
	if a.json {
		o.MaxArgBytes = changeBytesInJSON
	}
	if job.limit == 0 {
		o.MaxChanges = math.MaxInt
	}
	if job.since != "" {
		o.Since, err = pastTime("--since", job.since, a.Now())
		if err != nil {
			return err
		}
	}
	past, _, err := a.openPast(ctx, job.archive, &key)
	if err != nil {
		return err
	}
	history, err := past.History(ctx, key, o)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(historyJSON(key, history))
	}
	var out strings.Builder
	for _, c := range history.Changes {
		fmt.Fprintf(&out, "%s  %s\n", a.outStyle().dim(archive.FormatTime(c.Time)), changeText(&c, key))
	}
	if len(history.Changes) == 0 {
		fmt.Fprintf(&out, "no changes to %.100q in database %d\n", key.Name, key.Database)
	}
	return a.printf("%s\n%s\n", &out, strings.Join(history.Notes(), "\n"))
}

func changesJSON(all []undo.Change) []keyChange {
	changes := make([]keyChange, len(all))
	for i, c := range all {
		command := commandJSON(c.Database, c.Time, c.Args)
		changes[i] = keyChange{archive.FormatTime(c.Time), command, c.OmittedBytes, c.Event}
	}
	return changes
}

func historyJSON(key undo.Key, history *undo.History) map[string]any {
	fields := keyFields(key.Name)
	fields["database"] = key.Database
	fields["changes"] = changesJSON(history.Changes)
	fields["omitted_changes"] = history.Omitted
	fields["since_ms"] = history.Since
	fields["gaps"] = append([]undo.Gap{}, history.Gaps...)
	return fields
}

// changeText formats a change as it would be typed in the shell, followed by any annotations in
// parentheses. It omits the binary payload of RESTORE.
func changeText(c *undo.Change, key undo.Key) string {
	words := make([]string, len(c.Args))
	for i, arg := range c.Args {
		words[i] = quoteWord(string(arg))
	}
	if len(words) > 3 && words[0] == "RESTORE" { // RESTORE key ttl payload
		words[3] = "<serialized value>"
	}
	text := strings.Join(words, " ")
	if c.OmittedBytes > 0 {
		text += fmt.Sprintf("… (%s more)", status.ByteSize(int64(c.OmittedBytes)))
	}
	if c.Database >= 0 && c.Database != key.Database {
		text += fmt.Sprintf("  (in database %d)", c.Database)
	}
	if e := c.Event; e != nil {
		text += fmt.Sprintf("  (event %d: %s", e.ID, e.Command)
		if e.User != "" {
			text += fmt.Sprintf(" by %s from %s", resp.OneLine(e.User), resp.OneLine(e.Client))
		}
		text += ")"
	}
	return text
}

// printValueAt prints the value that key had at the time given by --at.
func (a *app) printValueAt(ctx context.Context, job *historyJob, key undo.Key) error {
	at, err := pastTime("--at", job.at, a.Now())
	if err != nil {
		return err
	}
	past, archived, err := a.openPast(ctx, job.archive, &key)
	if err != nil {
		return err
	}
	target := undo.At(at).Only(&key)
	// Keep the nodes from trimming the change log while the value is being rebuilt. The final
	// argument marks the operation as read-only.
	finish, err := a.retain(ctx, past, target, true)
	if err != nil {
		return err
	}
	defer finish(false)
	plan, err := a.plan(ctx, past, archived, target)
	if err != nil {
		return err
	}
	// The archive does not reach the requested time, so the value is as of the archive's end.
	if _, limited := plan.Complete(); limited {
		a.warnf("the archive ends with %s", plan.Describe())
	}
	if !a.shell {
		a.replies.choose(a.OutTerminal, a.json)
	}
	protocol := a.replies.version
	if a.json {
		// JSON output needs RESP3 types, even if --json applies to only one command in a RESP2
		// shell.
		protocol = 3
	}
	value, err := plan.Value(ctx, key, protocol)
	if err != nil {
		return explainMemory(err)
	}
	return a.printOldValue(key, at, &value)
}

// printOldValue prints a past value of a key. Only the value goes to standard output, so that
// scripts can consume it; its type and expiry go to standard error.
func (a *app) printOldValue(key undo.Key, at time.Time, v *undo.Value) error {
	fields := keyFields(key.Name)
	fields["database"] = key.Database
	fields["time"] = preciseTime(at)
	fields["type"] = v.Type
	state := "was of type " + v.Type
	if v.Reply.Null {
		state = "did not exist"
	}
	if v.ExpireAt != 0 {
		fields["expires"] = archive.FormatTime(v.ExpireAt)
		state += " and was set to expire at " + archive.FormatTime(v.ExpireAt)
	}
	a.informf("at %s, the key %s", preciseTime(at), state)
	if groups := len(v.Groups.Elements); groups > 0 {
		fields["groups"] = json.RawMessage(appendJSON(nil, &v.Groups))
		a.informf("it had %s: add --json to see positions and pending entries", countOf(groups, "consumer group"))
	}
	text := a.formatReply(v.Command, &v.Reply)
	fields["value"] = json.RawMessage(text)
	return a.printTextOrJSON(string(text), fields)
}

// quoteWord formats arg as one word of a command line, quoting it only if necessary.
func quoteWord(arg string) string {
	if arg == "" || strings.ContainsAny(arg, ` "'`) {
		return resp.Quote([]byte(arg))
	}
	return resp.OneLine(arg)
}
