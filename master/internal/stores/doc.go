// Package stores decides how large the frameworks' stores may grow, refuses new work when a master
// is short of memory or disk, and keeps the master's value files.
package stores
