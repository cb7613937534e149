// Package clocks tests a secured cluster in a virtual machine whose clock is set.
package clocks
