// Package node tests the root package through its API: nodes, replicas, restores and stored data.
package node
