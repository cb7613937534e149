// Package proctree finds, signals and kills processes and their descendants. An [ID] names one
// process, and does not match a later one with the same number.
package proctree
