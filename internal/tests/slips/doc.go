// Package slips sends every mutating route of every API the mistakes that people and their scripts
// make. A slip must be refused, or change no more than the valid request; a dry run must change
// nothing. The nodes are real, and run in virtual time.
package slips
