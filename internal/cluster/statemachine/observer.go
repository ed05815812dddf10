//go:build !faketime

package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// simulated reports whether this is a simulation build, in which an observer sees every applied
// entry. In ordinary builds, the compiler eliminates the code that it guards.
const simulated = false

// applies and advances are no-op stubs for the hooks in observer_simulated.go.
func applies(*Group, *store.Table, uint64, uint64, []byte, command.Sink) command.Sink { return nil }
func advances(*Group, uint64, uint64, *raftgroup.Configuration)                       {}
