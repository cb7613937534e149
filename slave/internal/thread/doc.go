// Package thread runs code that enters a container's namespaces, which on Linux belong to a thread.
package thread
