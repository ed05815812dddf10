package command

import (
	"strings"
	"testing"
)

// These tests cover the "unknown command" error. It starts with Redis's text, and adds a hint if
// the command exists in Redis but not in VegaDB.

func TestMissing_ErrorExplainsUnsupportedRedisCommands(t *testing.T) {
	for request, want := range map[string]string{
		"FAILOVER a b": "unknown command 'FAILOVER', with args beginning with: 'a' 'b' (VegaDB does not have this command)",
		"psync":        "unknown command 'psync', with args beginning with: (VegaDB does not have this command)",
		"ft.sugadd":    "unknown command 'ft.sugadd', with args beginning with: (FT.SUGADD is not supported by VegaDB)",
		"nosuch a":     "unknown command 'nosuch', with args beginning with: 'a' ",
	} {
		var args [][]byte
		for word := range strings.FieldsSeq(request) {
			args = append(args, []byte(word))
		}
		if got := unknownCommand(args); got.Text != want {
			t.Errorf("unknownCommand(%s) = %q, want %q", request, got.Text, want)
		}
	}
}

func TestMissing_ListsNoImplementedCommand(t *testing.T) {
	for name := range strings.FieldsSeq(missingCommands) {
		if theTable.Find(name) != nil {
			t.Errorf("%s is listed as missing, but the command table contains it", name)
		}
	}
}

func TestMissing_ErrorNamesTheUnsupportedFeature(t *testing.T) {
	for name, want := range map[string]string{
		"ts.add": "time series", "CF.ADD": "cuckoo filters", "VSIM": "vector sets",
		"CMS.QUERY": "count-min sketches", "TOPK.ADD": "top-k lists", "TDIGEST.ADD": "t-digests", "ARSET": "arrays",
	} {
		got := unknownCommand([][]byte{[]byte(name)}).Text
		if !strings.HasSuffix(got, "(not supported: VegaDB has no "+want+")") {
			t.Errorf("unknownCommand(%s) = %q, want it to name the missing feature %q", name, got, want)
		}
	}
}
