// Package base groups small helpers that know nothing of clusters: text, files, time limits and
// outgoing connections. They import no other group.
package base
