//go:build unix && (integration || long)

package processes

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests run the vega-server binary as a user would, and check what it prints, how it exits,
// and what it leaves on disk.

// process is a running server.
type process struct {
	cmd         *exec.Cmd
	stderr      bytes.Buffer
	addr, admin string
	lines       []string // standard output up to the "Ready" line
	exited      chan error
}

// start runs the server binary at path on free ports and waits until it reports that it is ready.
// It reads the server's addresses from the startup banner.
func start(t *testing.T, path string, args ...string) *process {
	t.Helper()
	return startLoggingTo(t, nil, path, args...)
}

// startLoggingTo is like start, but connects standard error to the given file unless it is nil.
func startLoggingTo(t *testing.T, stderr *os.File, path string, args ...string) *process {
	t.Helper()
	p := &process{exited: make(chan error, 1)}
	p.cmd = exec.Command(path, append([]string{"--addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0"}, args...)...)
	p.cmd.Stderr = &p.stderr
	if stderr != nil {
		p.cmd.Stderr = stderr
	}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.cmd.Process.Kill() })
	in := bufio.NewScanner(stdout)
	for in.Scan() {
		line := in.Text()
		p.lines = append(p.lines, line)
		if rest, ok := strings.CutPrefix(line, "  data     "); ok {
			p.addr, _, _ = strings.Cut(rest, " ")
		}
		if rest, ok := strings.CutPrefix(line, "  console  http://"); ok {
			p.admin, _, _ = strings.Cut(rest, " ")
		}
		if strings.HasPrefix(line, "Ready") {
			go func() {
				for in.Scan() {
				}
				p.exited <- p.cmd.Wait()
			}()
			return p
		}
	}
	t.Fatalf("the server exited before it was ready: %v\n%s\n%s",
		p.cmd.Wait(), strings.Join(p.lines, "\n"), p.stderr.String())
	return nil
}

// stop sends a signal to the server and returns the result of waiting for it to exit.
func (p *process) stop(t *testing.T, sig os.Signal) error {
	t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-p.exited:
		return err
	case <-time.After(time.Minute):
		t.Fatalf("the server did not exit within a minute of signal %v", sig)
		return nil
	}
}

// sendCommand sends one RESP command and returns the reply.
func sendCommand(t *testing.T, addr string, args ...string) string {
	t.Helper()
	c := resptest.Dial(t, addr)
	defer c.Close()
	c.Send(args)
	reply, err := c.TryReceive()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(reply)
}

// checkFails runs the server and checks that it exits with code 1. Its only output must be one line
// on standard error that contains all of the strings in want.
func checkFails(t *testing.T, path string, env []string, want []string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), env...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("%v: Run() = %v, want exit code 1", args, err)
	}
	text := stderr.String()
	if !strings.HasPrefix(text, "vega-server: ") || strings.Count(text, "\n") != 1 {
		t.Errorf(`%v: standard error = %q, want one line that starts with "vega-server: "`, args, text)
	}
	for _, w := range want {
		if !strings.Contains(text, w) {
			t.Errorf("%v: want %q in the error message %q", args, w, text)
		}
	}
	if stdout.Len() > 0 {
		t.Errorf("%v: standard output = %q, want none", args, stdout.String())
	}
}

// listTree returns a recursive listing of dir, with file sizes and modification times.
func listTree(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		fmt.Fprintln(&b, path, info.Size(), info.ModTime())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestServer_RunsAsAProcess(t *testing.T) {
	t.Parallel()
	path := clustertest.Server(t)
	t.Run("exits with code 0 and keeps its data", func(t *testing.T) { testStopAndRestart(t, path) })
	t.Run("rejects bad settings without modifying files", func(t *testing.T) { testBadSettings(t, path) })
	t.Run("rejects a directory or port that is in use", func(t *testing.T) { testSecondServer(t, path) })
	t.Run("rereads users on SIGHUP", func(t *testing.T) { testReload(t, path) })
	t.Run("checks and repairs", func(t *testing.T) { testCheck(t, path) })
	t.Run("exits on SHUTDOWN", func(t *testing.T) { testShutdown(t, path) })
}

func testStopAndRestart(t *testing.T, path string) {
	dir := filepath.Join(t.TempDir(), "data")
	p := start(t, path, "--data-dir", dir)
	if got := sendCommand(t, p.addr, "SET", "greeting", "hello"); got != "+OK" {
		t.Fatalf("SET = %q, want +OK", got)
	}
	resp, err := http.Get("http://" + p.admin + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != 200 {
		t.Errorf("GET /readyz = %s, want 200", resp.Status)
	}
	banner := strings.Join(p.lines, "\n")
	for _, want := range []string{dir, "fsync always", p.addr} {
		if !strings.Contains(banner, want) {
			t.Errorf("want %q in the banner:\n%s", want, banner)
		}
	}
	if err := p.stop(t, syscall.SIGTERM); err != nil {
		t.Errorf("after SIGTERM, the server exited with %v, want exit code 0:\n%s", err, p.stderr.String())
	}

	p = start(t, path, "--data-dir", dir)
	if got := sendCommand(t, p.addr, "STRLEN", "greeting"); got != ":5" {
		t.Errorf("STRLEN after the restart = %s, want :5", got)
	}
	if err := p.stop(t, os.Interrupt); err != nil {
		t.Errorf("after SIGINT, the server exited with %v, want exit code 0:\n%s", err, p.stderr.String())
	}
}

// testBadSettings checks that each invalid configuration fails with an error that names the
// mistake, and that no file is created or changed. The misspellings are deliberate: the error must
// suggest the correct name.
func testBadSettings(t *testing.T, path string) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	badKey := write("bad.toml", "memroy-limit = 1\n")
	badHash := write("users.acl", "user a on #pbkdf2-sha256$hunter2\n")
	badCert := write("cert.pem", "not a certificate\n")
	file := write("file", "")
	foreign := filepath.Join(dir, "foreign")
	if err := os.Mkdir(foreign, 0o755); err != nil {
		t.Fatal(err)
	}
	write("foreign/thesis.tex", "years of work")
	before := listTree(t, dir)
	freePorts := []string{"--addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0"}
	for _, tc := range []struct {
		env, args, want []string
	}{
		// Each row lists the environment, the arguments, and the strings that the error must
		// contain. For example, an invalid --fsync value must produce an error that names the flag
		// and its valid values.
		{nil, []string{"--fsync=sometimes"}, []string{"--fsync", "always, everysec, never"}},
		{nil, []string{"--memroy-limit=1g"}, []string{"--memroy-limit", "memory-limit"}},
		{[]string{"VEGA_PARTITION=8"}, nil, []string{"VEGA_PARTITION", "VEGA_PARTITIONS"}},
		{nil, []string{"--config", badKey}, []string{badKey, "memroy-limit", "memory-limit"}},
		{nil, []string{"--config", dir + "/nowhere"}, []string{"nowhere"}},
		// Listening on all interfaces requires either users or an explicit opt-out.
		{nil, []string{"--addr=0.0.0.0:0"}, []string{"--users-file", "--allow-no-auth"}},
		{nil, []string{"--addr=nonsense"}, []string{"host:port"}},
		{nil, append(freePorts, "--users-file", badHash), []string{badHash, "hash-password"}},
		{nil, append(freePorts, "--users-file", dir+"/nobody"), []string{"nobody"}},
		{nil, append(freePorts, "--tls-cert", badCert, "--tls-key", badCert), []string{"cert.pem"}},
		{nil, append(freePorts, "--tls-cert", badCert), []string{"tls-key"}},
		// The server must not take over a directory that holds someone else's files.
		{nil, append(freePorts, "--data-dir", foreign), []string{"foreign"}},
		{nil, append(freePorts, "--data-dir", file), []string{"file"}},
	} {
		args := tc.args
		if !strings.Contains(strings.Join(args, " "), "--data-dir") {
			args = append(args, "--data-dir", data)
		}
		checkFails(t, path, tc.env, tc.want, args...)
	}
	if after := listTree(t, dir); after != before {
		t.Errorf("a failed startup modified files. Before:\n%s\nAfter:\n%s", before, after)
	}
}

// testSecondServer checks that a second server cannot use the data directory or the ports of a
// running one, and that a data directory cannot be reopened with a different number of partitions.
func testSecondServer(t *testing.T, path string) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	p := start(t, path, "--data-dir", data, "--partitions=8")
	otherDir := filepath.Join(dir, "other")
	checkFails(t, path, nil, []string{data, "in use"}, "--addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0",
		"--partitions=8", "--data-dir", data)
	checkFails(t, path, nil, []string{p.addr, "in use"}, "--addr", p.addr, "--admin-addr=127.0.0.1:0",
		"--data-dir", otherDir)
	checkFails(t, path, nil, []string{p.admin, "in use"}, "--addr=127.0.0.1:0", "--admin-addr",
		p.admin, "--data-dir", otherDir)
	if _, err := os.Stat(otherDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the server created %s although its port was in use", otherDir)
	}
	if got := sendCommand(t, p.addr, "PING"); got != "+PONG" {
		t.Errorf("PING to the first server = %s, want +PONG", got)
	}
	if err := p.stop(t, syscall.SIGTERM); err != nil {
		t.Error(err)
	}
	before := listTree(t, data)
	// The error must mention the 8 partitions with which the directory was created.
	checkFails(t, path, nil, []string{data, "8"}, "--addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0",
		"--partitions=16", "--data-dir", data)
	if after := listTree(t, data); after != before {
		t.Errorf("a failed startup modified the directory. Before:\n%s\nAfter:\n%s", before, after)
	}
}

// testReload checks that SIGHUP reloads the users file, that an invalid file does not stop the
// server, and that password hashes are never logged.
func testReload(t *testing.T, path string) {
	dir := t.TempDir()
	hash := func(password string) string {
		cmd := exec.Command(path, "hash-password")
		cmd.Stdin = strings.NewReader(password)
		out, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(out))
	}
	users := filepath.Join(dir, "users.acl")
	write := func(password string) {
		text := fmt.Sprintf("user default on %s #%s\n", authtest.Admin, password)
		if err := os.WriteFile(users, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(hash("old"))
	p := start(t, path, "--in-memory", "--users-file", users)
	if got := sendCommand(t, p.addr, "AUTH", "old"); got != "+OK" {
		t.Fatalf("AUTH with the initial password = %q, want +OK", got)
	}
	if got := sendCommand(t, p.addr, "GET", "x"); !strings.HasPrefix(got, "-NOAUTH") {
		t.Errorf("GET without authentication = %q, want NOAUTH", got)
	}
	// Reload an invalid file and then a valid one. The server must survive the first and apply the
	// second.
	write("not a hash")
	p.cmd.Process.Signal(syscall.SIGHUP)
	// Hashing is slow enough that the first signal is usually handled by now, but the test does not
	// depend on that.
	write(hash("new"))
	p.cmd.Process.Signal(syscall.SIGHUP)
	deadline := time.Now().Add(time.Minute)
	for sendCommand(t, p.addr, "AUTH", "new") != "+OK" {
		if time.Now().After(deadline) {
			t.Fatal("the new password was not accepted within a minute of SIGHUP")
		}
	}
	if got := sendCommand(t, p.addr, "AUTH", "old"); !strings.HasPrefix(got, "-WRONGPASS") {
		t.Errorf("AUTH with the old password = %s, want WRONGPASS", got)
	}
	if err := p.stop(t, syscall.SIGTERM); err != nil {
		t.Error(err)
	}
	if text := p.stderr.String(); strings.Contains(text, "pbkdf2") || strings.Contains(text, "not a hash\"") {
		t.Errorf("the log contains secrets: %s", text)
	}
}

// testCheck checks that "vega-server check" rejects a directory that is in use, and that neither
// check nor repair modifies a healthy directory.
func testCheck(t *testing.T, path string) {
	data := filepath.Join(t.TempDir(), "data")
	p := start(t, path, "--data-dir", data)
	sendCommand(t, p.addr, "SET", "k", "v")
	checkFails(t, path, nil, []string{"in use"}, "check", data)
	if err := p.stop(t, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	before := listTree(t, data)
	for _, command := range []string{"check", "repair"} {
		out, err := exec.Command(path, command, data).CombinedOutput()
		if err != nil || !regexp.MustCompile(`(?m)^verdict: ok$`).Match(out) {
			t.Errorf("vega-server %s exited with %v, want \"verdict: ok\":\n%s", command, err, out)
		}
	}
	if after := listTree(t, data); after != before {
		t.Errorf("check or repair changed the directory. Before:\n%s\nafter:\n%s", before, after)
	}
}

func testShutdown(t *testing.T, path string) {
	p := start(t, path, "--in-memory")
	conn, err := net.Dial("tcp", p.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("SHUTDOWN\r\n")); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-p.exited:
		if err != nil {
			t.Errorf("the server exited with %v, want exit code 0:\n%s", err, p.stderr.String())
		}
	case <-time.After(time.Minute):
		t.Fatal("the server did not exit within a minute of SHUTDOWN")
	}
}
