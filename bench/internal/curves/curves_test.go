package curves

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// fake is a subject whose throughput is its speed times the value.
func fake(name string, speed float64, order *[]string, stopped *int) subject {
	return subject{
		name: name,
		measure: func(_ context.Context, at int, _ time.Duration) (float64, time.Duration, error) {
			*order = append(*order, name)
			return speed * float64(at), time.Millisecond, nil
		},
		stop: func() error { *stopped++; return nil },
	}
}

func TestCurves_SubjectsAreMeasuredInTurn(t *testing.T) {
	var order []string
	stopped := 0
	c := Curve{Name: "c", Title: "A < B", Along: "clients", At: []int{1, 10}}
	o := Options{Rounds: 2, Log: func(string, ...any) {}}
	if err := c.sweep(t.Context(), o, []subject{fake("A", 100, &order, &stopped), fake("B", 200, &order, &stopped)}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(order, ""); got != "ABABBABA" || stopped != 2 {
		t.Errorf("order %s, %d stopped", got, stopped)
	}
	if got := c.Lines[1].Points[1].PerSecond; len(got) != 2 || got.Median() != 2000 {
		t.Errorf("%v", got)
	}
	if want := "| 10 | 1,000/s, 1.00 ms | 2,000/s, 1.00 ms |"; !strings.Contains(c.Markdown(), want) {
		t.Errorf("%s\nlacks %s", c.Markdown(), want)
	}
}

func TestDrawing_ShowsEachPoint(t *testing.T) {
	series := func(v float64) stats.Series { return stats.Series{v} }
	c := Curve{Title: "A < B", Along: "clients", At: []int{1, 10}, Lines: []Line{
		{Server: "A", Points: []Point{{series(90_000), series(0.2)}, {series(100_000), series(35)}}},
		{Server: "B", Points: []Point{{series(1), series(0)}, {series(7), series(1000)}}},
	}}
	text := c.Draw()
	circles := 0
	for d := xml.NewDecoder(strings.NewReader(text)); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if e, ok := token.(xml.StartElement); ok && e.Name.Local == "circle" {
			circles++
		}
	}
	if circles != 8 {
		t.Errorf("%d circles for 2 panels with 2 lines of 2 points", circles)
	}
}
