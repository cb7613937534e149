// Package host groups what a node runs on its machine beside a core: the event loop, the recorder,
// name service and balancing, founding a cluster, and the MPI agent.
package host
