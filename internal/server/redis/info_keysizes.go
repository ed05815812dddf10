package redis

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements the Keysizes section of INFO, which reports histograms of key sizes. Redis
// updates these histograms on every write. VegaDB avoids that overhead, and instead scans all keys
// when the section is requested. The section is therefore left out of plain INFO and INFO ALL,
// which monitoring systems call every few seconds.

// requestsKeySizes reports whether the arguments of INFO include "keysizes" or "everything".
func requestsKeySizes(args [][]byte) bool {
	return slices.ContainsFunc(args[1:], func(section []byte) bool {
		return resp.EqualFold(section, "keysizes") || resp.EqualFold(section, "everything")
	})
}

// writeInfoWithKeySizes scans all keys and writes an INFO reply that includes the Keysizes section.
// It is slow and must not run on an event loop.
func writeInfoWithKeySizes(w *resp.Writer, args [][]byte, view infoView) error {
	sizes, err := view.process.Engine.KeySizes()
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
