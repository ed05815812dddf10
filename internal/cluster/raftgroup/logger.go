package raftgroup

import (
	"fmt"
	"log/slog"

	"go.etcd.io/raft/v3"
)

// LevelTrace is for Raft's information about each election and change of members. The node logs
// what matters of that by itself.
const LevelTrace = slog.LevelDebug - 4

// raftLogger passes the messages of package raft to the node's log, at lower levels.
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

// Fatal panics, because the default would end the process without a visible message.
func (r raftLogger) Fatal(v ...any) { r.Panic(v...) }

// Fatalf panics like Fatal.
func (r raftLogger) Fatalf(f string, v ...any) { r.Panicf(f, v...) }
