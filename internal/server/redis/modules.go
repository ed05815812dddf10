package redis

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/command"
)

// VegaDB loads no modules. But libraries look for Redis's module before they use JSON.
const (
	jsonModule        = "ReJSON"
	jsonModuleVersion = 80800
)

func handleModuleList(s *frontEnd, _ *command.Spec, _ [][]byte) {
	s.out.Array(1)
	s.out.Pairs("name", jsonModule, "ver", jsonModuleVersion, "path", "", "args", []string{})
}

func infoModules(_ infoView, b *infoText) {
	b.Field("module", fmt.Sprintf("name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]",
		jsonModule, jsonModuleVersion))
}
