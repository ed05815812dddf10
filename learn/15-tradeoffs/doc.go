// Step 15 runs the same workload, including one network partition, on your two stores and on the
// real VegaDB. It counts the requests in the categories "answered", "refused", "stale" and "lost",
// and compares the result with your prediction.
//
//	workload.go   defines the requests and the partition, and classifies the outcomes
//	course.go     runs the stores from steps 13 and 14 in the course's simulator
//	product.go    runs three VegaDB nodes on a simulated network, in real time
//	report.go     prints the table, draws the picture and checks the prediction
//
// The course's stores produce the same numbers on every run. VegaDB's numbers vary by a few
// requests.
package main
