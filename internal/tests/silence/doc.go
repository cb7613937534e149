// Package silence tests what happens when a dependency stops answering. It finds the dependencies in
// the source, so a new one fails the test until it has a row, here and in docs/failures.md.
package silence
