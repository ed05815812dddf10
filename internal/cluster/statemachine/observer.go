//go:build !simulated

package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Simulation tests are built with the simulated tag, and inspect every log entry that a replica
// applies through the hooks in observer_simulated.go. This file replaces those hooks in all other
// builds, so that production code does not pay for them.

// simulated reports whether this is a simulation build. The hooks are called only inside "if
// simulated" blocks, which the compiler eliminates here.
const simulated = false

// applies and advances exist only so that those blocks compile. In a simulation, Group.Apply calls
// applies before it executes an entry, and Group.Advance calls advances after it has marked an
// entry as applied.
func applies(*Group, *store.Table, uint64, uint64, []byte, command.Sink) command.Sink { return nil }
func advances(*Group, uint64, uint64, *raftgroup.Configuration)                       {}

// Preempt lets a simulation, which switches goroutines only when they block, interleave runs.
func Preempt() {}
