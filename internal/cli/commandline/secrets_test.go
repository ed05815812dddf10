package commandline

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
)

// The arguments are separated by "|". Every password is "pw", and nothing else may be masked.
func TestMaskSecrets_HidesEveryFormOfPassword(t *testing.T) {
	for _, line := range []string{
		"redis.conf|--requirepass|pw|--port|6379",
		"--RequirePass=pw|--masterauth pw|--tls-key-file-pass|pw|--data-dir|/data",
		"--user|ann|on|>pw|~*|--user bob on >pw",
		"-a|pw|get|k", "-apw|get|k", "-ca|pw|--pass=pw|--password-file|file",
		"-u|redis://pw@host:1|follow|vega://pw@host:2",
		"--otlp-endpoint=https://pw@host",
		"AUTH|pw", "config|set|requirepass|pw", "migrate|host|1|k|0|9|auth2|pw|pw",
	} {
		got := strings.Join(maskSecrets(strings.Split(line, "|")), "|")
		if want := strings.ReplaceAll(line, "pw", "**"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// The test runs itself as a child process, which prints its arguments and its process list entry.
func TestTakeArgs_ErasesPasswordsFromTheProcessList(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has /proc/self/cmdline")
	}
	if os.Args[len(os.Args)-1] == "hunter2" {
		args := TakeArgs()
		listed, err := os.ReadFile("/proc/self/cmdline")
		fmt.Printf("%s %s %v", args, listed, err)
		return
	}
	out, err := exec.Command(os.Args[0], "-test.run="+t.Name(), "--", "--requirepass", "hunter2").Output()
	if text := string(out); !strings.Contains(text, " hunter2]") || !strings.Contains(text, "\x00*******\x00") {
		t.Errorf("the child printed %q (%v), want the password only in its own arguments", out, err)
	}
}

func TestHideURLCredentials_KeepsTheRestOfTheMessage(t *testing.T) {
	for message, want := range map[string]string{
		`"redis://u:secret@h:1" is not host:port`: `"redis://***@h:1" is not host:port`,
		"redis://:s/e@cret@h or vega://secret@h":  "redis://***@h or vega://***@h",
		"use redis://user:password@host:port":     "use redis://user:password@host:port",
		"s3://bucket/a@b":                         "s3://bucket/a@b",
	} {
		if got := HideURLCredentials(message); got != want {
			t.Errorf("HideURLCredentials(%q) = %q, want %q", message, got, want)
		}
	}
}
