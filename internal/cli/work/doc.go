// Package work holds the commands that start, watch and stop work: runs, batch jobs, apps and
// scheduled jobs, with their status and output.
package work
