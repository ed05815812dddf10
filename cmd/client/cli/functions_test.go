package cli

import (
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
)

func TestFunctionsMoveWithSnapshotFiles(t *testing.T) {
	redisOf := func(w world) *redis.Client {
		c := redis.NewClient(&redis.Options{Addr: w.env["VEGA_ADDR"]})
		t.Cleanup(func() { c.Close() })
		return c
	}
	from, file := serve(t), filepath.Join(t.TempDir(), "dump.rdb")
	from.run(t, "put", "k", "v")
	if err := redisOf(from).FunctionLoad(t.Context(), "#!lua name=one\nredis.register_function('answer', function() return 42 end)").Err(); err != nil {
		t.Fatal(err)
	}
	from.run(t, "dump", file).want(t, exitOK, "", "~dumped 1 entry")
	loaded, imported := serve(t), serve(t, func(c *vegadb.Config) { c.Import = file })
	loaded.run(t, "load", file).want(t, exitOK, "", "~loaded 1 function library\n")
	loaded.run(t, "load", "--if-absent", file).want(t, exitOK, "", "~left out: Library 'one' already exists\n")
	for name, w := range map[string]world{"load": loaded, "import": imported} {
		w.run(t, "get", "k").want(t, exitOK, "v", "")
		if n, err := redisOf(w).FCall(t.Context(), "answer", nil).Int(); n != 42 || err != nil {
			t.Errorf("%s: %d, %v", name, n, err)
		}
	}
}
