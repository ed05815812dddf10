package clientcmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// checkText formats the result of "vega-client check", which records concurrent requests to a live
// cluster and then searches for an order of them that explains every reply. The verdict is legal if
// there is such an order, illegal if there is none, and unknown if the search reached its limits.
//
// The report lists the operation counts, followed by the verdict on the guarantee of the chosen
// consistency level (r.Promised). For the weaker levels, it also reports whether the reads happened
// to be linearizable (r.AsLinearizable).
func checkText(f *checkFlags, r *checker.Result, s style) string {
	var out strings.Builder
	fmt.Fprintf(&out,
		"%s operations on %s keys in %s by %d callers, %s reads: %s ok, %s failed, %s with unknown outcome\n",
		status.Thousands(r.Promised.Ops), status.Thousands(r.Promised.Keys),
		inSeconds(r.Took.Seconds()), f.callers, f.consistency,
		status.Thousands(r.Promised.OK), status.Thousands(r.Promised.Failed),
		status.Thousands(r.Promised.Unknown))
	fmt.Fprintf(&out, "longest time without a response: %s\n", r.Silence.Round(time.Millisecond))
	if r.Full {
		out.WriteString(
			"stopped early because the history was full: use a lower --rate or a shorter --duration\n")
	}
	if r.Unread > 0 {
		out.WriteString(s.yellow(fmt.Sprintf("%s keys could not be read at the end, so lost writes to them "+
			"may have gone undetected\n",
			status.Thousands(r.Unread))))
	}
	fmt.Fprintf(&out, "%s: %s\n", verdictText(r.Promised.Verdict, s), describeGuarantee(f, r.Promised.Verdict))
	writeProblems(&out, &r.Promised)
	if strict := r.AsLinearizable; strict != nil {
		switch strict.Verdict {
		case lincheck.Legal:
			out.WriteString("the reads were also linearizable\n")
		case lincheck.Illegal:
			fmt.Fprintf(&out, "%s, which is allowed for %s reads. Example:\n",
				s.bold("not linearizable"), f.consistency)
			// These violations are allowed, so show only the first and count the rest.
			example := *strict
			example.MoreProblems += max(len(strict.Problems)-1, 0)
			example.Problems = strict.Problems[:min(1, len(strict.Problems))]
			writeProblems(&out, &example)
		default:
			out.WriteString("could not determine whether the reads were linearizable\n")
		}
	}
	if r.Transactions != nil {
		writeTransactions(&out, r.Transactions, s)
	}
	writeFooter(&out, f, r)
	return out.String()
}

func writeTransactions(out *strings.Builder, r *checker.TransactionReport, s style) {
	total := r.Total()
	fmt.Fprintf(out, "transactions: %s ok, %s failed, %s with unknown outcome\n",
		status.Thousands(total.OK), status.Thousands(total.Failed), status.Thousands(total.Unknown))
	if forms := r.Untested(); len(forms) > 0 {
		out.WriteString(s.yellow("not checked because they never succeeded: "+strings.Join(forms, ", ")) + "\n")
	}
	fmt.Fprintf(out, "%s: %s\n", verdictText(r.Verdict, s),
		withVerdict("transactions are strictly serializable", r.Verdict))
	out.WriteString(r.Evidence())
}

func verdictText(v lincheck.Verdict, s style) string {
	switch v {
	case lincheck.Legal:
		return s.green("legal")
	case lincheck.Illegal:
		return s.red("illegal")
	}
	return s.yellow("unknown")
}

// describeGuarantee returns a sentence that states whether the guarantee of the chosen consistency
// level held, according to verdict v.
func describeGuarantee(f *checkFlags, v lincheck.Verdict) string {
	level := map[string]string{
		"linearizable": "writes and reads are linearizable",
		"lease":        "writes and lease reads are linearizable",
		"session":      "writes are linearizable, and reads return at least what their caller has seen",
		"bounded":      fmt.Sprintf("writes are linearizable, and reads are at most %s old", f.maxAge),
		"local":        "writes are linearizable, and reads return values that were written",
	}[f.consistency]
	return withVerdict(level, v)
}

// withVerdict rephrases a guarantee to say that it held, was violated, or could not be checked.
func withVerdict(guarantee string, v lincheck.Verdict) string {
	switch v {
	case lincheck.Legal:
		return guarantee
	case lincheck.Illegal:
		return "violated the guarantee that " + guarantee
	}
	return "could not determine whether " + guarantee + " (search limit reached)"
}

// writeProblems writes the counterexamples in r, and lists anything on which the checker gave up.
func writeProblems(out *strings.Builder, r *lincheck.Report) {
	for _, p := range r.Problems {
		out.WriteString(p.String())
	}
	if r.MoreProblems > 0 {
		fmt.Fprintf(out, "and %s more\n", status.Thousands(r.MoreProblems))
	}
	if len(r.Undecided) > 0 {
		fmt.Fprintf(out, "search limit reached for %s\n", strings.Join(r.Undecided, ", "))
	}
}

// writeFooter reports any keys that the check left on the server, and the seed that is needed to
// reproduce the run.
func writeFooter(out *strings.Builder, f *checkFlags, r *checker.Result) {
	if r.Left > 0 {
		why := ""
		if r.Clean != nil {
			why = ": " + plainMessage(r.Clean)
		}
		fmt.Fprintf(out, "%s keys with the prefix %s were left on the server%s\n",
			status.Thousands(r.Left), f.prefix, why)
	}
	fmt.Fprintf(out, "seed %d\n", f.seed)
}

// checkJSON returns the result of a check in the form that --json prints.
func checkJSON(f *checkFlags, r *checker.Result) any {
	return struct {
		Verdict        lincheck.Verdict `json:"verdict"`
		Consistency    string           `json:"consistency"`
		Judge          string           `json:"judge"`
		Seconds        float64          `json:"seconds"`
		LongestSilence float64          `json:"longest_silence_ms"`
		Full           bool             `json:"history_full"`
		Unread         int              `json:"unread"`
		Left           int              `json:"keys_left"`
		Prefix         string           `json:"prefix"`
		Seed           uint64           `json:"seed"`
		Callers        int              `json:"callers"`
		Promised       lincheck.Report  `json:"promised"`
		AsLinearizable *lincheck.Report `json:"as_linearizable,omitempty"`

		Transactions *checker.TransactionReport `json:"transactions,omitempty"`
	}{
		f.verdict(r), f.consistency, f.judge, r.Took.Seconds(),
		float64(r.Silence.Microseconds()) / 1e3, r.Full, r.Unread, r.Left,
		f.prefix, f.seed, f.callers, r.Promised, r.AsLinearizable, r.Transactions,
	}
}
