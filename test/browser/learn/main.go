// Command learn records the first run of each of the laboratory's experiments, and generates the
// lessons in lab/lessons from those recordings. A lesson is a Markdown page with an SVG copy of the
// diagram, which a headless browser draws. The command requires Linux.
//
//	go -C test/browser run ./learn
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/prakashpandey/vegadb/internal/base/theme"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/experiments"
	"github.com/prakashpandey/vegadb/lab/labtest"
	"github.com/prakashpandey/vegadb/lab/site"
)

// source is the root of the main module, relative to the browser test module. The other paths name
// the generated files, relative to source.
const (
	source   = "../.."
	pages    = "lab/lessons"
	recorded = "lab/experiments/recorded.json"
)

var screenshot = flag.Bool("screenshot", false, "also retake the README's screenshot, which compiles the simulator "+
	"to WebAssembly")

func main() {
	flag.Parse()
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if err := os.Chdir(source); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "vegadb-learn-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	recordings, err := record(ctx)
	if err != nil {
		return err
	}
	if err := site.WritePage(dir, recordings); err != nil {
		return err
	}
	if *screenshot { // otherwise, it would show that the simulator is missing
		if err := site.WriteSimulator(ctx, dir, os.Stderr); err != nil {
			return err
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() { _ = site.Serve(ctx, l, dir, nil) }()
	style, err := os.ReadFile(filepath.Join(dir, "style.css"))
	if err != nil {
		return err
	}
	style = append(slices.Clone(theme.CSS), style...)
	tab, closeTab := chromedp.NewContext(ctx)
	defer closeTab()
	for _, e := range experiments.All() {
		// The query string forces a full page load, which changing only the fragment would not.
		url := fmt.Sprintf("http://%s/?%d#/%d", l.Addr(), e.Number, e.Number)
		picture, err := play(tab, url, 768, chromedp.Evaluate[string]("window.lab.picture()"))
		if err != nil {
			return fmt.Errorf("experiment %d: %w", e.Number, err)
		}
		if err := os.WriteFile(filepath.Join(pages, e.Slug+".svg"),
			standalone(picture, string(style)), 0o644); err != nil {
			return err
		}
	}
	if !*screenshot {
		return nil
	}
	png, err := play(tab, fmt.Sprintf("http://%s/?photo#/5", l.Addr()), 700, chromedp.CaptureScreenshot())
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(pages, "laboratory.png"), png, 0o644)
}

// record simulates the first run of each experiment, and writes the recordings and the Markdown pages.
func record(ctx context.Context) (experiments.Recordings, error) {
	var simulator labtest.Runner
	defer simulator.Remove()
	all := experiments.Recordings{}
	var lines []string // one line per recording
	for _, e := range experiments.All() {
		r, err := simulator.Execute(ctx, e.Order(0, 0))
		if err != nil {
			return nil, fmt.Errorf("experiment %d: %w", e.Number, err)
		}
		all[e.Slug] = experiments.Recording{Order: r.Order, Story: r.Story.Abridged()}
		recording, err := json.Marshal(all[e.Slug])
		if err := errors.Join(err, writePage(e, r.Story)); err != nil {
			return nil, err
		}
		lines = append(lines, fmt.Sprintf("%q: %s", e.Slug, recording))
	}
	return all, os.WriteFile(recorded, []byte("{\n"+strings.Join(lines, ",\n")+"\n}\n"), 0o644)
}

// play opens an experiment with reduced motion, which makes its first run jump to the end, and then
// returns the result of capture.
func play[T any](ctx context.Context, url string, height int64, capture chromedp.Action[T]) (zero T, err error) {
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(1180, height)); err != nil {
		return zero, err
	}
	reducedMotion := emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-reduced-motion", Value: "reduce"}},
	}
	if _, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, reducedMotion); err != nil {
		return zero, err
	}
	if err := chromedp.Do(ctx, chromedp.Navigate(url), chromedp.Click(chromedp.CSS("[data-guess]"))); err != nil {
		return zero, err
	}
	_, err = chromedp.Run(ctx, chromedp.Poll[any]("window.lab.ended", chromedp.WithPollingTimeout(time.Minute)))
	if err != nil {
		return zero, err
	}
	return chromedp.Run(ctx, capture)
}

// hidden matches the parts of a diagram that only the interactive page needs.
var hidden = regexp.MustCompile(
	`<rect [^>]*class="band[^>]*></rect>|<path [^>]*class="near"></path>| data-says="[^"]*"`)

// standalone turns a diagram into a self-contained SVG file by adding a namespace, a background,
// and the diagram rules from the page's style sheet.
func standalone(svg, style string) []byte {
	// The :root rule defines the color variables. The diagram's rules extend from a marker comment
	// in style.css to the next @media rule.
	colors, _, _ := strings.Cut(style[strings.Index(style, ":root"):], "}")
	_, rules, _ := strings.Cut(style, "/* The diagram. */")
	rules, _, _ = strings.Cut(rules, "@media")
	rules = strings.ReplaceAll(rules, "#diagram", "svg")
	svg = hidden.ReplaceAllString(svg, "")
	// Insert the styles and the background right after the opening svg tag.
	at := strings.Index(svg, ">") + 1
	head := strings.Replace(svg[:at], "<svg ", `<svg xmlns="http://www.w3.org/2000/svg" `, 1)
	return []byte(head + "<style>" + colors + "}" + rules +
		"</style><rect width=\"100%\" height=\"100%\" fill=\"var(--paper)\"></rect>" + svg[at:] + "\n")
}

func writePage(e *experiments.Experiment, story *lab.Story) error {
	page, err := e.Page(story)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(pages, e.Slug+".md"), []byte(page), 0o644)
}
