//go:build !unix

package netloop

// DescriptorLimit is 0: there is no such limit.
func DescriptorLimit() int { return 0 }
