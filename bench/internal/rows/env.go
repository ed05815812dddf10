// Package rows holds the rows of the comparison: one file per kind of work, each a function that
// runs it on all sides in turn and returns what was measured beside what was promised.
//
// The habits of every row:
//
//   - Rounds alternate: each begins with another side, so that drift of the machine (heat,
//     neighbours, page cache) falls on all.
//   - CPU is the server's own user and system time, over the same operations as the throughput.
//   - Servers are started by the row that needs them and ended when it ends, also when it fails.
package rows

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// Env is what a row runs in.
type Env struct {
	Rounds     int
	Each       time.Duration // how long one side runs in one round
	Quick      bool          // a tenth of the data and of the time: to try a row, not to quote it
	Dir        string        // where servers keep their files; on a real disk
	Programs   peer.Programs
	Ours       peer.Kind
	Peers      []peer.Kind // Redis and Valkey
	Memcached  peer.Kind
	Clusters   Clusters
	Profiles   string // where the profiles of our servers go; empty: none are taken
	Installed  string // folder for programs that rows install
	Libraries  string // folder for the libraries of test/programs
	Repository string
	Log        func(format string, args ...any)
}

// Row is one row of the plan.
type Row struct {
	Name  string // what --rows takes
	Title string
	Run   func(ctx context.Context, env *Env) ([]stats.Result, error)
}

// All returns every row about one node, in the order of the table.
func All() []Row {
	rows := []Row{
		respRow("resp-p1", 1),
		respRow("resp-p16", 16),
		respRow("resp-p100", 100),
		nativeRow(),
		batchRow(),
		memoryRow(),
		fsyncAlwaysRow(),
		everysecRow(),
		snapshotRow(),
		restartRow(),
		restartPartitionsRow(),
		importRow(),
		growthRow(),
		idleRow(),
		memcachedRow(),
	}
	rows = append(append(rows, typeRows()...), inPartitions(pauseRow()), commandsRow())
	return append(rows, scriptsRow(), luaRow(), largeValuesRow(), inPartitions(manyKeysRow()), tlsRow(), jobsRow())
}

// measureFor is how long one side runs in one round.
func (e *Env) measureFor() time.Duration {
	if e.Quick {
		return e.Each / 10
	}
	return e.Each
}

// scaled is a number of entries, a tenth of it in quick mode.
func (e *Env) scaled(n uint64) uint64 {
	if e.Quick {
		return n / 10
	}
	return n
}

// side is one of the servers or clusters of a row, with the place its rounds go to.
type side struct {
	kind    peer.Kind
	server  *peer.Server
	cluster *peer.Cluster // instead of kind; server is then where the load goes, if anywhere
	ours    bool
	label   string // its name in the table, if not that of its kind
}

func (s *side) name() string {
	if s.label != "" {
		return s.label
	}
	if s.cluster != nil {
		return s.cluster.Name
	}
	return s.kind.Name()
}

// cpu is what the side's processes have used.
func (s *side) cpu() (time.Duration, error) {
	if s.cluster != nil {
		return s.cluster.CPU()
	}
	return s.server.Proc.CPU()
}

// sides returns our side and the peers, not started.
func (e *Env) sides() []*side {
	sides := []*side{{kind: e.Ours, ours: true}}
	for _, kind := range e.Peers {
		sides = append(sides, &side{kind: kind})
	}
	return sides
}

// start starts our server and the peers. The caller must defer closeAll.
func (e *Env) start(ctx context.Context, d peer.Durability) (sides []*side, closeAll func(*error), err error) {
	sides = e.sides()
	closeAll = func(errp *error) {
		for _, s := range sides {
			if s.server != nil {
				*errp = errors.Join(*errp, s.server.Stop(false))
			}
		}
	}
	for _, s := range sides {
		s.server, err = s.kind.Start(ctx, e.Dir, d)
		if err != nil {
			closeAll(&err)
			return nil, nil, err
		}
	}
	return sides, closeAll, nil
}

// alternate runs a measurement on each side once per round, changing who goes first.
func (e *Env) alternate(sides []*side, measure func(round int, s *side) error) error {
	for round := range e.Rounds {
		for i := range sides {
			s := sides[(i+round)%len(sides)]
			if err := measure(round, s); err != nil {
				return fmt.Errorf("round %d, %s: %w", round+1, s.name(), err)
			}
		}
	}
	return nil
}
