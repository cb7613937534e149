// Package proto groups what travels between processes: the encodings of our own protocol and of
// Mesos', and the connections that carry them.
package proto
