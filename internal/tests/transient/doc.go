// Package transient checks rule T17 of the simulator, that a short fault does no harm, with the real
// Marathon and launcher and with default timeouts.
package transient
