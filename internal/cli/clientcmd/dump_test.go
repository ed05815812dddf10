//go:build integration || long

package clientcmd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// The workload keeps two invariants: each job exists under exactly one name, and the balances of the
// accounts add up to zero.
const dumpedJobs, dumpedAccounts = 100, 20

// churn renames jobs and transfers amounts between accounts until ctx is done.
func churn(ctx context.Context, c *resptest.Client, r *rand.Rand) {
	var renames [dumpedJobs]int
	for ctx.Err() == nil {
		job := r.IntN(dumpedJobs)
		renames[job]++
		amount := 1 + r.IntN(1000)
		c.DoAll(fmt.Sprintf("RENAME job:%d:%d job:%[1]d:%[3]d", job, renames[job]-1, renames[job]),
			"MULTI",
			fmt.Sprintf("INCRBY account:%d %d", r.IntN(dumpedAccounts), amount),
			fmt.Sprintf("DECRBY account:%d %d", r.IntN(dumpedAccounts), amount),
			"EXEC")
	}
}

// checkInvariants is a script that returns the numbers of job keys and of distinct jobs, and the sum
// of the balances.
const checkInvariants = `local keys, seen, jobs, sum = redis.call('keys', 'job:*'), {}, 0, 0
for _, key in ipairs(keys) do
	local job = redis.call('get', key)
	if not seen[job] then seen[job], jobs = true, jobs + 1 end
end
for _, key in ipairs(redis.call('keys', 'account:*')) do sum = sum + redis.call('get', key) end
return {#keys, jobs, sum}`

func TestDump_ShowsOneMomentBesideRenamesAndTransactions(t *testing.T) {
	t.Parallel()
	cluster, _ := serveCluster(t, 3)
	router := inprocess.StartRouter(t, cluster.Addrs()).Addr()
	node := serve(t, func(c *vegadb.Config) { c.Partitions = 4 }).env["VEGA_ADDR"]
	restored := serve(t)
	for name, addr := range map[string]string{"node": node, "cluster": cluster.Addrs()[0], "router": router} {
		t.Run(name, func(t *testing.T) {
			c := resptest.Dial(t, addr)
			c.Want("+OK", "FLUSHALL")
			set := []any{"MSET"}
			for job := range dumpedJobs {
				set = append(set, fmt.Sprintf("job:%d:0", job), job)
			}
			for i := range 3000 { // so that reading the data takes several requests
				set = append(set, fmt.Sprint("other:", i), strings.Repeat("x", 100))
			}
			c.Want("+OK", set...)
			ctx, stop := context.WithCancel(t.Context())
			var worker sync.WaitGroup
			defer worker.Wait()
			defer stop()
			r := rand.New(rand.NewPCG(suite.Seed(t), 1))
			worker.Go(func() { churn(ctx, c, r) })
			for round := range suite.Size(6, 60) {
				format := []string{"jsonl", "rdb", "valkey"}[round%3]
				file := filepath.Join(t.TempDir(), "dump")
				testEnv{}.run(t, "--addr", addr, "dump", file, "--format", format).want(t, exitOK, "", "~dumped")
				restored.run(t, "flushall").want(t, exitOK, "OK\n", "")
				restored.run(t, "load", file).want(t, exitOK, "", "~")
				want := fmt.Sprintf("%d\n%[1]d\n0\n", dumpedJobs)
				restored.run(t, "eval", checkInvariants, "0").want(t, exitOK, want, "")
			}
		})
	}
}

func TestDump_MatchesALiveScanOfIdleData(t *testing.T) {
	w := serve(t)
	w.stdin = `set text value ex 1000
		hset hash field value
		set expired value pxat 1
		select 5
		rpush list a b
		acl setuser app on nopass ~* +@all -@admin`
	w.run(t).want(t, exitOK, "~", "")
	for _, flags := range []string{"", "--prefix te", "--prefix list"} {
		dump := strings.Fields("dump - " + flags)
		got := slices.Sorted(strings.Lines(w.run(t, dump...).out))
		want := slices.Sorted(strings.Lines(w.run(t, append(dump, "--live")...).out))
		if !slices.Equal(got, want) {
			t.Errorf("%s printed %q, but %q with --live", dump, got, want)
		}
	}
	w.run(t, "dump", "-", "--limit", "2").want(t, exitOK, "~", "~dumped 2 entries")
	w.run(t, "--user", "app", "-a", "any", "dump", "-").want(t, exitDenied, "", "~add --live")
}

func TestDump_MatchesThePrefixInEveryDatabase(t *testing.T) {
	w := serve(t, func(c *vegadb.Config) { c.Databases = 300 })
	c := resptest.Dial(t, w.env["VEGA_ADDR"])
	c.Want("+OK", "ACL", "SETUSER", "app", "on", "nopass", "~u*", "+@all", "-@admin")
	r := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"u", "v", "3", "\x00db"} // some names resemble another database's keys
	var names []string
	for _, db := range []int{0, 3, 15, 16, 299} {
		c.Want("+OK", "SELECT", db)
		for i := range 20 {
			name := fmt.Sprint(pieces[r.IntN(4)], pieces[r.IntN(4)], pieces[r.IntN(4)], i)
			c.Do("RPUSH", name, "element")
			names = append(names, name)
		}
	}
	for _, prefix := range []string{"u", "u3", "3", "\x00", "\x00db3"} {
		want := len(slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, prefix) }))
		modes := []string{"", "--live"}
		if prefix[0] == 'u' {
			modes = append(modes, "--live --user app -a any")
		}
		for _, mode := range modes {
			got := w.run(t, append([]string{"dump", "-", "--prefix", prefix}, strings.Fields(mode)...)...)
			got.want(t, exitOK, "~", "~")
			if n := strings.Count(got.out, "\n"); n != want {
				t.Errorf("dump --prefix %q %s printed %d entries, want %d", prefix, mode, n, want)
			}
		}
	}
}
