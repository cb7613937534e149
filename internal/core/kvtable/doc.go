// Package kvtable has the rules that every framework store follows, in the masters' log, in a file
// or in memory: the limits of a commit, the [Table] that commits change, and how it is read in pages
// and excerpts.
package kvtable
