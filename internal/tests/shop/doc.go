// Package shop tests service discovery end to end: it runs examples/shop and the commands of
// docs/services.md on three slaves in network namespaces.
package shop
