package clientcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file formats a topSample as lines, both for the live view and for printing.

// A topLine is one line of top's output, with the emphasis that it has in the live view.
type topLine struct {
	text string
	tone tone
}

type tone int

const (
	tonePlain tone = iota
	toneHeading
	toneWarning
)

// A topTable is a formatted table. head is never truncated.
type topTable struct {
	head topLine
	rows []topLine
	more bool // the server has omitted rows
}

// clientOrders lists the orders that the key s cycles through. The first is the server's.
var clientOrders = []struct {
	name  string
	value func(*wire.TopClient) float64
}{
	{"backlog and calls", func(*wire.TopClient) float64 { return 0 }},
	{"bytes", func(c *wire.TopClient) float64 { return c.In + c.Out }},
	{"latency", func(c *wire.TopClient) float64 { return c.Latency }},
	{"errors", func(c *wire.TopClient) float64 { return c.Errors }},
	{"connections", func(c *wire.TopClient) float64 { return float64(c.Connections) }},
}

// text returns the sample as top prints it without a terminal.
func (s *topSample) text(width int) string {
	const maxRows = 20
	lines := append([]topLine{s.headline()}, s.findings().rows...)
	for _, t := range s.tables(width, 0) {
		lines = append(lines, t.lines(maxRows)...)
	}
	var out strings.Builder
	for _, l := range lines {
		out.WriteString(l.text + "\n")
	}
	return out.String()
}

// lines returns a blank line, the head and at most maxRows further lines, but always the first row.
func (t topTable) lines(maxRows int) []topLine {
	lines := []topLine{{}, t.head}
	if len(t.rows) <= maxRows && !t.more {
		return append(lines, t.rows...)
	}
	if maxRows <= 1 {
		return append(lines, t.rows[:min(len(t.rows), 1)]...)
	}
	shown := min(len(t.rows), maxRows-1)
	rest := fmt.Sprintf("  and %d more", len(t.rows)-shown)
	if t.more {
		rest = "  and more"
	}
	return append(append(lines, t.rows[:shown]...), topLine{text: rest})
}

func (s *topSample) headline() topLine {
	var calls, errors float64
	var connections, unknown int
	for _, server := range s.Servers {
		calls += server.Calls
		errors += server.Errors
		connections += server.Connections
		if server.Unknown != "" {
			unknown++
		}
	}
	load := fmt.Sprintf("%s calls/s, %s errors/s, %s", shortNumber(calls), shortNumber(errors),
		countOf(connections, "connection"))
	if unknown == len(s.Servers) {
		load = "load unknown"
	} else if unknown > 0 {
		load += ", without " + countOf(unknown, "server")
	}
	verdict := s.Verdict
	if slices.ContainsFunc(s.Findings, func(f health.Finding) bool { return f.Urgency() != health.Notice }) {
		verdict += ", needs attention"
	}
	return topLine{fmt.Sprintf("%s  health: %s  %s", s.Time.Format(time.TimeOnly), verdict, load), toneHeading}
}

// findings returns what is wrong with the cluster, and which servers did not report their load.
func (s *topSample) findings() (t topTable) {
	t.head = topLine{"  findings", toneHeading}
	if s.HealthError != "" {
		t.rows = append(t.rows, topLine{text: "· the health is unknown: " + resp.OneLine(s.HealthError)})
	}
	for _, f := range s.Findings {
		line := topLine{resp.OneLine(style{}.finding(&f)), toneWarning}
		if f.Urgency() == health.Notice {
			line.tone = tonePlain
		}
		t.rows = append(t.rows, line)
	}
	for _, server := range s.Servers {
		if server.Unknown != "" {
			text := fmt.Sprintf("! the load of %s is unknown: %s", serverName(&server), server.Unknown)
			t.rows = append(t.rows, topLine{resp.OneLine(text), toneWarning})
		}
	}
	return t
}

// tables returns the tables of servers, clients, commands and keys. order is an index into
// clientOrders.
func (s *topSample) tables(width, order int) []topTable {
	loadColumns := []column{{head: "calls/s"}, {head: "errors/s"}, {head: "latency"}, {head: "slowest"}}
	load := func(l wire.Load) []string {
		return []string{shortNumber(l.Calls), shortNumber(l.Errors), latencyText(l.Latency), latencyText(l.MaxLatency)}
	}
	usageColumns := slices.Concat([]column{{head: "conns"}}, loadColumns, []column{{head: "bytes/s"}, {head: "backlog"}})
	usage := func(l wire.Load, t wire.Traffic) []string {
		return slices.Concat([]string{strconv.Itoa(t.Connections)}, load(l),
			[]string{status.ByteSize(t.In + t.Out), status.ByteSize(t.Backlog())})
	}
	// A narrow terminal needs its space for the names.
	var omit []string
	if width < 130 {
		omit = append(omit, "slowest", "servers")
	}
	if width < 100 && clientOrders[order].name == "bytes" {
		omit = append(omit, "errors/s")
	} else if width < 100 {
		omit = append(omit, "bytes/s")
	}
	format := func(columns []column, rows [][]string, hidden string) topTable {
		for _, head := range omit {
			if i := slices.IndexFunc(columns, func(c column) bool { return c.head == head }); i >= 0 {
				columns = slices.Delete(columns, i, i+1)
				for r := range rows {
					rows[r] = slices.Delete(rows[r], i, i+1)
				}
			}
		}
		return newTopTable(width, columns, rows, hidden)
	}

	var serverRows, clientRows, commandRows, keyRows [][]string
	for _, server := range s.Servers {
		figures := usage(server.Load, server.Traffic)
		if server.Unknown != "" {
			figures = slices.Repeat([]string{"?"}, len(figures))
		}
		serverRows = append(serverRows, append([]string{resp.OneLine(serverName(&server))}, figures...))
	}
	clients := slices.Clone(s.Clients)
	value := clientOrders[order].value
	slices.SortStableFunc(clients, func(a, b wire.TopClient) int { return cmp.Compare(value(&b), value(&a)) })
	clientColumns := slices.Concat([]column{flexible("client", 11), flexible("user", 4), flexible("host", 11)},
		usageColumns, []column{flexible("servers", 7)})
	for _, c := range clients {
		clientRows = append(clientRows, slices.Concat([]string{cmp.Or(c.Name, "–"), cmp.Or(c.User, "–"), c.Host},
			usage(c.Load, c.Traffic), []string{resp.OneLine(strings.Join(c.Servers, ", "))}))
	}
	for _, c := range s.Commands {
		commandRows = append(commandRows, append([]string{c.Name}, load(c.Load)...))
	}
	for _, k := range s.Keys {
		keyRows = append(keyRows, []string{k.Name, shortNumber(k.Reads), shortNumber(k.Writes)})
	}

	clientTable := format(clientColumns, clientRows, s.ClientsHidden)
	clientTable.more = s.MoreClients
	for i := range clients {
		if clients[i].Backlog() >= wire.LargeBacklog {
			clientTable.rows[i].tone = toneWarning
		}
	}
	return []topTable{
		format(append([]column{flexible("server", 8)}, usageColumns...), serverRows, ""),
		clientTable,
		format(append([]column{flexible("command", 8)}, loadColumns...), commandRows, ""),
		format([]column{flexible("key", 8), {head: "reads/s"}, {head: "writes/s"}}, keyRows, s.KeysHidden),
	}
}

// newTopTable formats a table. hidden, if not empty, says why it has no rows.
func newTopTable(width int, columns []column, rows [][]string, hidden string) topTable {
	var cells [][]cell
	for _, row := range rows {
		cells = append(cells, plainCells(row...))
	}
	lines := strings.Split(strings.TrimSuffix(layout{width: width}.table(columns, cells), "\n"), "\n")
	if hidden != "" {
		lines = append(lines, "  hidden: "+hidden)
	} else if len(rows) == 0 {
		lines = append(lines, "  none reported")
	}
	t := topTable{head: topLine{lines[0], toneHeading}}
	for _, text := range lines[1:] {
		t.rows = append(t.rows, topLine{text: text})
	}
	return t
}

func serverName(s *wire.TopServer) string {
	if s.Router {
		return "router " + s.Name
	}
	return s.Name
}

// shortNumber rounds a number. A small one keeps a decimal, so that it is not mistaken for zero.
func shortNumber(n float64) string {
	if n > 0 && n < 9.95 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}

func latencyText(seconds float64) string {
	switch {
	case seconds == 0:
		return "–"
	case seconds < 1e-3:
		return shortNumber(seconds*1e6) + " µs"
	case seconds < 1:
		return shortNumber(seconds*1e3) + " ms"
	}
	return shortNumber(seconds) + " s"
}
