// Package footprint measures the memory of the whole process.
package footprint
