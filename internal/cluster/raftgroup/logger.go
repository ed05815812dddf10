package raftgroup

import (
	"fmt"
	"log/slog"

	"go.etcd.io/raft/v3"
)

// LevelTrace is the log level for Raft's informational messages about elections and membership
// changes. It is below slog.LevelDebug because the node logs the important events itself.
const LevelTrace = slog.LevelDebug - 4

// raftLogger forwards the Raft library's log messages to the node's logger at reduced severity.
type raftLogger struct {
	*raft.DefaultLogger
	l *slog.Logger
}

func newRaftLogger(l *slog.Logger) raftLogger {
	trace := slog.NewLogLogger(l.Handler(), LevelTrace)
	trace.SetPrefix("raft: ")
	return raftLogger{&raft.DefaultLogger{Logger: trace}, l}
}

// Warningf implements raft.Logger.
func (r raftLogger) Warningf(f string, v ...any) { r.l.Debug("raft: " + fmt.Sprintf(f, v...)) }

// Error implements raft.Logger.
func (r raftLogger) Error(v ...any) { r.l.Warn("raft: " + fmt.Sprint(v...)) }

// Errorf implements raft.Logger.
func (r raftLogger) Errorf(f string, v ...any) { r.Error(fmt.Sprintf(f, v...)) }

// Fatal panics, because the default implementation would exit the process without a visible
// message.
func (r raftLogger) Fatal(v ...any) { r.Panic(v...) }

// Fatalf panics like Fatal.
func (r raftLogger) Fatalf(f string, v ...any) { r.Panicf(f, v...) }
