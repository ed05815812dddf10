// Package site builds the laboratory's website and serves it locally.
//
//	err := site.Write(ctx, "dist/lab", os.Stderr)
//
// The result is a directory of static files that any web server can host. The page itself is in the
// page directory, and consists of plain JavaScript modules with no build step. The rest is
// generated from the Go source: the simulator, compiled to WebAssembly, and the experiments.
//
// Each experiment includes a recording of its first run, so the reader reaches the first verdict
// without waiting for the simulator. The page loads the simulator in the background and shows a
// progress bar.
//
// The address selects everything that the page shows, down to the step of a run (page/address.js).
// The page does not parse scripts or validate settings. It passes them to the simulator as they
// were entered, and shows the problems that the simulator reports.
package site
