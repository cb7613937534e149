// Package api groups the HTTP servers and their clients, the web console and the metrics. They
// show what cores have decided and pass requests on, and decide nothing about tasks.
package api
