package main

import "math/rand/v2"

// A scenario is one input to the model checker for two-phase commit. It defines a set of requests,
// which clients may issue in any order, and the bounds of the search. A job is a request that may
// span partitions, and a batch is a group of jobs that a coordinator commits together.
//
// Every value is a list. The keys a, b and c are in three different partitions, and d shares a's
// partition until a split moves it. The requests are:
//
//	push(k...)         appends to each key atomically
//	get(k...)          reads keys in one partition
//	getAcross(k...)    reads keys in several partitions, like MGET
//	getThenPush(x, y)  reads x and appends to y
//	move(x, y)         deletes x and appends its elements to y
//	choose(x, y, z)    appends to y if x is absent, and to z otherwise
//	either(x, p, q)    declares the key x, and runs p or q at random
//	takeLock(x, y)     appends to x and y if x is absent
//	expire(x)          expires x
//	snapshot()         takes a backup of all partitions
type scenario struct {
	name    string
	ops     []op
	initial values
	epochs  int  // number of concurrent coordinators, excluding the one for the final recovery
	batches int  // total number of batches across all coordinators, including retries
	lag     int  // maximum replica lag in changes; defaults to 1
	pairs   bool // whether a batch may contain two jobs
	splits  bool
	large   set  // keys whose values are too large to copy from their leaders
	coin    bool // whether a script may take a different branch on each execution
}

// scenarios lists the cases that are searched exhaustively. For example, in "readers", one request
// appends to keys a and b atomically, while others read a, read b and append to a.
var scenarios = []scenario{
	{name: "readers", ops: []op{push(a, b), get(a), get(b), push(a)}, epochs: 2, batches: 1},
	{name: "takeovers", ops: []op{push(a, b, c), get(b), push(c)}, epochs: 3, batches: 1},
	{name: "retry", ops: []op{push(a, b), push(b)}, epochs: 2, batches: 2},
	{name: "skew", ops: []op{getThenPush(a, b), getThenPush(b, a)}, epochs: 2, batches: 2, pairs: true},
	{name: "read-locks", ops: []op{getThenPush(a, b), push(a), get(b)}, epochs: 2, batches: 1},
	{name: "outcomes", ops: []op{push(a, b), push(a, c)}, epochs: 2, batches: 2},
	{name: "overwritten", ops: []op{push(a, b, c), push(a, b)}, epochs: 2, batches: 2},
	{name: "undeclared", ops: []op{choose(a, b, c), push(a)}, epochs: 2, batches: 2},
	{name: "sessions", ops: []op{either(a, push(b), push(d))}, epochs: 2, batches: 2, coin: true},
	{name: "mget", ops: []op{push(a, b), getAcross(a, b), push(a), push(b)}, epochs: 2, batches: 1},
	{name: "absent", ops: []op{move(b, a), move(a, b), getAcross(a, b)}, initial: inB, epochs: 1, batches: 2},
	{name: "two-keys", ops: []op{push(a, b), get(a, d), push(d)}, epochs: 2, batches: 1},
	{name: "expiry", ops: []op{getThenPush(a, b), expire(a), get(a), get(b)}, initial: inA, epochs: 2, batches: 1},
	{
		name: "renewal", ops: []op{getThenPush(a, b), expire(a), get(a), get(b), getAcross(a, b)},
		initial: inA, epochs: 1, batches: 1,
	},
	{name: "split", ops: []op{push(d, b), get(d)}, epochs: 2, batches: 2, splits: true},
	{name: "backup", ops: []op{snapshot(), push(d), push(b)}, epochs: 2, batches: 1, splits: true},
	{name: "backup-and-job", ops: []op{snapshot(), push(a, b), push(c)}, epochs: 1, batches: 2},
	{name: "without-a", ops: []op{push(b, c), get(b), push(c)}, epochs: 3, batches: 1},
	{name: "no-write", ops: []op{takeLock(a, b), move(a, d)}, initial: inA, epochs: 2, batches: 2},

	// In these scenarios, the coordinator or reader does not have a local replica, and receives
	// stale copies from other nodes.
	{name: "old-copies", ops: []op{getThenPush(a, b), push(a), move(a, d), push(a)}, lag: 3, epochs: 1, batches: 2},
	{name: "old-reads", ops: []op{getAcross(a, b), push(a), move(a, d), push(b), push(a)}, lag: 3, epochs: 1},
	{name: "old-split", ops: []op{move(d, b), getAcross(d, b)}, initial: inD, epochs: 1, batches: 2, splits: true},

	// In these scenarios, commands on large values are executed at the leader.
	{
		name: "large", ops: []op{push(a, b), getThenPush(a, b), push(a)},
		initial: inA, large: one(a), epochs: 1, batches: 1, pairs: true,
	},
	{
		name: "large-moves", ops: []op{move(a, b), getThenPush(b, a), push(a)},
		initial: inA, large: one(a) | one(b), lag: 2, epochs: 1, batches: 2, pairs: true,
	},
	{
		name: "large-split", ops: []op{getThenPush(d, b), push(d)},
		initial: inD, large: one(d), epochs: 1, batches: 2, splits: true,
	},
}

// These are initial data sets in which a single key exists. Its value, 0xf, differs from the number
// of every operation.
var inA, inB, inD = values{a: 0xf}, values{b: 0xf}, values{d: 0xf}

// randomScenario returns a scenario with seven requests: three jobs, one backup or cross-partition
// read, and three operations within a partition.
func randomScenario(r *rand.Rand) scenario {
	sc := scenario{name: "random", initial: inB, batches: nBatches, lag: nPast, pairs: true, coin: true}
	sc.epochs = 1 + r.IntN(nEpochs)
	sc.splits = r.IntN(2) == 0
	// Each key is large with probability 1/4.
	sc.large = set(r.IntN(1<<nKeys) & r.IntN(1<<nKeys))
	for i := range nOps {
		k := r.Perm(nKeys)
		jobs := []op{
			push(k[0], k[1]), push(k[0], k[1], k[2]), getThenPush(k[0], k[1]), move(k[0], k[1]),
			choose(k[0], k[1], k[2]), either(k[0], push(k[1]), push(k[2])), takeLock(k[0], k[1]),
		}
		others := []op{get(k[0]), get(k[0]), get(a, d), push(k[0]), push(k[0]), expire(k[0])}
		switch {
		case i < 3:
			sc.ops = append(sc.ops, jobs[r.IntN(len(jobs))])
		case i == 3 && r.IntN(3) == 0:
			sc.ops = append(sc.ops, snapshot())
		case i == 3:
			sc.ops = append(sc.ops, getAcross(k[0], k[1]))
		default:
			sc.ops = append(sc.ops, others[r.IntN(len(others))])
		}
	}
	return sc
}

func scenarioNamed(name string) scenario {
	for _, sc := range scenarios {
		if sc.name == name {
			return sc
		}
	}
	panic("unknown scenario " + name)
}
