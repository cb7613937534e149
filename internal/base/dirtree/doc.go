// Package dirtree measures and empties directories that tasks have filled. It follows no link, enters
// no mount, and takes at most half a processor.
package dirtree
