// Package site builds the laboratory's web page, and serves it on this computer.
//
//	err := site.Write(ctx, "dist/lab", os.Stderr)
//
// The result is a directory of static files for any web server. The folder page contains the page
// itself: plain JavaScript modules that need no build. The Go toolchain builds the rest from the
// source code: the simulator as WebAssembly, and the experiments.
//
// Each experiment comes with a recording of its first run, so the first verdict does not wait for
// the simulator. The page loads the simulator meanwhile, and shows a progress bar.
package site
