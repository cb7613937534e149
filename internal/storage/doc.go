// Package storage groups the formats of files on disk and the checks of their integrity. What to
// store, and when, is decided elsewhere.
package storage
