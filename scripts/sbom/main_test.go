package main

import (
	"reflect"
	"runtime/debug"
	"testing"
	"time"
)

func TestSBOM_NamesModulesAndSums(t *testing.T) {
	info := &debug.BuildInfo{
		GoVersion: "go1.26.8", Path: "example.org/a/cmd/b", Main: debug.Module{Path: "example.org/a"},
		Deps: []*debug.Module{{Path: "example.org/lib/v2", Version: "v2.0.1", Sum: "h1:AQID"}},
	}
	b := billOf(info, "1.0.0+abc", time.Unix(0, 0))
	if got := b.Metadata.Component.PackageURL; got != "pkg:golang/example.org/a@v1.0.0%2Babc#cmd/b" {
		t.Errorf("the program is %s", got)
	}
	want := []component{
		{Type: "library", Ref: "pkg:golang/std@1.26.8", Name: "std", Version: "1.26.8", PackageURL: "pkg:golang/std@1.26.8"},
		{Type: "library", Ref: "pkg:golang/example.org/lib/v2@v2.0.1", Name: "example.org/lib/v2", Version: "v2.0.1", PackageURL: "pkg:golang/example.org/lib/v2@v2.0.1", Hashes: []hash{{"SHA-256", "010203"}}},
	}
	if !reflect.DeepEqual(b.Components, want) {
		t.Errorf("%+v\nwant %+v", b.Components, want)
	}
}
