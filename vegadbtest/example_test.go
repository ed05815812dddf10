package vegadbtest_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func ExampleStart() {
	t := new(exampleT) // in a real test, use its *testing.T
	defer t.finish()

	node := vegadbtest.Start(t)
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
	if err != nil {
		t.Fatalf("Open: %v", err)
	}
	defer db.Close()

	visits, err := db.Increment(t.Context(), "visits", 1)
	fmt.Println(visits, err)
	// Output: 1 <nil>
}

// This example shows that a write survives the loss of one of three nodes.
func ExampleStartCluster() {
	t := new(exampleT) // in a real test, use its *testing.T
	defer t.finish()

	cluster := vegadbtest.StartCluster(t, 3)
	// A negative Timeout lets each call wait without a time limit.
	db, err := client.Open(t.Context(), client.Options{Addresses: cluster.Addrs(), Timeout: -1})
	if err != nil {
		t.Fatalf("Open: %v", err)
	}
	defer db.Close()

	if _, err := db.Put(t.Context(), "greeting", []byte("hello")); err != nil {
		t.Fatalf("Put: %v", err)
	}
	if err := cluster.Stop(t.Context(), 0); err != nil {
		t.Fatalf("Stop: %v", err)
	}
	value, err := db.Get(t.Context(), "greeting")
	fmt.Println(string(value), err)
	// Output: hello <nil>
}

// exampleT is a minimal testing.TB for the examples, which do not receive a *testing.T.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (t *exampleT) Helper()                           {}
func (t *exampleT) Name() string                      { return "Example" }
func (t *exampleT) Context() context.Context          { return context.Background() }
func (t *exampleT) Cleanup(f func())                  { t.cleanups = append(t.cleanups, f) }
func (t *exampleT) Errorf(format string, args ...any) { fmt.Printf(format+"\n", args...) }
func (t *exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }

func (t *exampleT) TempDir() string {
	dir, err := os.MkdirTemp("", "vegadbtest-")
	if err != nil {
		t.Fatalf("MkdirTemp: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (t *exampleT) finish() {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
}
