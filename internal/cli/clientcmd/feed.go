package clientcmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// printFeed prints the transactions of the whole cluster. limit is their number; 0: no limit.
func (a *app) printFeed(ctx context.Context, db *client.Client, options []client.Option, limit int) error {
	feed, err := db.Feed(ctx, options...)
	if err != nil {
		return err
	}
	return printStream(feed.Transactions(ctx), limit, func(t *client.Transaction, n int) error {
		if a.json {
			return a.printJSON(transactionJSON(t, feed.Position()))
		}
		return a.printTransaction(t, n)
	})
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
		out := feedCommand{TimeMs: c.Time.UnixMilli()}
		if c.Database >= 0 {
			out.Database = &c.Database
		}
		if slices.ContainsFunc(c.Args, func(arg []byte) bool { return !utf8.Valid(arg) }) {
			out.ArgsBase64 = c.Args // package json encodes them
		} else {
			out.Args = resp.Words(c.Args)
		}
		line.Commands = append(line.Commands, out)
	}
	return line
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
