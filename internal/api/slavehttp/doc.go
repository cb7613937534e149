// Package slavehttp shows what a slave holds, in the forms of Mesos' agents.
//
//	GET /state     the slave, and its frameworks with their executors and tasks
//	GET /version   {"version": "..."} of the slave's program
package slavehttp
