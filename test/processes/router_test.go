//go:build unix && (integration || long)

package processes

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// The vega-router binary is a proxy that forwards clients' commands to a cluster. It must become
// ready, serve commands, survive a reload on SIGHUP, and shut down gracefully on SIGTERM.
//
// The cluster here is one in-memory server process, which the helper start launches on free ports.
// c.Want(want, command...) sends a command and checks its reply.
func TestRouter_RunsAsAProcess(t *testing.T) {
	t.Parallel()
	path := clustertest.Router(t)
	node := start(t, clustertest.Server(t), "--in-memory")
	cmd := exec.Command(path, "--cluster", node.addr, "--addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	t.Cleanup(func() { cmd.Process.Kill() })
	data, admin := addresses(t, stdout)
	go func() {
		io.Copy(io.Discard, stdout)
		exited <- cmd.Wait()
	}()
	deadline := time.After(waitLimit)
	for !ready(t, admin) {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-deadline:
			t.Fatalf("the router did not become ready: %s", stderr.String())
		}
	}
	c := resptest.Dial(t, data)
	c.Want("+OK", "SET k v")
	c.Want(1, "STRLEN k")
	// SIGHUP kills a process that does not handle it, so the clean exit below also shows that the
	// router survived the reload.
	if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
		t.Errorf("read after SIGTERM = %q, %v; want EOF", rest, err)
	}
	select {
	case err := <-exited:
		if err != nil {
			t.Errorf("the router exited with %v, want exit code 0: %s", err, stderr.String())
		}
	case <-time.After(waitLimit):
		t.Fatal("the router did not exit after SIGTERM")
	}
	if !strings.Contains(stderr.String(), "stopped") {
		t.Errorf("the log does not mention that the router stopped: %s", stderr.String())
	}
}

// addresses reads the router's listen addresses from its startup banner.
func addresses(t *testing.T, stdout io.Reader) (data, admin string) {
	t.Helper()
	in := bufio.NewScanner(stdout)
	for (data == "" || admin == "") && in.Scan() {
		if m := regexp.MustCompile(`^ +data +(\S+)`).FindStringSubmatch(in.Text()); m != nil {
			data = m[1]
		}
		if m := regexp.MustCompile(`^ +admin +(\S+)`).FindStringSubmatch(in.Text()); m != nil {
			admin = m[1]
		}
	}
	if data == "" || admin == "" {
		t.Fatal("the banner does not contain the data and admin addresses")
	}
	return data, admin
}

// ready reports whether the readiness endpoint under the admin URL returns 200 OK.
func ready(t *testing.T, admin string) bool {
	t.Helper()
	client := http.Client{Timeout: waitLimit}
	resp, err := client.Get(admin + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
