package redis

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Redis updates the histograms of INFO keysizes with each write. Here writes pay nothing for them, and the
// section visits all keys instead. So it is not part of INFO and INFO ALL, which monitoring calls every few seconds.

func asksForKeySizes(args [][]byte) bool {
	return slices.ContainsFunc(args[1:], func(section []byte) bool {
		return resp.EqualFold(section, "keysizes") || resp.EqualFold(section, "everything")
	})
}

// writeInfoWithKeySizes counts all keys and answers INFO. It must not run on an event loop.
func writeInfoWithKeySizes(w *resp.Writer, args [][]byte, view infoView) error {
	sizes, err := view.Engine.KeySizes()
	if err != nil {
		return err
	}
	section := infoSection{Name: "Keysizes", Extra: true, Write: func(_ infoView, b *infoText) {
		for i := range sizes {
			if name, bins, known := sizes[i].Field(); known {
				b.Add(name, bins)
			}
		}
	}}
	writeInfo(w, args, view, append(infoSections(view.Service), section))
	return nil
}
