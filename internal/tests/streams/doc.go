// Package streams sends a seeded stream through each way in and out of a task, under each condition
// that applies, and compares checksums. The nodes and the commands are real processes.
//
// A cell is one way under one condition. Its verdict is "whole", or "announced" if the client has
// reported a failure. testdata/verdicts.txt stores the worst verdict that each cell may have. A
// silent loss, or an input that ends early for its task, is never allowed.
//
//	go test -tags integration ./internal/tests/streams        a sample of the cells
//	go test -tags integration ./internal/tests/streams -all   all, and a slave that cannot resume
//	go test -tags integration ./internal/tests/streams -v -run Table/restart -ways 'run -i'
//
// Give each new command or call that carries a user's bytes a way in ways_linux_test.go, and a row
// in verdicts.txt. With -v, the test logs every verdict.
package streams
