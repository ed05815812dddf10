//go:build unix && (integration || long)

package faults

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests the distributed lock of package recipes when its holder is suspended or killed.
// The holder has to be a separate process, so the test binary runs itself as a child (see
// holderEnv).

// holderEnv is the environment variable that makes the test binary act as a lock holder. Its value
// is a comma-separated list of the cluster's addresses.
const holderEnv = "VEGADB_TEST_LOCK_HOLDER"

// lease sets how long the lock lasts if it is not renewed.
var lease = recipes.Options{TTL: 3 * time.Second}

// holdLockIfAsked runs the lock holder and exits if holderEnv is set. The holder acquires the lock
// and reads the version of the guarded key. When a line arrives on standard input, it writes that
// key conditionally on the version, as if it still held the lock.
func holdLockIfAsked() {
	addresses := os.Getenv(holderEnv)
	if addresses == "" {
		return
	}
	err := holdLock(strings.Split(addresses, ","))
	if err != nil {
		fmt.Println("failed:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func holdLock(addresses []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	cl, err := client.Open(ctx, client.Options{Addresses: addresses, Timeout: waitLimit})
	if err != nil {
		return err
	}
	defer cl.Close()
	lock, err := recipes.Acquire(ctx, cl, "lock", lease)
	if err != nil {
		return err
	}
	guarded, err := cl.GetEntry(ctx, "guarded")
	if err != nil {
		return err
	}
	fmt.Println("locked")
	if _, err := bufio.NewReader(os.Stdin).ReadString('\n'); err != nil {
		return err
	}
	_, err = cl.CompareAndPut(ctx, "guarded", guarded.Version, []byte("by the first"))
	fmt.Println("written:", describeWrite(err))
	<-lock.Context().Done()
	fmt.Println("lock:", context.Cause(lock.Context()))
	return nil
}

// describeWrite returns the text that the holder prints for the result of its write.
func describeWrite(err error) string {
	switch {
	case err == nil:
		return "done"
	case errors.Is(err, client.ErrVersionMismatch):
		return "refused"
	}
	return err.Error()
}

// suspend sends SIGSTOP to a child process and waits until it has stopped.
func suspend(t *testing.T, child *os.Process) {
	t.Helper()
	if err := child.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	err := clustertest.Poll(waitCtx(t), func() error {
		var status syscall.WaitStatus
		if _, err := syscall.Wait4(child.Pid, &status, syscall.WUNTRACED|syscall.WNOHANG, nil); err != nil {
			return clustertest.Stop(err)
		}
		if !status.Stopped() {
			return errors.New("the process is still running after SIGSTOP")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// startHolder starts a lock holder process and waits until it has acquired the lock and read the
// guarded key. It returns the process with its standard input and output.
func startHolder(t *testing.T, c *clustertest.Cluster) (holder *exec.Cmd, stdin io.Writer, stdout *bufio.Reader) {
	t.Helper()
	var addresses []string
	for _, n := range c.Nodes() {
		addresses = append(addresses, n.Addr)
	}
	// The pattern ^$ matches no test, so the child only runs holdLockIfAsked.
	holder = exec.CommandContext(t.Context(), os.Args[0], "-test.run=^$")
	holder.Env = append(os.Environ(), holderEnv+"="+strings.Join(addresses, ","))
	stdin, err := holder.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := holder.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	stdout = bufio.NewReader(out)
	if line, err := stdout.ReadString('\n'); line != "locked\n" {
		t.Fatalf(`the holder printed %q, %v; want "locked"`, line, err)
	}
	return holder, stdin, stdout
}

// The holder is suspended until its lease expires, and a second client acquires the lock and writes
// the guarded key. When the first holder resumes, its write must be rejected and it must learn that
// it lost the lock.
func TestLock_HolderPausedPastItsLeaseIsRejected(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	mustPut(t, cl, "guarded", "by nobody")
	holder, stdin, stdout := startHolder(t, c)
	suspend(t, holder.Process)
	c.Event("the holder is suspended")
	// Queue the signal to write, so that the holder acts on it as soon as it resumes.
	if _, err := io.WriteString(stdin, "write\n"); err != nil {
		t.Fatal(err)
	}
	second, err := recipes.Acquire(waitCtx(t), cl, "lock", recipes.Options{TTL: waitLimit, Owner: "second"})
	if err != nil {
		t.Fatalf("Acquire failed although the first lease should have expired: %v", err)
	}
	c.Event("the second client acquired the lock")
	mustPut(t, cl, "guarded", "by the second")
	if err := holder.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	rest, err := io.ReadAll(stdout)
	if err := errors.Join(err, holder.Wait()); err != nil ||
		string(rest) != "written: refused\nlock: the lock was lost\n" {
		t.Errorf("the holder printed %q, %v; want a rejected write and a lost lock", rest, err)
	}
	if got, err := cl.Get(waitCtx(t), "guarded"); err != nil || string(got) != "by the second" {
		t.Errorf("Get(guarded) = %q, %v; want the second holder's value", got, err)
	}
	if owner, _, err := recipes.Leader(waitCtx(t), cl, "lock"); owner != "second" || second.Context().Err() != nil {
		t.Errorf(`lock owner = %q, %v (lock context: %v); want "second" to still hold it`,
			owner, err, context.Cause(second.Context()))
	}
}

func TestLock_IsReleasedAfterItsHolderIsKilled(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	mustPut(t, cl, "guarded", "by nobody")
	holder, _, _ := startHolder(t, c)
	before, err := cl.GetEntry(waitCtx(t), "lock")
	if err != nil {
		t.Fatal(err)
	}
	if err := holder.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	next, err := recipes.Acquire(waitCtx(t), cl, "lock", recipes.Options{TTL: waitLimit})
	if err != nil {
		t.Fatal(err)
	}
	// The token is a fencing token, which must increase from one holder to the next.
	if next.Token() <= before.Version {
		t.Errorf("Token() = %d, want more than the previous lock's version %d", next.Token(), before.Version)
	}
	next.Release()
	_ = holder.Wait() // fails because the holder was killed
}
