// Package dialing tests task.Dial and Node.Dial against services in real clusters.
package dialing
