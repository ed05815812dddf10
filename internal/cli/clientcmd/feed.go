package clientcmd

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
)

// printFeed prints the transactions of the whole cluster. limit is their number; 0: no limit. only may be nil.
func (a *app) printFeed(ctx context.Context, from, since string, only *feedFilter, limit int) error {
	feed, err := a.openFeed(ctx, from, since)
	if err != nil {
		return err
	}
	transactions := feed.Transactions(ctx)
	if only != nil {
		transactions = only.apply(transactions)
	}
	return printStream(transactions, limit, func(t *client.Transaction, n int) error {
		if a.json {
			return a.printJSON(transactionJSON(t, feed.Position()))
		}
		return a.printTransaction(t, n)
	})
}

// feedFilter selects the commands that involve a key or a prefix in one database.
type feedFilter struct {
	database int
	key      string
	isPrefix bool
}

func (f *feedFilter) apply(all iter.Seq2[client.Transaction, error]) iter.Seq2[client.Transaction, error] {
	return func(yield func(client.Transaction, error) bool) {
		for t, err := range all {
			t.Commands = slices.DeleteFunc(t.Commands, func(c client.Command) bool { return !f.selects(&c) })
			if err == nil && len(t.Commands) == 0 {
				continue
			}
			if !yield(t, err) {
				return
			}
		}
	}
}

func (f *feedFilter) selects(c *client.Command) bool {
	matches := func(key string) bool { return key == f.key || (f.isPrefix && strings.HasPrefix(key, f.key)) }
	if c.Database == f.database {
		return len(c.Keys) == 0 || slices.ContainsFunc(c.Keys, matches)
	}
	// A few commands reach into another database. Their options contain no other numbers.
	isSelected := func(arg []byte) bool { return string(arg) == strconv.Itoa(f.database) }
	switch c.Name() {
	case "FLUSHALL":
		return true
	case "SWAPDB":
		return slices.ContainsFunc(c.Args, isSelected)
	case "MOVE", "COPY":
		destination := c.Keys[len(c.Keys)-1]
		return matches(destination) && slices.ContainsFunc(c.Args[1+len(c.Keys):], isSelected)
	}
	return false
}

// openFeed starts the change feed at --from, at --since, or now.
func (a *app) openFeed(ctx context.Context, from, since string) (*client.Feed, error) {
	if since != "" {
		return a.feedSince(ctx, since)
	}
	db, err := a.selectedDB(ctx)
	if err != nil {
		return nil, err
	}
	if from != "" {
		return db.Feed(ctx, client.After(from))
	}
	return db.Feed(ctx)
}

func (a *app) feedSince(ctx context.Context, since string) (*client.Feed, error) {
	at, err := pastTime("--since", since, a.Now())
	if err != nil {
		return nil, err
	}
	past, _, err := a.openPast(ctx, "", nil)
	if err != nil {
		return nil, err
	}
	target := undo.At(at.Add(-time.Millisecond))
	if !past.Allows(target) {
		oldest := time.UnixMilli(max(past.Oldest, reachOf(past).SinceMs))
		a.warnf("the change log reaches back only to %s: starting there", preciseTime(oldest))
		target = undo.At(oldest)
	}
	release, err := a.retain(ctx, past, target, true)
	if err != nil {
		return nil, err
	}
	defer release()
	plan, err := a.plan(ctx, past, nil, target)
	if err != nil {
		return nil, err
	}
	return plan.Feed()
}

type feedLine struct {
	Time     string        `json:"time"`
	Commands []feedCommand `json:"commands"`
	Position string        `json:"position"`
}

// feedCommand has Args if all arguments are text, and otherwise ArgsBase64.
type feedCommand struct {
	Database   *int     `json:"db,omitempty"`
	TimeMs     int64    `json:"time_ms"`
	Args       []string `json:"args,omitempty"`
	ArgsBase64 [][]byte `json:"args_base64,omitempty"`
}

func transactionJSON(t *client.Transaction, position string) feedLine {
	line := feedLine{Time: preciseTime(t.Time), Position: position}
	for _, c := range t.Commands {
		line.Commands = append(line.Commands, commandJSON(c.Database, c.Time.UnixMilli(), c.Args))
	}
	return line
}

func commandJSON(database int, timeMs int64, args [][]byte) feedCommand {
	out := feedCommand{TimeMs: timeMs}
	if database >= 0 {
		out.Database = &database
	}
	if slices.ContainsFunc(args, func(arg []byte) bool { return !utf8.Valid(arg) }) {
		out.ArgsBase64 = args // package json encodes them
	} else {
		out.Args = resp.Words(args)
	}
	return out
}

// printTransaction prints a line for each command of the n-th transaction.
func (a *app) printTransaction(t *client.Transaction, n int) error {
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
		for _, arg := range c.Args[:min(len(c.Args), a.Width())] {
			words += " " + resp.OneLine(arg[:min(len(arg), a.Width())])
		}
		out = fmt.Appendf(out, "%s%s\n", a.outStyle().dim(head), shorten(words, max(a.Width()-len(head), 20)))
	}
	_, err := a.Out.Write(out)
	return err
}
