// Package silence tests what happens when a dependency stops answering. It finds the dependencies in
// the source, so a new one fails the test until it has a row, here and in docs/failures.md.
//
// A dependency is a file that dials or runs a program, or a setting that is a path; its row or
// reason goes into dependencies_test.go. Each one falls silent before a start, while idle and
// during an exchange. The test needs root, /dev/fuse and ZooKeeper. With -soak it plays every
// moment of the stories in real time, and not only a sample.
package silence
