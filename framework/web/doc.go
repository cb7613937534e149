// Package web holds what frameworks with an HTTP API share. A [Relay] forwards requests to the
// leading instance. A [Poster] sends webhooks to URLs that clients chose, and refuses link-local and
// cloud metadata addresses. [Metrics] serves metrics, and [ClusterAccess] applies the cluster's
// access policy.
package web
