//go:build !integration

package node_test

// The plain tests mostly wait for elections and timeouts.
func init() { parallelTests = 4 }
