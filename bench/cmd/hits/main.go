// Command hits measures the hit ratios of VegaDB and Redis as caches with the same memory limit.
//
//	make bench-hits
//	make bench-hits ARGS="--redis /usr/bin/redis-server --limit 64"
//
// Both servers get the same sequence of keys. A GET that misses is followed by a SET. The ratio is that
// of the second half of the requests. It prints the table of docs/decisions/0047-eviction-by-generations.md.
//
// Redis records the time of a use in seconds. So the requests have a fixed rate, at which a key stays in
// the cache for many seconds, and all servers run at the same time. The results do not depend on the
// speed of the machine, if it reaches that rate.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/bench/internal/peer"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "hits: %v\n", err)
		os.Exit(1)
	}
}

// workload is a sequence of keys. start returns its generator for a cache of about so many keys.
type workload struct {
	name  string
	start func(r *rand.Rand, keys float64) func() uint64
}

func zipfian(r *rand.Rand, keys float64) func() uint64 {
	return rand.NewZipf(r, 1.1, 10, uint64(20*keys)).Uint64
}

var workloads = []workload{
	{"zipfian", zipfian},
	{"zipfian, one read in three a scan", func(r *rand.Rand, keys float64) func() uint64 {
		popular, scan := zipfian(r, keys), uint64(1<<40)
		return func() uint64 {
			if r.IntN(3) > 0 {
				return popular()
			}
			scan++
			return scan
		}
	}},
	{"keys that are popular for a time", func(r *rand.Rand, keys float64) func() uint64 {
		at := 0.0
		return func() uint64 {
			at += 0.2
			return uint64(at + math.Abs(r.NormFloat64())*keys*0.4)
		}
	}},
}

// experiment has the settings of all measurements.
type experiment struct {
	dir        string
	limitMiB   int
	valueBytes int
	rate       int // reads per second
}

type result struct {
	ratio float64
	keys  int64
	err   error
}

func run(ctx context.Context) (err error) {
	var x experiment
	flag.IntVar(&x.limitMiB, "limit", 32, "memory limit in MiB")
	flag.IntVar(&x.valueBytes, "value", 2000, "bytes of a value")
	flag.IntVar(&x.rate, "rate", 2000, "reads per second and server")
	server := flag.String("server", "", "a vega-server to measure (default: build one from the repository)")
	other := flag.String("redis", "", "a redis-server to measure (default: install Redis 8)")
	repository := flag.String("repository", "..", "root of the repository")
	flag.Parse()
	x.dir, err = os.MkdirTemp("", "hits-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(x.dir)) }()
	if *server == "" {
		*server = filepath.Join(x.dir, "vega-server")
		if err := peer.BuildServer(ctx, *repository, *server); err != nil {
			return err
		}
	}
	kinds := []peer.Kind{peer.Vega{Program: *server}, nil}
	if *other != "" {
		kinds[1] = peer.Redis{Program: *other, Called: "Redis " + peer.Version(ctx, *other, "--version")}
	} else {
		log := func(format string, args ...any) { fmt.Printf(format+"\n", args...) }
		kinds[1], err = peer.Redis8.Find(ctx, filepath.Join(*repository, "bench", "results", "programs"), log)
		if err != nil {
			return err
		}
	}
	return x.table(ctx, kinds)
}

// table measures each policy, workload and server, and prints the results in Markdown.
func (x *experiment) table(ctx context.Context, kinds []peer.Kind) error {
	policies := []string{"allkeys-lru", "allkeys-lfu"}
	results := make([][2]result, len(policies)*len(workloads))
	var all sync.WaitGroup
	for row := range results {
		for column, kind := range kinds {
			s, err := kind.Start(ctx, x.dir, peer.InMemory)
			if err != nil {
				results[row][column].err = err
				continue
			}
			all.Go(func() {
				r := x.measure(ctx, s, policies[row/len(workloads)], workloads[row%len(workloads)])
				r.err = errors.Join(r.err, s.Stop(false))
				results[row][column] = r
			})
		}
	}
	all.Wait()
	fmt.Printf("| policy | reads | %s | keys | %s | keys |\n", kinds[0].Name(), kinds[1].Name())
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	for row, r := range results {
		if err := errors.Join(r[0].err, r[1].err); err != nil {
			return err
		}
		fmt.Printf("| %s | %s | %.3f | %d | %.3f | %d |\n",
			policies[row/len(workloads)], workloads[row%len(workloads)].name,
			r[0].ratio, r[0].keys, r[1].ratio, r[1].keys)
	}
	return nil
}

const (
	readsPerKey = 16  // of the cache's size
	batch       = 100 // reads in one pipeline
)

func (x *experiment) measure(ctx context.Context, s *peer.Server, policy string, w workload) (r result) {
	c := s.Client()
	defer c.Close()
	limit := x.limitMiB << 20
	r.err = c.Do(ctx, "CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", policy).Err()
	if r.err != nil {
		return r
	}
	keys := limit / x.valueBytes
	next, value := w.start(rand.New(rand.NewPCG(1, 2)), float64(keys)), strings.Repeat("v", x.valueBytes)
	pace := time.NewTicker(time.Second * batch / time.Duration(x.rate))
	defer pace.Stop()
	batches := keys * readsPerKey / batch
	hits := 0
	reads := 0
	for i := range batches {
		<-pace.C
		found, err := readThrough(ctx, c, next, value)
		if err != nil {
			return result{err: fmt.Errorf("%s, %s: %w", s.Name, policy, err)}
		}
		if i >= batches/2 {
			hits, reads = hits+found, reads+batch
		}
	}
	r.ratio = float64(hits) / float64(reads)
	r.keys, r.err = c.DBSize(ctx).Result()
	return r
}

// readThrough reads a batch of keys, writes those that are missing, and returns the number of the others.
func readThrough(ctx context.Context, c *redis.Client, next func() uint64, value string) (found int, err error) {
	reads, writes := c.Pipeline(), c.Pipeline()
	var names [batch]string
	for i := range names {
		names[i] = "key:" + strconv.FormatUint(next(), 10)
		reads.Get(ctx, names[i])
	}
	replies, _ := reads.Exec(ctx) // each reply has its error
	for i, reply := range replies {
		switch err := reply.Err(); {
		case err == nil:
			found++
		case errors.Is(err, redis.Nil):
			writes.Set(ctx, names[i], value, 0)
		default:
			return 0, err
		}
	}
	_, err = writes.Exec(ctx)
	return found, err
}
