// Package slips sends every mutating route of every API the mistakes that people and their scripts
// make. A slip must be refused, or change no more than the valid request; a dry run must change
// nothing. The nodes are real, and run in virtual time.
//
// A slip empties, misspells, doubles or moves a part of a valid request, or puts a stray ; or % into
// its query. Give each new route a line in testdata, where exceptions.txt lists the slips that
// compatibility lets through. The flag -request TEXT selects requests.
//
// Each request also goes through each forwarder that serves its route: a following master, a standby
// instance, or the leader's tunnel to a framework. Status and effect must be those at the leader.
//
// The same mistakes go through the Go methods and clients of three embedded nodes, which must also
// outlast the failures of their frameworks. Add each new mutating method to go_calls_test.go.
package slips
