// Package statemachine is the replicated state of a partition. Its code is about to move here from
// package raftgroup.
package statemachine

import "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"

// The types of the state machine.
type (
	Group          = raftgroup.Group
	State          = raftgroup.State
	LogTime        = raftgroup.LogTime
	Kept           = raftgroup.Kept
	Changes        = raftgroup.Changes
	Locks          = raftgroup.Locks
	PublishedLocks = raftgroup.PublishedLocks
	Sessions       = raftgroup.Sessions
	EarlyWaiter    = raftgroup.EarlyWaiter
	PackerConfig   = raftgroup.PackerConfig
	StreamWaiter   = raftgroup.StreamWaiter
)

// Its constants.
const (
	KeptLarge     = raftgroup.KeptLarge
	KeptSmall     = raftgroup.KeptSmall
	KeptChanges   = raftgroup.KeptChanges
	KeptSessions  = raftgroup.KeptSessions
	MaxLockWaitMs = raftgroup.MaxLockWaitMs
	ProtectedMs   = raftgroup.ProtectedMs
)

// Its functions and errors.
var (
	NewGroup     = raftgroup.NewGroup
	RestoreGroup = raftgroup.RestoreGroup
	NewGate      = raftgroup.NewGate
	NewPacker    = raftgroup.NewPacker
	Classify     = raftgroup.Classify
	AnswerEarly  = raftgroup.AnswerEarly
	Sideloads    = raftgroup.Sideloads
	Refused      = raftgroup.Refused
	ErrMoved     = raftgroup.ErrMoved
	ErrLocked    = raftgroup.ErrLocked
)
