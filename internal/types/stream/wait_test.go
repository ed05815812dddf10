package stream

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestDropOverridden_KeepsTheMeaningOfTheRequest(t *testing.T) {
	t.Parallel()
	parts := []string{
		"COUNT 1", "count 5", "BLOCK 0", "block 7", "CLAIM 3", "CLAIM 4", "MAXCOUNT 2", "MAXCOUNT 9", "MAXSIZE 8",
		"NOACK", "noack", "GROUP g c", "GROUP streams count", "COUNT x",
	}
	endings := []string{"STREAMS a 0", "STREAMS count count 1 1", "STREAMS a b 0", "COUNT", ""}
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom([]string{"XREAD", "XREADGROUP"}).Draw(t, "name")
		options := rapid.SliceOf(rapid.SampledFrom(parts)).Draw(t, "options")
		ending := rapid.SampledFrom(endings).Draw(t, "ending")
		args := bytes.Fields([]byte(name + " " + strings.Join(options, " ") + " " + ending))
		shorter := dropOverridden(slices.Clone(args))

		var got, want streamRead
		gotErr := got.parse(shorter)
		wantErr := want.parse(args)
		if !reflect.DeepEqual(gotErr, wantErr) || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q parses as %+v with error %v, want %+v with error %v", shorter, got, gotErr, want, wantErr)
		}
		if len(args) > 1 && !bytes.EqualFold(shorter[1], args[1]) {
			t.Fatalf("the first argument is %q, want %q, which ACL rules check", shorter[1], args[1])
		}
		// This is the length of a request with the name, every option once, and two streams.
		const maxArgs = 20
		if wantErr == nil && len(shorter) > maxArgs {
			t.Fatalf("%q has %d arguments, want at most %d", shorter, len(shorter), maxArgs)
		}
	})
}
