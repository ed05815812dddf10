package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// Each command fits within work-limit, but 50 of them do not, however they are combined. RENAME
// counts its work without checking the limit itself.
func TestWorkLimit_CoversAllWritesOfARequest(t *testing.T) {
	c := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.WorkLimit = 2000 }}).Connect()
	c.Do("RPUSH {k}list" + strings.Repeat(" job", 4000))
	c.SetLarge("{k}string", 100_000)
	for _, line := range []string{
		"LINSERT {k}list BEFORE absent new", "LREM {k}list 0 absent", "RENAME {k}string {k}string",
	} {
		const call = "redis.pcall(unpack(ARGV))"
		once := `EVAL "return ` + call + `" 0 ` + line + "\r\n"
		if got := c.Do(strings.TrimSpace(once)); strings.Contains(got, "work-limit") {
			t.Errorf("%s returned %q, want success", line, got)
		}
		for mode, request := range map[string]string{
			"transaction": strings.Repeat(line+"\r\n", 50),
			"script":      `EVAL "for i = 1, 50 do ` + call + ` end" 0 ` + line + "\r\n",
			"scripts":     strings.Repeat(once, 50),
		} {
			got := c.DoAll("MULTI\r\nINCR {k}n\r\n" + request + "EXEC")
			if !strings.Contains(got, "EXECABORT") || !strings.Contains(got, "work-limit") {
				t.Errorf("%s (%s) returned %q, want it to be aborted by work-limit", line, mode, got)
			}
			c.Want(0, "EXISTS {k}n")
		}
		if got := c.DoAll(strings.Repeat(line+"\r\n", 50) + "PING"); strings.Contains(got, "work-limit") {
			t.Errorf("%s in a pipeline returned %q, want a separate limit for each command", line, got)
		}
	}
}

func TestWorkLimit_IsSharedAcrossPartitions(t *testing.T) {
	c := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.WorkLimit = 2000 }}).Connect()
	var searches []string
	for _, key := range []string{"slow", "fast"} { // these keys are in different partitions
		c.Do("RPUSH " + key + strings.Repeat(" job", 4000))
		for range 6 { // about 250 steps each
			searches = append(searches, "LREM "+key+" 0 absent")
		}
	}
	resptest.Check(t, exec(c, searches[3:9]...), []any{0, 0, 0, 0, 0, 0})
	resptest.Check(t, exec(c, searches...), resptest.Contains("work-limit"))
}

// BITCOUNT counts its work without checking the limit itself.
func TestWorkLimit_BoundsAReadOnlyTransaction(t *testing.T) {
	c := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.WorkLimit = 1000 }}).Connect()
	c.SetLarge("bits", 100_000) // about 100 steps
	for n, wantRejected := range map[int]bool{50: false, 100: true} {
		got := c.DoAll("MULTI\r\n" + strings.Repeat("BITCOUNT bits\r\n", n) + "EXEC")
		if rejected := strings.Contains(got, "work-limit"); rejected != wantRejected {
			t.Errorf("%d BITCOUNT commands: rejected = %v, want %v", n, rejected, wantRejected)
		}
	}
}

// The temporary bitmaps add up to 100 MB, but only one of them exists at a time.
func TestGrowthLimit_DoesNotCountTemporaryBitmaps(t *testing.T) {
	c := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.MemoryLimit = 16 << 20 }}).Connect()
	c.SetLarge("{k}bits", 500_000)
	for _, deleted := range []string{"{k}tmp", "{k}other"} {
		transaction := strings.Repeat("BITOP NOT {k}tmp {k}bits\r\nDEL "+deleted+"\r\n", 200)
		if got := c.DoAll("MULTI\r\n" + transaction + "EXEC"); strings.Contains(got, "OOM") {
			t.Errorf("a transaction that deletes %s ran out of memory", deleted)
		}
		const loop = "for i = 1, 200 do redis.call('BITOP', 'NOT', KEYS[1], KEYS[2]) redis.call('DEL', '%s') end return 1"
		c.Want(1, "EVAL", fmt.Sprintf(loop, deleted), 2, "{k}tmp", "{k}bits")
	}
}
