// Package confined runs the helper processes that read untrusted input: the fetcher of URIs and the
// puller of images. A [Child] is a copy of the host program that gives up its rights with [Confine],
// is limited by a [Hold], and talks with the slave in lines of JSON.
package confined
