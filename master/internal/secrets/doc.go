// Package secrets keeps the cluster's stored secrets: their limits, the keys that encrypt them, and
// the tickets with which a slave fetches them.
package secrets
