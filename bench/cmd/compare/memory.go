package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file defines the benchmarks that measure how much memory the servers need for the same data.

const (
	memoryData = 512 << 20 // total size of the keys and values
	keyBytes   = 16
	// settleTime is how long the servers are idle before their steady memory is read. Redis's
	// allocator returns unused pages over ten seconds. No server is asked to collect garbage or to
	// purge its allocator, because nobody does that in production.
	settleTime = 10 * time.Second
)

// memoryRow returns a row that stores the same keys and values in fresh servers without a memory
// limit. It reports their resident memory once they have settled, and its peak, which includes the
// garbage and the buffers of the load.
func memoryRow(name, work string, replicas int, compressed bool, generate func(*rand.Rand) string) row {
	var filling sync.Mutex // the sides are filled one at a time, and only their waits overlap
	load := func(ctx context.Context, b *bench, s *side) (round, error) {
		// Each value is compressed separately, so reusing values does not help any server.
		values := generateValues(1000, generate)
		averageSize := len(strings.Join(values, "")) / len(values)
		filling.Lock()
		err := s.store(ctx, b.scaled(memoryData)/(keyBytes+averageSize), values)
		filling.Unlock()
		return func() ([]sample, error) {
			timeutil.Sleep(ctx, time.Duration(b.scaled(int(settleTime))))
			steady, steadyErr := s.residentBytes("VmRSS")
			peak, peakErr := s.residentBytes("VmHWM")
			samples := []sample{{steadyMemory, steady / (1 << 20)}, {peakMemory, peak / (1 << 20)}}
			return samples, errors.Join(steadyErr, peakErr, ctx.Err())
		}, err
	}
	return row{
		name: name, tests: []test{{desc: work, load: load}}, compressed: compressed,
		setup: setup{fsync: "everysec", replicas: replicas},
		fresh: true, together: true, roundTime: 7 * time.Second,
	}
}

// generateValues returns n values, which are the same in every call.
func generateValues(n int, generate func(*rand.Rand) string) []string {
	values := make([]string, n)
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range values {
		values[i] = generate(rng)
	}
	return values
}

// keyName returns a key of keyBytes bytes.
func keyName(number int) string { return fmt.Sprintf("key:%012d", number) }

// store writes the values in turn to the given number of keys of an empty server.
func (s *side) store(ctx context.Context, keys int, values []string) error {
	const keysPerCommand = 50
	err := s.write(ctx, (keys+keysPerCommand-1)/keysPerCommand, func(command int) []string {
		args := append(make([]string, 0, 1+2*keysPerCommand), "MSET")
		first := command * keysPerCommand
		for key := first; key < min(first+keysPerCommand, keys); key++ {
			args = append(args, keyName(key), values[key%len(values)])
		}
		return args
	})
	if err != nil {
		return err
	}
	return s.checkKeys(ctx, keys)
}

// residentBytes returns the largest value of a field in /proc/PID/status among the side's servers.
// VmRSS is a process's resident memory, including its code, and VmHWM is the peak of VmRSS.
func (s *side) residentBytes(field string) (largest float64, _ error) {
	for _, p := range s.processes {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
		if err != nil {
			return 0, err
		}
		var kibibytes float64
		_, value, _ := strings.Cut(string(status), field+":")
		if _, err := fmt.Sscan(value, &kibibytes); err != nil {
			return 0, fmt.Errorf("read %s of process %d: %w", field, p.Pid(), err)
		}
		largest = max(largest, kibibytes*1024)
	}
	return largest, nil
}

// randomBytes returns a generator of incompressible values of the given size.
func randomBytes(size int) func(*rand.Rand) string {
	return func(rng *rand.Rand) string {
		value := make([]byte, size)
		for i := range value {
			value[i] = byte(rng.Uint32())
		}
		return string(value)
	}
}

// anyOrder returns an order with one to nine items.
func anyOrder(rng *rand.Rand) string { return order(rng, 1+rng.IntN(9)) }

// order returns a JSON document like the ones that an online shop caches. The field names repeat,
// but all IDs, numbers and names are random. It contains no spaces, so that it can be part of
// commands.text.
func order(rng *rand.Rand, items int) string {
	name := func() string { return strconv.FormatUint(rng.Uint64N(1<<40), 36) }
	lines := make([]string, items)
	for i := range lines {
		lines[i] = fmt.Sprintf(`{"sku":"%08x","title":"%s-%s-%s","quantity":%d,"price":{"amount":%d,"currency":"EUR"},`+
			`"image_url":"https://cdn.example.com/products/%016x.jpg","discount":null,"requires_shipping":true}`,
			rng.Uint32(), name(), name(), name(), 1+rng.IntN(9), rng.IntN(30_000), rng.Uint64())
	}
	created := time.Unix(1.79e9+rng.Int64N(1e7), 0).UTC().Format(time.RFC3339)
	return fmt.Sprintf(`{"id":"%016x%016x","status":"paid","created_at":"%s","cancelled_at":null,`+
		`"customer":{"id":%d,"first_name":"%s","last_name":"%s","email":"%s@example.com","accepts_marketing":false},`+
		`"shipping_address":{"street":"%s","city":"%s","postal_code":"%05d"},"items":[%s]}`,
		rng.Uint64(), rng.Uint64(), created, rng.IntN(1e7), name(), name(), name(),
		name(), name(), rng.IntN(1e5), strings.Join(lines, ","))
}
