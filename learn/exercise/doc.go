// Exercise replaces the solution to a course step with a stub, so that you can write the code
// yourself.
//
//	go run ./learn/exercise 3            replace the solution to step 3 with a stub
//	go run ./learn/exercise 3 solution   print the solution
//	go run ./learn/exercise 3 restore    restore the solution and keep a copy of your version
//
// In steps 1 to 9, the solution is the body of a single function. From step 10 on, it is a whole
// file. While you work on a step, the original file is saved as solution.txt in the step's
// directory. The command never discards anything that you have written.
//
// Two more subcommands are intended for teachers (see learn/teaching.md):
//
//	go run ./learn/exercise handout DIR           copy the repository to DIR, without any solutions
//	go run ./learn/exercise grade DIR [STEP...]   run this repository's tests on the student's code in DIR
package main
