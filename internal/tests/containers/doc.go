// Package containers runs examples/replicated and the meros command under runc, with the settings of
// the example's compose file and StatefulSet. The test plays the platform: it provides names,
// addresses and volumes, and restarts containers when their probes allow it.
package containers
