package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file defines the benchmarks that measure how much data fits in a container.

const containerBytes = 1 << 30

// capacityRow returns a row that fills fresh servers with the values that generate returns. Each
// server runs in its own memory-limited container.
func capacityRow(name, work string, replicas int, compressed bool, generate func(*rand.Rand) string) row {
	fill := func(ctx context.Context, _ *bench, s *side) (round, error) {
		// Each value is compressed separately, so reusing values does not help any server.
		values := make([]string, 1000)
		rng := rand.New(rand.NewPCG(1, 1))
		for i := range values {
			values[i] = generate(rng)
		}
		return func() ([]sample, error) {
			bytes, err := s.fillUntilOOM(ctx, replicas, values)
			return []sample{{capacity, float64(bytes) / (1 << 20)}}, err
		}, nil
	}
	return row{
		name: name, tests: []test{{desc: work, load: fill}}, compressed: compressed,
		setup: setup{snapshots: true, replicas: replicas, inContainers: true},
		fresh: true, roundTime: 10 * time.Second,
	}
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

// fillUntilOOM writes the values in turn to new keys until the first OOM error, and returns the
// total size of the stored keys and values in bytes.
func (s *side) fillUntilOOM(ctx context.Context, replicas int, values []string) (int64, error) {
	const keyBytes, keysPerCommand, batchBytes = 16, 50, 1 << 20
	c, err := s.flushAll(ctx)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	size := len(strings.Join(values, "")) / len(values) // on average
	// Send about 1 MiB of data per pipeline of MSET commands.
	pipeline := batchBytes / (keysPerCommand * (keyBytes + size))
	full := false
	for first := 0; !full; first += pipeline * keysPerCommand {
		err := clustertest.Poll(ctx, func() error {
			for command := range pipeline {
				args := append(make([]string, 0, 1+2*keysPerCommand), "MSET")
				for i := range keysPerCommand {
					key := first + command*keysPerCommand + i
					args = append(args, fmt.Sprintf("key:%012d", key), values[key%len(values)])
				}
				c.Send(args...)
			}
			_, err := c.AwaitReplies(pipeline)
			serverErr, rejected := errors.AsType[resp.ServerError](err)
			full = serverErr.Class() == "OOM"
			switch {
			case err == nil, full:
				return nil
			case rejected:
				return err // retry the batch, for example after a slow disk caused a timeout
			}
			return clustertest.Stop(err)
		})
		if err == nil && s.cluster == nil { // keep Redis from spending memory on buffers for lagging replicas
			_, err = c.Do("WAIT", fmt.Sprint(replicas), "0")
		}
		if err != nil {
			return 0, err
		}
	}
	keys, err := c.Do("DBSIZE")
	return keys.N * int64(keyBytes+size), err
}
