package script

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// Each template is one of a shape. Release 0.6.0 compiles it at the first size, but not at the second.
func TestLoadLibrary_WaitsForVersion7IfOlderNodesCannotCompileIt(t *testing.T) {
	for _, c := range []struct {
		template           string
		accepted, rejected int
	}{
		{"local <v#|,> return v1 % v2", 250, 252},
		{"local v return <v .. -(> v <)>", 120, 130},
		{"return <{a = 1, b = 2, c = > 1 <}>", 60, 240},
		{"local t = {<#.5|,>} local k = {<#|,>, <-#|,>} <t.k#|,> = 1", 80, 150},
		{"local v if v then <v = v % v| > end", 26_000, 26_300},
		{"<local goto>", 0, 1},
		{"<\f>", 0, 1},
		{"<--[= comment\n>", 0, 1},
		{"return {<#|,>}", 100_000, 270_000},
	} {
		gate := new(clusterversion.Gate)
		e := New(Options{ClusterVersion: func() *clusterversion.Gate { return gate }})
		library := func(n int) string {
			body := strings.TrimPrefix(shape{template: c.template}.script(n), prelude)
			return "#!lua name=l\nredis.register_function('f', function() " + body + " end)"
		}
		gate.Raise(clusterversion.V6)
		if _, err := e.LoadLibrary(library(c.accepted)); err != nil {
			t.Errorf("%s of size %d: LoadLibrary returned %v, want nil", c.template, c.accepted, err)
		}
		large := library(c.rejected)
		if _, err := e.LoadLibrary(large); err == nil || !strings.Contains(err.Error(), "needs cluster version 7") {
			t.Errorf("%s of size %d: LoadLibrary returned %v, want an upgrade error", c.template, c.rejected, err)
		}
		gate.Raise(clusterversion.V7)
		if _, err := e.LoadLibrary(large); err != nil {
			t.Errorf("%s of size %d: at version 7, LoadLibrary returned %v, want nil", c.template, c.rejected, err)
		}
	}
}
