package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/learn/hang"
)

const (
	predictionFile = "learn/15-tradeoffs/prediction.txt"
	pictureFile    = "vega-data-learn/tradeoffs.svg"
)

func main() {
	hang.Watch()
	log.SetFlags(0)
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

// run executes the workload on every store, prints the results next to the student's prediction,
// and saves a picture of the outcome of each request.
func run() error {
	text, err := os.ReadFile(predictionFile)
	if err != nil {
		return fmt.Errorf("run this command from the root of the repository: %w", err)
	}
	prediction, err := parsePrediction(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", predictionFile, err)
	}
	course, err := runCourseStores()
	if err != nil {
		return err
	}
	fmt.Println("VegaDB runs in real time, which takes about half a minute.")
	product, err := runProduct()
	if err != nil {
		return err
	}
	histories := append(course, product...)
	fmt.Print(table(histories, prediction))
	if err := os.MkdirAll(filepath.Dir(pictureFile), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(pictureFile, []byte(picture(histories)), 0o644); err != nil {
		return err
	}
	fmt.Println("Open", pictureFile, "to see each request.")
	return nil
}
