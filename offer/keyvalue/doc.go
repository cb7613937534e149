// Package keyvalue has the rules of a framework's store: what an entry, a change and a condition are, and the [Table] that commits change. Every store
// follows them, that in the masters' log and the file alike; programs use them by way of package framework/store.
//
// This package is an implementation detail: it keeps compiling, but its behavior may change.
// Use package framework/store; the types that it exposes are supported.
package keyvalue
