// Package launcher tests the durable launcher on real nodes. These tests are not in
// framework/launcher, because a binary that links the supervisor cannot be built for fuzzing.
package launcher
