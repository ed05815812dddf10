// Step 15 runs one workload, with one cut of the network, on your two stores and on the real VegaDB. It prints
// how many requests were answered, refused, stale and lost, and compares that with your prediction.
//
//	workload.go   the requests, the cut, and how the outcomes are counted
//	course.go     runs the stores of steps 13 and 14 in the course's simulator
//	product.go    runs three nodes of VegaDB on a simulated network, in real time
//	report.go     the table, the picture and the prediction
//
// The course's stores give the same figures in every run. Those of VegaDB vary by a few requests.
package main
