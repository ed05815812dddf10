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

// A dirCase lists the files in a temporary directory DIR, and names the data directory that the
// command must choose or a part of its error. The working directory is DIR/store, and DIR/vega.toml
// sets data-dir to DIR/other.
type dirCase struct{ command, variable, files, want string }

// These suffixes turn a directory in dirCase.files into one with VegaDB's or Redis's data.
const ownFile, redisFile = "/MANIFEST ", "/dump.rdb "

func TestService_NeverIgnoresASettingOrExistingData(t *testing.T) {
	checkDirs(t, "VEGADB_SERVICE_DIR=DIR/data", []dirCase{
		{"vega-server", "", "", `"DIR/data"`},
		{"vega-server", "", "data" + ownFile, `"DIR/data"`},
		{"vega-server", "", "private/data" + ownFile, "has data in DIR/private/data"},
		{"vega-server", "VEGA_DATA_DIR=DIR/other", "", `"DIR/other"`},
		{"vega-server", "VEGA_DATA_DIR=DIR/other", "data", "cannot check"}, // DIR/data cannot be listed
		{"vega-server", "VEGA_DATA_DIR=", "data" + ownFile, `"DIR/data"`},
		{"vega-server", "VEGA_DATA_DIR=DIR/data/", "data" + ownFile, `"DIR/data/"`},
		{"vega-server", "VEGA_DATA_DIR=DIR/other", "data" + ownFile, "has data in DIR/data"},
		{"vega-server", "VEGA_DATA_DIR=DIR/other", "data" + ownFile + "other" + ownFile, "has data in DIR/data"},
		{"vega-server", "VEGA_CONFIG=DIR/vega.toml", "other" + ownFile, `"DIR/other"`},
		{"vega-server", "VEGA_CONFIG=DIR/vega.toml", "data/vega-data" + ownFile + "data" + redisFile, "has data in DIR/data"},
		{"vega-server --data-dir DIR/other", "", "data" + ownFile, `"DIR/other"`},
	})
}

// In the image, the volume is DIR/data.
func TestImage_UsesTheWorkingDirectoryUnlessItsVolumeHoldsData(t *testing.T) {
	checkDirs(t, "VEGADB_IMAGE_VOLUME=DIR/data", []dirCase{
		{"redis-server", "", "", `"DIR/store"`},
		{"redis-server", "", "store" + redisFile + "data/notes.txt", `"DIR/store/vega-data"`},
		{"vega-server --appendonly yes", "", "store" + redisFile, `"DIR/store/vega-data"`},
		{"redis-server", "", "data" + ownFile, `"DIR/data"`},
		{"redis-server", "", "data" + redisFile, `"DIR/data/vega-data"`},
		{"redis-server", "", "store" + redisFile + "data" + ownFile, "both DIR/store and DIR/data hold data"},
		{"redis-server", "", "store/appendonlydir/a.aof data/vega-data" + ownFile, "both"},
		{"redis-server", "", "store/export.rdb data" + ownFile, `"DIR/data"`},
		{"redis-server", "", "store" + ownFile + "data/export.rdb", `"DIR/store"`},
		{"redis-server --dir DIR/store", "", "store" + ownFile + "data" + ownFile, `"DIR/store"`},
		{"redis-server --data-dir DIR/data", "", "store" + ownFile, `"DIR/data"`},
		{"redis-server", "VEGA_DATA_DIR=DIR/data", "store" + ownFile, `"DIR/data"`},
		{"redis-server", "VEGA_CONFIG=DIR/vega.toml", "", `"DIR/other"`},
		{"vega-server", "VEGA_CONFIG=DIR/vega.toml", "data" + ownFile, `"DIR/data"`},
		{"vega-server", "", "store" + redisFile, `"DIR/data"`},
		{"vega-server", "", "store" + ownFile, `"DIR/store"`},
		{"vega-server", "", "store" + ownFile + "data" + ownFile, `"DIR/data"`},
	})
}

// checkDirs runs the cases with an additional environment variable.
func checkDirs(t *testing.T, variable string, cases []dirCase) {
	for _, test := range cases {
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
		w.Environ = []string{expand(variable), expand(test.variable)}
		w.FS = vfs.OS()
		w.ReadFile = os.ReadFile
		Run(&w.Env)
		if got := w.out.String() + w.err.String(); !strings.Contains(got, expand(test.want)) {
			t.Errorf("%+v: the output does not contain %s:\n%s", test, expand(test.want), got)
		}
	}
}
