// Package lazygc makes the plain tests that import it collect garbage less often. Their heaps are
// small and short-lived, so that at Go's default collecting takes up to a third of their time.
// Packages testenv and fixedseed import it.
//
// It changes nothing if GOGC is set, nor in integration tests, benchmarks or a test's child processes,
// whose memory may be measured or limited.
package lazygc
