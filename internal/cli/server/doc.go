// Package server holds the commands that run masters, slaves and schedulers, and those that manage
// the masters' membership and work directories.
package server
