// Package shop tests service discovery end to end: it runs examples/shop and the commands of
// docs/services.md on three slaves in network namespaces. It also tests who can reach
// private services, and the names of Serf agents.
package shop
