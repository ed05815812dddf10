//go:build unix

package servercmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// In the image, the working directory is DIR/store and the image's volume is DIR/data. Each case
// lists the files in DIR, and names the data directory or a part of the error.
func TestImage_UsesTheWorkingDirectoryUnlessItsVolumeHoldsData(t *testing.T) {
	const own, redis = "/MANIFEST ", "/dump.rdb "
	for _, test := range []struct{ command, variable, files, want string }{
		{"redis-server", "", "", `"DIR/store"`},
		{"redis-server", "", "store" + redis + "data/notes.txt", `"DIR/store/vega-data"`},
		{"vega-server --appendonly yes", "", "store" + redis, `"DIR/store/vega-data"`},
		{"redis-server", "", "data" + own, `"DIR/data"`},
		{"redis-server", "", "data" + redis, `"DIR/data/vega-data"`},
		{"redis-server", "", "store" + redis + "data" + own, "both DIR/store and DIR/data hold data"},
		{"redis-server", "", "store/appendonlydir/a.aof data/vega-data" + own, "both"},
		{"redis-server", "", "store/export.rdb data" + own, `"DIR/data"`},
		{"redis-server", "", "store" + own + "data/export.rdb", `"DIR/store"`},
		{"redis-server --dir DIR/store", "", "store" + own + "data" + own, `"DIR/store"`},
		{"redis-server --data-dir DIR/data", "", "store" + own, `"DIR/data"`},
		{"redis-server", "VEGA_DATA_DIR=DIR/data", "store" + own, `"DIR/data"`},
		{"redis-server", "VEGA_CONFIG=DIR/vega.toml", "", `"DIR/other"`},
		{"vega-server", "VEGA_CONFIG=DIR/vega.toml", "data" + own, `"DIR/data"`},
		{"vega-server", "", "store" + redis, `"DIR/data"`},
		{"vega-server", "", "store" + own, `"DIR/store"`},
		{"vega-server", "", "store" + own + "data" + own, `"DIR/data"`},
	} {
		root := t.TempDir()
		expand := strings.NewReplacer("DIR/", root+"/").Replace
		write := func(name, text string) {
			path := filepath.Join(root, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		write("vega.toml", fmt.Sprintf("data-dir = %q", filepath.Join(root, "other")))
		for name := range strings.FieldsSeq(test.files) {
			text := "data"
			if filepath.Base(name) == "export.rdb" {
				text = "REDIS0010\xff"
			}
			write(name, text)
			if filepath.Base(name) == "MANIFEST" {
				write(filepath.Join(filepath.Dir(name), "CHECKPOINT"), "data")
			}
		}
		_ = os.Mkdir(filepath.Join(root, "store"), 0o700) // it may exist already
		t.Chdir(filepath.Join(root, "store"))
		words := strings.Fields(expand(test.command))
		w := newTestEnv(append([]string{"config"}, words[1:]...)...)
		w.Name = words[0]
		w.Environ = []string{expand("VEGADB_IMAGE_VOLUME=DIR/data"), expand(test.variable)}
		w.FS = vfs.OS()
		w.ReadFile = os.ReadFile
		Run(&w.Env)
		if got := w.out.String() + w.err.String(); !strings.Contains(got, expand(test.want)) {
			t.Errorf("%+v: the output does not contain %s:\n%s", test, expand(test.want), got)
		}
	}
}
