package rows

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// jobsRow is the throughput of real job queues. test/programs has their libraries and starts the
// servers; ours is always built from the repository.
func jobsRow() Row {
	return Row{
		Name:  "jobs",
		Title: "jobs through asynq and bullmq, three nodes",
		Run: func(ctx context.Context, env *Env) ([]stats.Result, error) {
			redis, err := peer.Redis8.Find(ctx, env.Installed, env.Log)
			if err != nil {
				return nil, err
			}
			prefix := filepath.Dir(filepath.Dir(redis.(peer.Redis).Program))
			args := fmt.Sprintf("ARGS=--rate %v --rounds %d", env.measureFor(), env.Rounds)
			out, err := exec.CommandContext(ctx, "make", "-s", "-C", env.Repository,
				"programs-rate", "REDIS="+prefix, args).CombinedOutput()
			if err != nil {
				return nil, fmt.Errorf("make programs-rate: %w\n%s", err, out)
			}
			return parseJobs(string(out), env.Rounds)
		},
	}
}

// parseJobs reads the output of make programs-rate.
func parseJobs(out string, rounds int) (results []stats.Result, err error) {
	for _, queue := range []string{"asynq", "bullmq"} {
		r := stats.Result{
			Row:    "jobs",
			Work:   queue + ", every write synced: three nodes, Redis with an asynchronous replica",
			Metric: "throughput",
			Unit:   "jobs/s",
		}
		for line := range strings.Lines(out) {
			fields := strings.Split(line, "\t")
			if len(fields) != 4 || fields[0] != queue {
				continue
			}
			switch rate, err := strconv.ParseFloat(fields[2], 64); {
			case err != nil:
				return nil, err
			case strings.HasPrefix(fields[1], "VegaDB"):
				r.Ours = append(r.Ours, rate)
			default:
				r.Peer, r.Theirs = fields[1], append(r.Theirs, rate)
			}
		}
		if len(r.Ours) != rounds || len(r.Theirs) != rounds {
			return nil, fmt.Errorf("make programs-rate has not printed %d rounds of %s:\n%s", rounds, queue, out)
		}
		results = append(results, r)
	}
	return results, nil
}
