package clientcmd

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file implements the check command, which runs a concurrent workload against a live cluster,
// records every request and reply, and verifies that this history is consistent with the
// guarantees. Package checker does the work, and checkreport.go formats the result.

// checkFlags holds the flags of the check command.
type checkFlags struct {
	consistency string
	duration    time.Duration
	callers     int
	keys        int
	rate        float64
	maxAge      time.Duration
	judge       string
	prefix      string
	seed        uint64
	keep        bool
	txns        bool
	historyFile string
	htmlFile    string
}

// Values of --judge, which selects the verdict that determines the exit code.
const (
	judgeLevel  = "level"
	judgeStrict = "linearizable"
)

func (a *app) checkCommand() *cobra.Command {
	var f checkFlags
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Test the server's consistency guarantees while you inject faults",
		Long: `Test whether a server or cluster upholds its consistency guarantees.

Concurrent callers put, get, delete, compare-and-put and increment keys under a fresh prefix,
and record every reply. While they run, you can inject faults: kill a node, pause it, disconnect
it from the network, or add a new node. At the end, every key is read once more and the recorded
history is given one of these verdicts:

  legal      every reply is consistent with the guarantees
  illegal    a guarantee was violated; the shortest counterexample is printed (exit code 9)
  unknown    the checker reached its search limits (exit code 11)

--consistency sets the consistency level of the reads, which determines what they may return:

  linearizable, lease   the latest write
  session               a value at least as recent as any that the caller has seen
  bounded               a value no more than --max-age out of date
  local                 any earlier write

For the last three levels, the report also shows whether the reads happened to be linearizable.
With --judge linearizable, that result determines the exit code.

--transactions adds the same number of callers again. They send multi-key requests (EXEC, WATCH,
Transact, scripts, MSET, MGET, RENAME, LMOVE and BLPOP), which must be strictly serializable. To
keep their keys in one partition, put a hash tag in --prefix.

Press Ctrl-C to stop early and check the history recorded so far. The keys are deleted afterward,
unless the check finds a problem with them.`,
		Example: `  vega-client check
  vega-client check --duration 1m      # kill -9 a node while it runs
  vega-client check --transactions
  vega-client check --consistency local --judge linearizable --duration 1m
  vega-client check --rate 0 --callers 64 --keys 32 --history history.json
  vega-client check --duration 0       # run until Ctrl-C`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("seed") {
				// Keep the seed small enough to be exact in JSON and easy to type.
				f.seed = a.Seed() >> 12
			}
			o, err := f.options(a)
			if err != nil {
				return err
			}
			return a.check(cmd.Context(), &f, o)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.consistency, "consistency", "linearizable",
		"consistency `LEVEL` for reads: linearizable, lease, session, bounded or local")
	flags.DurationVarP(&f.duration, "duration", "d", 10*time.Second, "how long to send requests; 0 runs until Ctrl-C")
	flags.IntVarP(&f.callers, "callers", "c", 8, "number of concurrent callers; each sends one request at a time")
	flags.IntVar(&f.keys, "keys", 8, "number of registers in use at a time, plus the same number of counters")
	flags.Float64Var(&f.rate, "rate", 1000,
		"approximate total requests per second; 0 sends as fast as replies arrive")
	flags.DurationVar(&f.maxAge, "max-age", time.Second, "maximum staleness of a bounded read")
	flags.StringVar(&f.judge, "judge", judgeLevel,
		"`WHAT` determines the exit code: level (the guarantee of --consistency) or linearizable")
	flags.StringVar(&f.prefix, "prefix", "check:", "key `PREFIX`; the seed and the current time are appended")
	flags.Uint64Var(&f.seed, "seed", 0,
		"random seed, to reproduce the requests of an earlier run (default: chosen at random and printed)")
	flags.BoolVar(&f.txns, "transactions", false, "also check multi-key requests")
	flags.BoolVar(&f.keep, "keep", false, "do not delete the keys at the end")
	flags.StringVar(&f.historyFile, "history", "", "write all requests and replies to `FILE`, one JSON object per line")
	flags.StringVar(&f.htmlFile, "html", "", "write an HTML visualization of the first illegal history to `FILE`")
	return cmd
}

// options validates the flags and converts them to checker options. As a side effect, it makes
// f.prefix unique to this run.
func (f *checkFlags) options(a *app) (o checker.Options, err error) {
	var level lincheck.Level
	switch f.consistency {
	case "linearizable":
	case "lease", "session", "bounded", "local":
		level = lincheck.Level(f.consistency)
	default:
		return o, usagef("--consistency %s: use linearizable, lease, session, bounded or local", f.consistency)
	}
	switch {
	case f.judge != judgeLevel && f.judge != judgeStrict:
		return o, usagef("--judge %s: use %s or %s", f.judge, judgeLevel, judgeStrict)
	case f.callers < 1 || f.callers > 1000:
		return o, usagef("--callers %d: must be from 1 to 1000", f.callers)
	case f.keys < 1 || f.keys > 10_000:
		return o, usagef("--keys %d: must be from 1 to 10000", f.keys)
	case f.duration < 0 || f.rate < 0 || f.maxAge <= 0:
		return o, usagef("--duration and --rate must not be negative, and --max-age must be positive")
	}
	// Use a new prefix for each run. Otherwise, keys left over from a run with the same seed would
	// look like lost writes.
	f.prefix += fmt.Sprintf("%d-%s:", f.seed, strconv.FormatInt(a.Now().UnixMilli(), 36))
	w := lincheck.Workload{
		Seed: f.seed, Clients: f.callers, Keys: f.keys, Levels: []lincheck.Level{level}, MaxAge: f.maxAge,
		Timeout: a.timeout, Prefix: f.prefix,
	}
	if f.rate > 0 {
		// The rate is a total for all callers, so each one sends a request every callers/rate
		// seconds.
		w.Pause = time.Duration(float64(f.callers) / f.rate * float64(time.Second))
	}
	return checker.Options{Workload: w, For: f.duration, Keep: f.keep}, nil
}

func (a *app) check(ctx context.Context, f *checkFlags, o checker.Options) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	if f.txns {
		o.Dial, err = a.anyNodeDialer(db)
		if err != nil {
			return err
		}
	}
	line := a.statusLine()
	show := func(text string) { a.showOrPrint(line, text) }
	o.OnTick = func(t checker.Tick) { show(a.checkTick(t, f.duration)) }
	o.OnPhase = func(p checker.Phase) {
		if p != checker.Working {
			show(string(p))
		}
	}
	a.informf(a.errStyle().dim("checking %s, %s reads, keys %s…, seed %d; press Ctrl-C to stop early"),
		a.conn.address, f.consistency, f.prefix, f.seed)
	r, err := checker.Run(ctx, db, o)
	line.erase()
	if err != nil {
		return err
	}
	if a.json {
		writeJSON(a.Out, checkJSON(f, r))
	} else {
		a.print(checkText(f, r, a.outStyle()))
	}
	if err := f.writeFiles(r); err != nil {
		return err
	}
	return f.exitError(r)
}

// anyNodeDialer returns a function that opens a RESP connection to a randomly chosen node.
func (a *app) anyNodeDialer(db *client.Client) (func(context.Context) (net.Conn, error), error) {
	o, err := a.options(a.timeout)
	return func(ctx context.Context) (net.Conn, error) {
		addresses := slices.Clone(o.Addresses)
		// Fetch the topology for every connection, so that nodes added during the check are used
		// too.
		if t, err := db.Topology(ctx); err == nil && len(t.Nodes) > 1 {
			for _, n := range t.Nodes {
				addresses = append(addresses, n.Address)
			}
		}
		server := redisServer(o, addresses[rand.IntN(len(addresses))])
		r, err := dialOne(ctx, &server, [][]string{{"PING"}})
		if err != nil {
			return nil, err
		}
		return r.conn.Conn, nil
	}, err
}

// exitError returns an error that carries the exit code for the verdict selected by --judge, or nil
// if the check passed.
func (f *checkFlags) exitError(r *checker.Result) error {
	switch verdict := f.verdict(r); {
	case verdict == lincheck.Illegal:
		return &silentError{exitCheck}
	case verdict != lincheck.Legal || r.Unread > 0:
		return &silentError{exitUndecided}
	}
	return nil
}

// verdict returns the worse of the verdicts for single-key operations and for transactions.
func (f *checkFlags) verdict(r *checker.Result) lincheck.Verdict {
	verdict := f.decidingReport(r).Verdict
	if r.Transactions != nil && r.Transactions.Verdict != lincheck.Legal && verdict != lincheck.Illegal {
		return r.Transactions.Verdict
	}
	return verdict
}

// decidingReport returns the report that --judge selects.
func (f *checkFlags) decidingReport(r *checker.Result) *lincheck.Report {
	if f.judge == judgeStrict && r.AsLinearizable != nil {
		return r.AsLinearizable
	}
	return &r.Promised
}

// checkTick formats the progress line for a check that is to run for the given duration.
func (a *app) checkTick(t checker.Tick, total time.Duration) string {
	text := fmt.Sprintf("%4.0f s  %s ok, %s failed, %s unknown",
		t.Elapsed.Seconds(), status.Thousands(t.OK), status.Thousands(t.Failed), status.Thousands(t.Unknown))
	if total > 0 {
		text = bar(float64(t.Elapsed)/float64(total)) + "  " + text
	}
	if t.Silent > 0 {
		text += a.errStyle().yellow(fmt.Sprintf("  no response for %.0f s", t.Silent.Seconds()))
	}
	return text
}

// writeFiles writes the files requested with --history and --html.
func (f *checkFlags) writeFiles(r *checker.Result) error {
	if f.historyFile != "" {
		if err := createFile(f.historyFile, func(w io.Writer) error { return writeHistory(w, r) }); err != nil {
			return fmt.Errorf("--history: %w", err)
		}
	}
	problems := f.decidingReport(r).Problems
	if f.htmlFile == "" || len(problems) == 0 {
		return nil
	}
	if err := createFile(f.htmlFile, problems[0].WriteHTML); err != nil {
		return fmt.Errorf("--html: %w", err)
	}
	return nil
}

func writeHistory(w io.Writer, r *checker.Result) error {
	out := bufio.NewWriter(w) // Flush returns the first write error
	for _, op := range r.History {
		writeJSON(out, op)
	}
	if r.Transactions != nil {
		for _, t := range r.Transactions.History {
			writeJSON(out, t)
		}
	}
	return out.Flush()
}
