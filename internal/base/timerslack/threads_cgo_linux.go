//go:build cgo

package timerslack

/*
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static atomic_ulong wanted;
static atomic_int changed_thread;

static void on_signal(int number) {
	prctl(PR_SET_TIMERSLACK, atomic_load(&wanted), 0, 0, 0);
	changed_thread = syscall(SYS_gettid);
}

// set_slack returns when the thread has changed its slack or has ended, or after a thousand attempts.
// It borrows SIGCHLD, which Go never blocks, and ignores if it arrives late.
static void set_slack(int thread, unsigned long nanoseconds) {
	struct sigaction own = {.sa_handler = on_signal, .sa_flags = SA_ONSTACK | SA_RESTART};
	struct sigaction previous;
	sigfillset(&own.sa_mask);
	wanted = nanoseconds;
	changed_thread = 0;
	if (sigaction(SIGCHLD, &own, &previous) != 0) {
		return;
	}
	for (int i = 0; i < 1000 && changed_thread != thread; i++) {
		if (syscall(SYS_tgkill, getpid(), thread, SIGCHLD) != 0) {
			break;
		}
		usleep(500);
	}
	sigaction(SIGCHLD, &previous, NULL);
}
*/
import "C"

import (
	"os"
	"strconv"
	"time"
)

// setInAllThreads sets the timer slack of every thread. It cannot use syscall.AllThreadsSyscall,
// which fails in binaries that use cgo, and a plain `go build` uses cgo for package net whenever a
// C compiler is installed. An unprivileged thread can change only its own slack, so each thread is
// signaled and makes the change in a signal handler.
func setInAllThreads(slack time.Duration) {
	done := map[int]bool{}
	// A thread may create another thread before its own slack has been set, so repeat until every
	// thread in the list has been handled.
	for foundNew := true; foundNew; {
		foundNew = false
		threads, _ := os.ReadDir("/proc/self/task")
		for _, thread := range threads {
			if id, err := strconv.Atoi(thread.Name()); err == nil && !done[id] {
				C.set_slack(C.int(id), C.ulong(slack))
				done[id] = true
				foundNew = true
			}
		}
	}
}
