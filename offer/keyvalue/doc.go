// Package keyvalue defines the values of a framework's store: an [Entry] is what a read returns, a
// [Change] is one write of a commit, and a [Condition] makes a commit a compare-and-swap.
//
// Package framework/store has the stores themselves, and the same types under the same names, so a
// program needs to import only that.
package keyvalue
