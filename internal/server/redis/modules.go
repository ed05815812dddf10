package redis

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// modules lists the Redis modules that the server claims to have. VegaDB does not load modules, but
// client libraries check for these before they use Bloom filters, JSON or search. The slice must
// not be modified.
var modules = []string{"bf", "ReJSON", "search"}

// moduleVersion is the version reported for every module: 8.8.0 in Redis's numeric format.
const moduleVersion = 80800

// writeModules writes the module list for MODULE LIST and HELLO.
func writeModules(w *resp.Writer) {
	w.Array(len(modules))
	for _, name := range modules {
		w.Pairs("name", name, "ver", moduleVersion, "path", "", "args", []string{})
	}
}

// infoModules writes the Modules section of INFO.
func infoModules(_ infoView, b *infoText) {
	for _, name := range modules {
		b.Add("module", fmt.Sprintf("name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]",
			name, moduleVersion))
	}
}
