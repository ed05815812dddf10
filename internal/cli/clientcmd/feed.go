package clientcmd

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// printFeed prints the transactions in the cluster's change feed, the ordered stream of all
// committed writes. If filter is not nil, it prints only the commands that match. It stops after
// limit transactions, unless limit is 0.
func (a *app) printFeed(ctx context.Context, from, since string, filter *undo.Filter, limit int) error {
	feed, err := a.openFeed(ctx, from, since)
	if err != nil {
		return err
	}
	transactions := feed.Transactions(ctx)
	if filter != nil {
		transactions = filterFeed(transactions, filter)
	}
	return printStream(transactions, limit, func(t *client.FeedTransaction, n int) error {
		if a.json {
			return a.printJSON(transactionJSON(t, feed.Position()))
		}
		return a.printTransaction(t, n)
	})
}

// filterFeed removes the commands that the filter does not select, and skips transactions that have
// none left.
func filterFeed(
	all iter.Seq2[client.FeedTransaction, error], filter *undo.Filter,
) iter.Seq2[client.FeedTransaction, error] {
	excluded := func(c client.FeedCommand) bool { return !filter.Selects(c.Database, c.Args) }
	return func(yield func(client.FeedTransaction, error) bool) {
		for t, err := range all {
			t.Commands = slices.DeleteFunc(t.Commands, excluded)
			if err == nil && len(t.Commands) == 0 {
				continue
			}
			if !yield(t, err) {
				return
			}
		}
	}
}

// openFeed opens the change feed at the position given by --from, at the time given by --since, or
// by default at the current end.
func (a *app) openFeed(ctx context.Context, from, since string) (*client.Feed, error) {
	if since != "" {
		return a.feedSince(ctx, since)
	}
	db, err := a.selectedDB(ctx)
	if err != nil {
		return nil, err
	}
	a.warnOfUnreachableLeaders(ctx, db)
	if from != "" {
		return db.Feed(ctx, client.After(from))
	}
	return db.Feed(ctx)
}

// feedSince opens the change feed at a time in the past. If the change log, the nodes' stored
// record of past writes, does not go back that far, it prints a warning and starts at the oldest
// available time.
//
// A feed starts at a log index in each partition, so the time has to be translated. feedSince
// reuses the planning step of the undo command for this. The plan for restoring a given time
// specifies how far each partition must be replayed, and the feed starts at exactly that point.
func (a *app) feedSince(ctx context.Context, since string) (*client.Feed, error) {
	at, err := pastTime("--since", since, a.Now())
	if err != nil {
		return nil, err
	}
	past, _, err := a.openPast(ctx, "", nil)
	if err != nil {
		return nil, err
	}
	// Start one millisecond earlier, so that writes made exactly at that time are included.
	target := undo.At(at.Add(-time.Millisecond))
	if !past.Allows(target) {
		oldest := time.UnixMilli(max(past.Oldest, restorableRange(past).SinceMs))
		a.warnf("the change log goes back only to %s; starting there", preciseTime(oldest))
		target = undo.At(oldest)
	}
	// Keep the nodes from trimming the change log until the feed is open. The final argument marks
	// the operation as read-only.
	finish, err := a.retain(ctx, past, target, true)
	if err != nil {
		return nil, err
	}
	defer finish(false)
	plan, err := a.plan(ctx, past, nil, target)
	if err != nil {
		return nil, err
	}
	return plan.Feed()
}

// feedLine is the JSON form of a transaction.
type feedLine struct {
	Time     string        `json:"time"`
	Commands []feedCommand `json:"commands"`
	Position string        `json:"position"`
}

// feedCommand is the JSON form of a command. It uses Args if all arguments are valid UTF-8, and
// ArgsBase64 otherwise.
type feedCommand struct {
	Database   *int     `json:"db,omitempty"`
	TimeMs     int64    `json:"time_ms"`
	Args       []string `json:"args,omitempty"`
	ArgsBase64 [][]byte `json:"args_base64,omitempty"`
}

func transactionJSON(t *client.FeedTransaction, position string) feedLine {
	line := feedLine{Time: preciseTime(t.Time), Position: position}
	for _, c := range t.Commands {
		line.Commands = append(line.Commands, commandJSON(c.Database, c.Time.UnixMilli(), c.Args))
	}
	return line
}

func commandJSON(database int, timeMs int64, args [][]byte) feedCommand {
	out := feedCommand{TimeMs: timeMs}
	// FLUSHALL and SWAPDB belong to no single database and have a negative number.
	if database >= 0 {
		out.Database = &database
	}
	if slices.ContainsFunc(args, func(arg []byte) bool { return !utf8.Valid(arg) }) {
		out.ArgsBase64 = args // encoding/json encodes []byte as base64
	} else {
		out.Args = resp.Words(args)
	}
	return out
}

// printTransaction prints one line for each command of t, which is the nth transaction of the
// output. In a pipe, the fields are separated by tabs. On a terminal, each line starts with the
// time and is truncated to fit.
func (a *app) printTransaction(t *client.FeedTransaction, n int) error {
	var out []byte
	for _, c := range t.Commands {
		db := "-"
		if c.Database >= 0 {
			db = strconv.Itoa(c.Database)
		}
		if !a.OutTerminal {
			out = fmt.Appendf(out, "%d\t%s", n, db)
			for _, arg := range c.Args {
				out = appendEscaped(append(out, '\t'), arg)
			}
			out = append(out, '\n')
			continue
		}
		head := fmt.Sprintf("%s  #%d  db %s ", t.Time.Format(time.TimeOnly), n, db)
		words := ""
		// No more arguments or bytes than the terminal's width can be visible, so avoid formatting
		// the rest.
		for _, arg := range c.Args[:min(len(c.Args), a.Width())] {
			words += " " + resp.OneLine(arg[:min(len(arg), a.Width())])
		}
		out = fmt.Appendf(out, "%s%s\n", a.outStyle().dim(head), shorten(words, max(a.Width()-len(head), 20)))
	}
	_, err := a.Out.Write(out)
	return err
}
